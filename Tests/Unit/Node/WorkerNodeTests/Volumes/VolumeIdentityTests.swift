import ClusterMessages
import ClusterModel
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct NodeVolumeIdentityTests {
    private let fixture: Fixture
    private let handover = TransferID(value: 7)
    private let slot = VolumeSlot(service: ServiceID(value: 1), serviceName: "db", number: 1, target: "/d")

    init() throws { fixture = try Fixture() }

    private func path(_ rest: String) -> String { "\(fixture.folder)/volumes/\(rest)" }

    /// Creates a volume with a file `f` that contains its name.
    private func written(_ name: String, in volumes: NodeVolumes) async throws -> VolumeIdentity {
        _ = try await volumes.create(name, VolumeDefinition())
        try fixture.write(name, to: fixture.data(name) + "/f")
        return try #require(volumes.data(of: name)).identity
    }

    private func request(_ identity: VolumeIdentity, from source: String? = nil, anonymous: Bool = false)
        -> VolumeRequest
    {
        var wish = VolumeRequest(name: anonymous ? "" : "data", target: "/d")
        if anonymous { wish.inheritance = VolumeInheritance(slot: slot, startsAfterFormer: true) }
        wish.binding = VolumeBinding(
            slot: 1, target: "/d", volume: "data", identity: identity, node: NodeID(value: 1),
            choice: source.map { VolumeBinding.Choice(source: $0) })
        return wish
    }

    private func isRefused(_ wish: VolumeRequest, by volumes: NodeVolumes) async throws -> Bool {
        do { try await volumes.claim([wish], for: .task("db.1.x")) } catch let failure as TaskFailure {
            return failure.cause == .volumeMissing && failure.subject == "data"
        }
        try await volumes.release(VolumeUser.task("db.1.x").id)
        return false
    }

    @Test(arguments: ["volume", "data", "empty", "new disk", "damaged marker"], [false, true])
    func lostDataIsNeverReplaced(loss: String, restarts: Bool) async throws {
        var volumes = try fixture.start()
        let identity = try await written("data", in: volumes)
        let lost = path(loss == "volume" ? "data" : "data/_data")
        #expect(rename(lost, fixture.folder + "/away") == 0)
        if loss != "volume", loss != "data" { try File.createFolders(loss == "new disk" ? lost + "/lost+found" : lost) }
        if loss == "damaged marker" { try fixture.write("", to: path("data/identity")) }
        if restarts { volumes = try fixture.start() }
        #expect(volumes.reported.named("data")?.data?.identity != identity && volumes.removed.isEmpty)
        #expect(try await isRefused(request(identity), by: volumes))
        #expect(try await isRefused(request(identity, anonymous: true), by: volumes))
        if loss == "damaged marker" { return }
        #expect((try? volumes.original("data")) == nil, "the standby copy must not be emptied")
        try File.removeTree(lost)
        #expect(rename(fixture.folder + "/away", lost) == 0)
        #expect(volumes.reported.named("data")?.data?.identity == identity)
        #expect(try await !isRefused(request(identity), by: volumes))
    }

    @Test func aUsersVolumeIsReportedWhileATaskIsClaimingIt() async throws {
        let volumes = try fixture.start()
        let identity = try await written("data", in: volumes)
        #expect(volumes.settled.named("data")?.data?.isBeingFilled == true)
        volumes.identities.noteUseByTask("data")
        #expect(volumes.settled.named("data")?.data?.identity == identity)
    }

    @Test func aVolumeThatItsProgramEmptiesIsNotLost() async throws {
        let identity = try await written("data", in: fixture.start())
        try File.remove(path("data/_data/f"))
        let volumes = try fixture.start()
        #expect(try await !isRefused(request(identity), by: volumes))
        #expect(volumes.data(of: "data") == VolumeData(identity: identity, origin: .task, isWritten: true))
    }

    @Test(arguments: ["nobody", "a task", "a task that outlives swarmd"])
    func onlyAContainerMayEmptyAVolumeWithAStandbyCopy(remover: String) async throws {
        var volumes = try fixture.start()
        let identity = try await written("data", in: volumes)
        let user = VolumeUser.task("db.1.old")
        try await volumes.claim([request(identity)], for: user)
        _ = try await volumes.mount(for: user.id)
        volumes.identities.noteStandbyCopy(of: "data")
        try File.remove(path("data/_data/f"))
        let isLost = remover == "nobody"
        if remover != "a task" {
            volumes = try fixture.start()
            await volumes.settle(.task, [user.id: !isLost])
        }
        await volumes.unmount(for: user.id)
        volumes = try fixture.start()
        #expect(try await isRefused(request(identity), by: volumes) == isLost)
        #expect(((try? volumes.original("data")) == nil) == isLost)
        try fixture.write("back", to: path("data/_data/f"))
        #expect(try await !isRefused(request(identity), by: volumes))
    }

    @Test(arguments: [false, true]) func anEmptiedVolumeMayGoToAnotherDisk(isFilledAgain: Bool) async throws {
        let volumes = try fixture.start()
        let identity = try await written("data", in: volumes)
        try File.remove(path("data/_data/f"))
        #expect(volumes.reported.count == 1)
        if isFilledAgain { _ = try await written("data", in: volumes) }
        #expect(rename(path("data/_data"), fixture.folder + "/away") == 0)
        try File.createFolders(path("data/_data"))
        #expect(try await isRefused(request(identity), by: fixture.start()) == isFilledAgain)
    }

    @Test(arguments: ["", "x", "x\n", "garbage\n", "\0\0\0"])
    func aDamagedMarkerHidesNoData(text: String) async throws {
        let identity = try await written("data", in: fixture.start())
        try fixture.write(text, to: path("data/identity"))
        #expect(try fixture.start().data(of: "data")?.identity == identity)
    }

    @Test func aNewerMarkerIsRefusedAndKept() async throws {
        _ = try await written("data", in: fixture.start())
        var bytes = try File.read(path("data/identity"), maximumBytes: 1_000)
        bytes[0] = 2
        try File.replace(path("data/identity"), with: bytes)
        let failure = await refusal { try fixture.start().checkData(of: "data") }
        #expect(failure?.message.contains("has version 2") == true)
        #expect(try File.read(path("data/identity"), maximumBytes: 1_000) == bytes)
    }

    @Test(arguments: ["nothing", "a new file", "a removal", "the run"])
    func aSealHoldsOnlyWhileNothingChanges(change: String) async throws {
        let volumes = try fixture.start()
        _ = try await written("data", in: volumes)
        await volumes.seal(["data"], inRun: 1)
        if change == "a new file" { try fixture.write("late", to: path("data/_data/g")) }
        if change == "a removal" { try File.remove(path("data/_data/f")) }
        let isSealed = try await fixture.start().isSealed("data", inRun: change == "the run" ? 2 : 1)
        #expect(isSealed == (change == "nothing"))
    }

    @Test func aFolderMadeByHandIsReported() throws {
        let volumes = try fixture.start()
        try File.createFolders(path("data/_data/table"))
        let data = try #require(volumes.reported.named("data")?.data)
        #expect(data.origin == .user && data.isWritten)
        #expect(try fixture.start().data(of: "data") == data)
    }

    @Test(arguments: [false, true])
    func aPromotedCopyContinuesItsSource(isOfOlderRelease: Bool) async throws {
        let source = try fixture.start()
        var identity = try await written("data", in: source)
        if !isOfOlderRelease {
            identity = identity.after(TransferID(value: 3))
            try source.identities.assign(identity, .task, isWritten: true, to: "data")
        }
        let other = try Fixture()
        let transfer = VolumeTransfer(
            id: handover, volumes: ["data"], source: NodeID(value: 1), target: NodeID(value: 2), phase: .takenOver,
            since: .zero)
        _ = try await other.start().beginCopy(of: source.original("data"), for: transfer)
        try await other.start().endCopies(of: handover, named: ["data"], .promote)
        #expect(try other.start().reported.isEmpty, "an incomplete copy never becomes the volume")
        _ = try await other.start().beginCopy(of: source.original("data"), for: transfer)
        try await other.start().note(VolumeCopy(transfer: handover, stage: .consistent, dataTime: .zero), of: ["data"])
        if isOfOlderRelease { try File.remove("\(other.folder)/volumes/data/identity") }
        #expect(try other.start().data(of: "data")?.identity == identity)
        // A crash in the middle of the promotion.
        try other.start().noteHandover(handover, of: "data")
        try await other.start().endCopies(of: handover, named: ["data"], .promote)
        let promoted = try #require(try other.start().reported.first)
        #expect(promoted.copy == nil && promoted.data?.identity == identity.after(handover))
        try await source.giveUp("data", after: transfer)
        let aside = try #require(source.reported.first)
        #expect(aside.data?.identity == identity && aside.data?.asideOf == "data")
        try await source.remove(aside.name)
        #expect(source.removed.isEmpty)
    }

    @Test func theLatestRemovalsAreRemembered() async throws {
        let volumes = try fixture.start()
        for _ in 0..<ModelLimits.removedVolumesPerNode { try volumes.removals.end(.random(), isRemoved: true) }
        let identity = try await written("data", in: volumes)
        try await volumes.remove("data")
        let removed = try fixture.start().removed
        #expect(removed.count == ModelLimits.removedVolumesPerNode && removed.last == identity)
        #expect(try await written("data", in: volumes) != identity)
    }

    @Test(arguments: ["", "other", "data"], [false, true])
    func aChoiceIsCarriedOutOnceAndKeepsTheFormerData(source: String, anonymous: Bool) async throws {
        var volumes = try fixture.start()
        let former = try await written("data", in: volumes)
        let other = try await written("other", in: volumes)
        let chosen: VolumeIdentity = source.isEmpty ? .random() : (source == "data" ? former : other).after(handover)
        let wish = request(chosen, from: source, anonymous: anonymous)
        let binding = try #require(wish.binding)
        let old = VolumeUser.task("db.1.old")
        try await volumes.claim([VolumeRequest(name: source.isEmpty ? "data" : source, target: "/d")], for: old)
        let early = await refusal { try await volumes.carryOutChoice(of: binding, labels: [:], timeout: .zero) }
        #expect(early?.message.contains("in use by db.1.old") == true)
        await volumes.unmount(for: old.id)
        for _ in 1...2 {
            #expect(try await !isRefused(wish, by: volumes))
            #expect(volumes.reported.named("data")?.data?.identity == chosen)
            let text = (try? File.readText(path("data/_data/f"))) ?? ""
            let asides = volumes.reported.compactMap(\.data).filter { $0.asideOf == "data" }.map(\.identity)
            #expect(text == source && asides == (source == "data" ? [] : [former]))
            volumes = try fixture.start()
        }
    }
}
