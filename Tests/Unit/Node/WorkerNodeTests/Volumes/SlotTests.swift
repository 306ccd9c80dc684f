import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// Anonymous volumes that a service's task passes on to its successor.
@Suite struct SlotTests {
    private static let slot = VolumeSlot(
        service: ServiceID(value: 7), serviceName: "shop_db", number: 1, target: "/data/")

    private func wish(_ name: String, startsAfterFormer: Bool = true) -> VolumeRequest {
        VolumeRequest(
            name: name, target: "/data", isAnonymous: true,
            inheritance: VolumeInheritance(slot: Self.slot, startsAfterFormer: startsAfterFormer))
    }

    /// Performs the volume steps of a container's start, and returns the volume's name.
    @discardableResult
    private func start(_ task: String, _ volumes: NodeVolumes, beside: Bool = false) async throws -> String {
        let user = VolumeUser.task("shop_db.1.\(task)")
        let name = try await volumes.claim([wish("of-\(task)", startsAfterFormer: !beside)], for: user)[0].name
        _ = try await volumes.mount(for: user.id)
        try await volumes.awaitHandover(to: user.id)
        return name
    }

    private func id(_ task: String) -> String { VolumeUser.task("shop_db.1.\(task)").id }

    @Test func theNextTaskOfASlotGetsItsVolume() async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        #expect(try await start("a", volumes) == "of-a")
        try fixture.write("row", to: fixture.data("of-a") + "/file")
        let told = try #require(volumes.reported.first)
        #expect(told.name == "of-a" && told.usedBy == "shop_db.1" && told.service == Self.slot.service)
        await volumes.unmount(for: id("a"))
        #expect(volumes.users(of: "of-a").count == 1, "no prune takes it")
        volumes = try fixture.start()
        #expect(try await start("b", volumes) == "of-a")
        try await volumes.release(id("a"))
        await volumes.unmount(for: id("b"))
        try await volumes.release(id("b"))
        #expect(try File.readText(fixture.data("of-a") + "/file") == "row")
        #expect(try await start("c", volumes) == "of-a")
        // A different slot gets its own volume.
        var other = wish("other")
        other.inheritance?.slot.number = 2
        #expect(try await volumes.claim([other], for: .task("shop_db.2.x"))[0].name == "other")
    }

    @Test func aVolumeWithTheImagesDataIsReportedWithItsService() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        let user = VolumeUser.task("shop_db.1.a")
        _ = try await volumes.claim(["rows", "logs"].map { VolumeRequest(name: $0, target: "/\($0)") }, for: user)
        volumes.note(ownData: ["rows"], among: ["rows", "logs"], of: Self.slot.service)
        _ = try await volumes.mount(for: user.id)
        func owners() -> [ServiceID?] { volumes.reported.map(\.service) }
        #expect(volumes.reported.map(\.name) == ["logs", "rows"] && owners() == [nil, Self.slot.service])
        // A new image may keep its data elsewhere. Reports from another service are ignored.
        volumes.note(ownData: [], among: ["rows"], of: ServiceID(value: 8))
        #expect(owners() == [nil, Self.slot.service])
        volumes.note(ownData: [], among: ["rows"], of: Self.slot.service)
        #expect(owners() == [nil, nil])
    }

    @Test(arguments: [true, false]) func `A protected volume is reported at once unless its image fills it`(
        isFilled: Bool
    ) async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        try await start("a", volumes)
        if isFilled {
            try fixture.write("image", to: fixture.data("of-a") + "/file")
            try VolumeWrites.mark(fixture.data("of-a") + ".filled")
        }
        try await volumes.countAsWritten(at: ["/other"], of: id("a"))
        #expect(volumes.reported.isEmpty)
        try await volumes.countAsWritten(at: ["/data"], of: id("a"))
        #expect(volumes.reported.map(\.name) == (isFilled ? [] : ["of-a"]))
    }

    @Test func twoTasksNeverWriteToOneVolume() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        try await start("a", volumes)
        #expect(try await start("b", volumes, beside: true) == "of-b")
        // A task that was created while its predecessor ran starts only after the predecessor has exited.
        let next = Task { try await start("c", volumes) }
        try await eventually("it has its volume") { volumes.name(at: "/data", in: id("c")) == "of-b" }
        #expect(volumes.users(of: "of-b").count == 2)
        await volumes.unmount(for: id("b"))
        #expect(try await next.value == "of-b")
    }

    /// After a reboot, the old version restarts while the update's task is prepared again.
    @Test(arguments: [true, false]) func aPreparedTaskIsNoWriter(isRestartPrepared: Bool) async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        try await start("a", volumes)
        try fixture.write("row", to: fixture.data("of-a") + "/file")
        await volumes.unmount(for: id("a"))
        #expect(try await volumes.claim([wish("of-x")], for: .task("shop_db.1.x"))[0].name == "of-a")
        #expect(try await start("b", volumes, beside: !isRestartPrepared) == "of-a")
        #expect(volumes.claims.beginWriting(id("x"))?.writer.id == id("b"))
        await volumes.unmount(for: id("b"))
        try await volumes.awaitHandover(to: id("x"))
    }

    @Test func aFirstWriteAtTheStopOutdatesThePreparedContainer() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        try await start("a", volumes)
        try fixture.write("image", to: fixture.data("of-a") + "/file")
        try VolumeWrites.mark(fixture.data("of-a") + ".filled")
        #expect(try await volumes.claim([wish("of-x")], for: .task("shop_db.1.x"))[0].name == "of-x")
        await volumes.unmount(for: id("a"))
        #expect(!volumes.hasOutdatedVolume(id("x"), bindings: []))
        try await eventually("a file is newer than what the image has put there") {
            try fixture.write("row", to: fixture.data("of-a") + "/file")
            return volumes.isWritten("of-a")
        }
        #expect(volumes.hasOutdatedVolume(id("x"), bindings: []))
    }

    @Test(arguments: ["a", "b"]) func theSlotGoesOnWithTheVolumeOfTheTaskThatRanLonger(last: String) async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        for task in ["a", "b"] {
            try await start(task, volumes, beside: true)
            try fixture.write("row", to: fixture.data("of-\(task)") + "/file")
        }
        for task in [last == "a" ? "b" : "a", last] { await volumes.unmount(for: id(task)) }
        volumes = try fixture.start()
        #expect(try await start("c", volumes) == "of-\(last)")
    }

    /// A task that was rejected or cancelled before its start has filled its own volume, while the old volume has no
    /// written data yet.
    @Test func aTaskThatNeverRanDoesNotDisplaceTheSlotsVolume() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        try await start("a", volumes)
        try fixture.write("image", to: fixture.data("of-a") + "/file")
        try VolumeWrites.mark(fixture.data("of-a") + ".filled")
        #expect(try await volumes.claim([wish("of-x")], for: .task("shop_db.1.x"))[0].name == "of-x")
        try await eventually("a file is newer than what the image has put there") {
            try fixture.write("row", to: fixture.data("of-a") + "/file")
            return volumes.isWritten("of-a")
        }
        #expect(try await volumes.claim([wish("of-y")], for: .task("shop_db.1.y"))[0].name == "of-a")
        // Without the withdrawal, the task would count as a writer.
        await volumes.withdraw(id("y"))
        await volumes.withdraw(id("x"))
        #expect(!File.exists(fixture.data("of-x")))
        #expect(volumes.users(of: "of-a").map(\.id) == [id("a")])
        await volumes.unmount(for: id("a"))
        #expect(try await start("b", volumes, beside: true) == "of-a")
    }

    /// The next task may be waiting for this node, and `volume prune --all` removes volumes that no container holds.
    @Test func anEndedTaskHasItsVolumesUntilTheManagersForgetIt() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        let user = VolumeUser.task("shop_db.1.a")
        _ = try await volumes.claim([VolumeRequest(name: "rows", target: "/rows")], for: user)
        _ = try await volumes.mount(for: user.id)
        await volumes.unmount(for: user.id)
        #expect(volumes.holders(of: "rows") == 1 && volumes.users(of: "rows").isEmpty)
        try await volumes.release(user.id)
        #expect(volumes.holders(of: "rows") == 0)
    }

    /// A service without tasks gets its volumes back later.
    @Test func onlyARemovedServiceAbandonsItsVolumes() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        try await start("a", volumes)
        try fixture.write("row", to: fixture.data("of-a") + "/file")
        await volumes.unmount(for: id("a"))
        try await volumes.release(id("a"))
        let volume = try await volumes.find("of-a")
        #expect(volumes.isAwaited(volume))
        volumes.abandon(ServiceID(value: 8))
        #expect(volumes.isAwaited(volume))
        volumes.abandon(Self.slot.service)
        #expect(!volumes.isAwaited(volume))
    }

    @Test func anAbandonedSlotVolumeIsKeptForAWeek() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        let mark = "\(fixture.folder)/volumes/of-a/abandoned"
        func age(_ days: Int) {
            let time = timespec(tv_sec: Int(Clock.wallTime.nanoseconds / 1_000_000_000) - days * 86_400, tv_nsec: 0)
            #expect(utimensat(AT_FDCWD, mark, [time, time], 0) == 0)
        }
        try await start("a", volumes)
        try fixture.write("row", to: fixture.data("of-a") + "/file")
        // An update that was cancelled before its task started.
        _ = try await volumes.claim([wish("of-x")], for: .task("shop_db.1.x"))
        try await volumes.release(id("x"), isSlotGone: true)
        #expect(!File.exists(mark))
        await volumes.unmount(for: id("a"))
        try await volumes.release(id("a"), isSlotGone: true)
        age(6)
        try await volumes.removeAbandoned { [] }
        #expect(File.exists(fixture.data("of-a")))
        try await start("b", volumes)
        #expect(!File.exists(mark), "it is wanted again")
        await volumes.unmount(for: id("b"))
        try await volumes.release(id("b"), isSlotGone: true)
        age(8)
        try await volumes.removeAbandoned { ["other"] }
        #expect(!File.exists(fixture.data("of-a")))
        // An empty volume is removed immediately.
        try await start("c", volumes)
        await volumes.unmount(for: id("c"))
        try await volumes.release(id("c"), isSlotGone: true)
        #expect(!File.exists(fixture.data("of-c")))
    }

    @Test(arguments: ["a renamed service waits", "no manager answers", "the disk is away"])
    func anAbandonedVolumeThatMayBeWantedOutlastsItsWeek(reason: String) async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        let (data, away) = (fixture.data("of-a"), fixture.folder + "/away")
        try await start("a", volumes)
        try fixture.write("row", to: data + "/file")
        await volumes.unmount(for: id("a"))
        try await volumes.release(id("a"), isSlotGone: true)
        let time = timespec(tv_sec: Int(Clock.wallTime.nanoseconds / 1_000_000_000) - 8 * 86_400, tv_nsec: 0)
        #expect(utimensat(AT_FDCWD, "\(fixture.folder)/volumes/of-a/abandoned", [time, time], 0) == 0)
        switch reason {
        case "no manager answers":
            await #expect(throws: Failure.self) {
                try await volumes.removeAbandoned { throw Failure(.unavailable, reason) }
            }
        case "the disk is away":
            #expect(rename(data, away) == 0)
            try await volumes.removeAbandoned { [] }
            #expect(rename(away, data) == 0)
        default: try await volumes.removeAbandoned { ["of-a"] }
        }
        #expect(File.exists(data + "/file") && volumes.removed.isEmpty)
        // In the other cases the week has begun anew.
        try await volumes.removeAbandoned { [] }
        #expect(File.exists(data + "/file") == (reason != "no manager answers"))
    }

    @Test func theAbandonedVolumeOfADatabaseOutlastsItsWeek() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        var slot = Self.slot
        slot.target = "/var/lib/mysql"
        let request = VolumeRequest(
            name: "of-a", target: slot.target, isAnonymous: true,
            inheritance: VolumeInheritance(slot: slot, startsAfterFormer: true))
        _ = try await volumes.claim([request], for: .task("shop_db.1.a"))
        _ = try await volumes.mount(for: id("a"))
        try await volumes.awaitHandover(to: id("a"))
        try fixture.write("row", to: fixture.data("of-a") + "/file")
        await volumes.unmount(for: id("a"))
        try await volumes.release(id("a"), isSlotGone: true)
        let time = timespec(tv_sec: Int(Clock.wallTime.nanoseconds / 1_000_000_000) - 8 * 86_400, tv_nsec: 0)
        #expect(utimensat(AT_FDCWD, "\(fixture.folder)/volumes/of-a/abandoned", [time, time], 0) == 0)
        try await volumes.removeAbandoned { [] }
        #expect(File.exists(fixture.data("of-a") + "/file"))
    }

    @Test func aSlotGetsTheVolumeOfAnEarlierVersionsTask() async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        _ = try await volumes.claim([VolumeRequest(name: "of-a", target: "/data", isAnonymous: true)], for: .task("a"))
        for name in ["of-a", "none"] { try await volumes.assign(name, to: Self.slot) }
        try fixture.write("row", to: fixture.data("of-a") + "/file")
        volumes = try fixture.start()
        #expect(volumes.reported.map(\.usedBy) == ["shop_db.1"])
        try await volumes.release(VolumeUser.task("a").id)
        #expect(try await start("b", volumes) == "of-a")
        let labels = try await volumes.find("of-a").definition.labels
        #expect(labels["com.docker.swarm.service.name"] == "shop_db" && labels["com.docker.volume.anonymous"] == "")
    }
}
