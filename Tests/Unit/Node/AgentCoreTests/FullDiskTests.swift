import AgentCore
import ClusterModel
import NodeExchange
import Primitives
import Testing

@Suite struct FullDiskTests {
    private var agent = Agent() { didSet { agent.assertSound() } }
    private var sequence: UInt64 = 0
    private let now = Instant(nanoseconds: 1_000_000_000)
    private let clock = Timestamp(nanoseconds: 42)
    private let missing = DiskAmount(bytes: 12 << 20)
    private let large = DiskAmount(bytes: 200 << 20, inodes: 5)

    private func task(_ number: UInt128, _ desired: TaskState, slot: UInt64 = 1) -> ClusterTask {
        var task = ClusterTask(
            id: TaskID(value: number), serviceID: ServiceID(value: 9), slot: slot, nodeID: NodeID(value: 1),
            name: "video.\(slot)", serviceName: "video", serviceVersion: UInt64(number),
            spec: TaskSpec(container: ContainerSpec(image: "busybox")), status: TaskStatus(state: .assigned))
        task.desiredState = desired
        return task
    }

    /// - Returns: whether the agent begins a preparation.
    @discardableResult private mutating func assign(_ task: ClusterTask) -> Bool {
        sequence += 1
        let message = AssignmentMessage(
            kind: .incremental, sequence: sequence, isLast: true, updates: [.task(task)], removals: [], managers: [],
            heartbeatPeriod: .seconds(5))
        return prepares(agent.onAssignments(message, now: now, wallClock: clock))
    }

    private func prepares(_ directives: [Agent.Directive]) -> Bool {
        directives.contains { if case .prepare = $0 { true } else { false } }
    }

    /// Runs the first task, and lets the preparation of the second one fail.
    private mutating func isDeferred(
        _ successor: ClusterTask, files: DiskAmount, missing: DiskAmount, cause: TaskCause = .other
    ) -> Bool {
        let (old, container) = (task(1, .running), ContainerStatus(containerID: "c", pid: 7))
        agent = Agent()
        assign(old)
        _ = agent.onPrepared(old.id, .success(container), now: now, wallClock: clock)
        _ = agent.onStarted(old.id, .success(container), now: now, wallClock: clock)
        assign(successor)
        let directives = agent.onDiskFull(
            successor.id, cause: cause, missing: missing, ownFiles: [old.id: files], now: now, wallClock: clock)
        return directives != nil
    }

    @Test mutating func `A successor is ready without a container only if its predecessor's end makes room`() {
        let (next, inodes) = (task(2, .preparing), DiskAmount(inodes: 100))
        let deferred = [
            isDeferred(next, files: large, missing: missing),
            isDeferred(next, files: DiskAmount(bytes: 4096, inodes: 3000), missing: inodes),
        ]
        #expect(deferred == [true, true])
        let rejected = [
            isDeferred(next, files: DiskAmount(bytes: 11 << 20, inodes: 5), missing: missing),
            isDeferred(next, files: large, missing: inodes),
            isDeferred(next, files: large, missing: DiskAmount()),
            isDeferred(next, files: large, missing: missing, cause: .imageUnavailable),
            isDeferred(task(2, .running), files: large, missing: missing),
            isDeferred(task(2, .preparing, slot: 2), files: large, missing: missing),
        ]
        #expect(!rejected.contains(true), "\(rejected)")
    }

    @Test mutating func `A deferred task is prepared after its predecessor's exit`() {
        let (old, new) = (TaskID(value: 1), TaskID(value: 2))
        _ = isDeferred(task(2, .preparing), files: large, missing: missing)
        let waiting = agent[new]?.status.state
        let early = [assign(task(1, .shutdown)), assign(task(2, .running))]
        #expect(waiting == .ready && early == [false, false])
        let directives = agent.onExited(old, ContainerExit(code: 143, finishedAt: clock), now: now, wallClock: clock)
        #expect(prepares(directives))
        // Nothing else would make room.
        let again = agent.onDiskFull(
            new, cause: .other, missing: missing, ownFiles: [old: large], now: now, wallClock: clock)
        #expect(again == nil)
    }

    @Test mutating func `A deferred task that is given up ends at once`() {
        _ = isDeferred(task(2, .preparing), files: large, missing: missing)
        assign(task(2, .shutdown))
        let states = [1, 2].map { agent[TaskID(value: $0)]?.status.state }
        #expect(states == [.running, .shutdown])
    }

    @Test func `A short disk's condition has the latest figures and the largest users`() {
        var tracker = ConditionTracker(now: now)
        #expect(!tracker.isDiskShort)
        for seconds in [0, 10] {
            let sample = ConditionSample.disk("/d", usedBytes: 921 << 20, freeBytes: 79 << 20)
            _ = tracker.onSamples([.disk: sample], now: now + .seconds(seconds))
        }
        #expect(tracker.isDiskShort)
        var report = DiskReport(free: DiskAmount(), total: DiskAmount(bytes: 1000 << 20))
        let sizes: [UInt64] = [20, 1, 800]
        report.users = sizes.map { DiskUser(name: "\($0)", bytes: $0 << 20, inodes: 1) }
        // The same share of a task is too little of the 125 MiB that end the shortage.
        report.users.append(DiskUser(task: TaskID(value: 1), name: "web.1", bytes: 20 << 20, inodes: 1))
        tracker.diskReport = report
        let condition = tracker.conditions?.first
        #expect(condition?.measured == "/d is short of space (0 of 1000 MiB were free)")
        #expect(condition?.diskUsers.map(\.name) == ["800", "20"])
        report.users += [50, 70, 60].map { (size: UInt64) in
            DiskUser(name: "live-\(size)", bytes: size << 20, inodes: 1, isLive: true)
        }
        tracker.diskReport = report
        #expect(tracker.conditions?.first?.diskUsers.map(\.name) == ["800", "live-70", "live-60", "20"])
        #expect(report.isOutdated(byFree: DiskAmount(bytes: 79 << 20)))
        #expect(!report.isOutdated(byFree: DiskAmount(bytes: 4096)))
    }
}
