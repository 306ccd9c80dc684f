import ClusterModel
import Primitives
import Testing

@testable import Simulation

@Suite struct InstantCheckerTests {
    private let coverage = CoverageCounter()
    private var checker = InstantChecker()

    /// Volume 1 or 2, after some steps that wrote to both.
    private static func folder(_ volume: Int, steps: Int) -> SimulatedVolumes.Folder {
        let writes = (0...steps).map { WriteHistory.Write(number: 10 * $0 + volume, time: $0) }
        return .init(
            volume: NodeVolume(name: "volume-\(volume)", usedAt: .zero),
            content: WriteHistory(origin: writes[0], writes: Array(writes.dropFirst())), creation: writes[0].number)
    }

    init() {
        for steps in 1...3 { checker.noteStep(in: [1, 2].map { Self.folder($0, steps: steps).content }) }
    }

    @Test(arguments: 0...3, 0...3) func volumesMustEndWithTheSameStep(first: Int, second: Int) {
        let folders = [Self.folder(1, steps: first), Self.folder(2, steps: second)]
        #expect(((try? checker.checkStart(on: folders, coverage)) != nil) == (first == second))
    }

    @Test func aRestoredVolumeMayLackEarlierSteps() throws {
        var restored = Self.folder(2, steps: 1)
        restored.creation = 40
        try checker.checkStart(on: [Self.folder(1, steps: 3), restored], coverage)
        restored.creation = 25
        #expect(throws: Violation.self) { try checker.checkStart(on: [Self.folder(1, steps: 3), restored], coverage) }
    }
}

@Suite final class WaitCheckerTests {
    private let coverage = CoverageCounter()
    private var checker = WaitChecker()

    private func wait(_ time: Microseconds, because reason: WaitChecker.Reason? = nil) throws {
        try checker.check([.init(subject: "task", text: "", reason: reason)], elapsed: time, coverage)
    }

    @Test func aWaitMayOutlastItsReasonOnlyUntilReportsHaveArrived() throws {
        try wait(10 * WaitChecker.reportTime, because: .nodeAway)
        #expect(coverage.value[.longWaitExplained] == 1)
        try wait(WaitChecker.reportTime)
        #expect(throws: Violation.self) { try self.wait(1) }
    }

    @Test func aReasonAPauseOrANewLeaderStartsTheCountAgain() throws {
        try wait(WaitChecker.reportTime)
        try wait(1, because: .dataMissing)
        try wait(WaitChecker.reportTime)
        try checker.check([], elapsed: 1, coverage)
        try wait(WaitChecker.reportTime)
        checker.reset()
        try wait(WaitChecker.reportTime)
    }
}

@Suite struct DataMountTests {
    @Test func eachMountOfEachSlotIsADatabase() {
        var spec = TaskSpec(container: ContainerSpec(image: "v1"))
        spec.container.labels = [TaskSpec.databaseLabel: "data-7"]
        spec.container.mounts = [
            Mount(source: .volume(name: "data-7-{{.Task.Slot}}", copiesImageContent: true), target: "/data"),
            Mount(source: .volume(name: "", copiesImageContent: true), target: "/wal"),
        ]
        #expect(spec.dataMounts(ofSlot: 2).map(\.database) == ["data-7#2", "data-7#2/wal"])
        #expect(spec.dataMounts(ofSlot: 2).map(\.name) == ["data-7-2", nil])
        #expect(spec.owns("data-7#3/wal") && !spec.owns("data-70#3/wal"))
        #expect(spec.names("data-7-3") && !spec.names("data-7"))
    }
}
