import ClusterMessages
import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct RefreshRecordTests {
    private let identity = VolumeIdentity(lineage: LineageID(value: 1))

    private func record(_ count: UInt64, of other: VolumeIdentity? = nil, data: String = "") -> RefreshRecord {
        RefreshRecord(refreshes: count, owner: RefreshRecord.owner(other ?? identity), folder: "1:1", data: data)
    }

    private func count(
        file: RefreshRecord?, attribute: RefreshRecord?, folder: String = "1:1", isSeparate: Bool = false
    ) -> UInt64 {
        let place = RefreshRecord.Place(folder: folder, data: "2:1", isSeparate: isSeparate)
        return RefreshRecord.refreshes(file: file, attribute: attribute, of: identity, at: place)
    }

    @Test func theCountRevertsWithTheData() {
        #expect(count(file: record(9), attribute: record(4)) == 4, "an older _data")
        #expect(count(file: record(4), attribute: record(9)) == 4, "older files were copied over the volume")
        #expect(count(file: record(9), attribute: nil) == 0, "a folder below a disk")
        #expect(count(file: record(9), attribute: record(20, of: identity.reverted)) == 0, "another volume's disk")
        #expect(count(file: record(9, data: "3:1"), attribute: nil) == 0, "another folder, without attributes")
    }

    @Test func otherFilesInTheSameDirectoryAreNewWrites() {
        var file = record(9)
        file.markedData = "2:1"
        let foreign = record(2, of: VolumeIdentity(lineage: LineageID(value: 2)))
        #expect(count(file: file, attribute: foreign) == 9, "cp -a from another volume")
        #expect(count(file: file, attribute: nil) == 9, "rsync -aX from a plain folder")
        #expect(count(file: file, attribute: record(4)) == 4, "cp -a from its own snapshot")
        #expect(count(file: file, attribute: nil, isSeparate: true) == 0, "the roots of disks have the same inode")
        let moved = identity.after(HandoverID(value: 7))
        file.owner = RefreshRecord.owner(moved)
        let place = RefreshRecord.Place(folder: "1:1", data: "2:1")
        let fromBeforeTheMove = RefreshRecord.refreshes(file: file, attribute: record(4), of: moved, at: place)
        #expect(fromBeforeTheMove == 0)
        file.markedData = "2:0"
        let reused = RefreshRecord.Place(folder: "1:1", data: "2:0")
        #expect(RefreshRecord.refreshes(file: file, attribute: nil, of: moved, at: reused) == 0)
        #expect(count(file: file, attribute: foreign) == 0, "another directory")
    }

    @Test func theCountStaysWithTheData() {
        let former = VolumeIdentity(lineage: LineageID(value: 2))
        #expect(count(file: record(9), attribute: record(10)) == 9, "a crash between the writes")
        #expect(count(file: record(9, of: former), attribute: record(10)) == 9, "the same after a handover")
        #expect(count(file: record(9, data: "2:1"), attribute: record(10)) == 9, "the same after the first write")
        #expect(count(file: record(9), attribute: record(9), folder: "7:1") == 9, "cp -a")
        #expect(count(file: record(9), attribute: nil, folder: "7:1") == 9, "rsync -a")
        #expect(count(file: record(9, data: "2:1"), attribute: nil) == 9, "a file system without attributes")
        #expect(count(file: record(4), attribute: record(9), isSeparate: true) == 9, "only the root disk is older")
    }
}

/// A source and its copy, after three refreshes.
@Suite struct RefreshCountTests {
    private let here: Fixture
    private let there: Fixture
    private let source: NodeVolumes
    private let target: NodeVolumes
    private let order: VolumeTransfer
    private let mark: RefreshMark

    init() async throws {
        let (here, there) = (try Fixture(), try Fixture())
        let (source, target) = (try here.start(), try there.start())
        var order = VolumeTransfer(
            id: TransferID(value: 1), volumes: ["data"], source: NodeID(value: 1), target: NodeID(value: 2),
            phase: .standby, since: .zero)
        order.sender = SenderStatus(run: 1)
        _ = try await source.create("data", VolumeDefinition())
        _ = try await target.beginCopy(of: source.original("data"), for: order)
        for fixture in [here, there] { try fixture.write("new", to: fixture.data("data") + "/rows") }
        var copy = VolumeCopy(transfer: order.id, stage: .consistent, dataTime: .zero)
        for isNews in [true, true, false, true] {
            copy.refreshes = try await source.countRound(of: ["data"], known: [copy.refreshes], isNews: isNews)[0]
            try await CopyJournal(of: order.id, in: target).commit(copy, of: ["data"], bases: [])
        }
        let reported = try there.start().reported.compactMap(RefreshMark.init(of:))
        try #require(reported.map(\.refreshes) == [3])
        (self.here, self.there, self.source, self.target, self.order) = (here, there, source, target, order)
        mark = reported[0]
    }

    private func uncoverOldFolder(in fixture: Fixture) throws {
        #expect(rename(fixture.data("data"), fixture.folder + "/disk") == 0)
        try File.createFolders(fixture.data("data") + "/old")
    }

    @Test func anOlderFolderIsRefusedUntilTheDataIsBack() async throws {
        try uncoverOldFolder(in: here)
        let refused = await #expect(throws: NewerCopy.self) {
            try await target.beginCopy(of: source.original("data"), for: order)
        }
        #expect(refused?.mark == mark)
        source.identities.note(mark)
        let restarted = try here.start()
        #expect(restarted.data(of: "data")?.identity == mark.identity.reverted)
        let failure = await refusal { _ = try await restarted.countRound(of: ["data"], known: [0], isNews: true) }
        #expect(failure?.code == .dataLoss)
        try File.removeTree(here.data("data"))
        #expect(rename(here.folder + "/disk", here.data("data")) == 0)
        #expect(try await target.beginCopy(of: restarted.original("data"), for: order).stage == .consistent)
    }

    @Test(arguments: [false, true]) func aFolderThatIsPutBackKeepsTheCopyAside(restarts: Bool) async throws {
        source.identities.follow([mark])
        #expect(source.data(of: "data")?.identity == mark.identity)
        try uncoverOldFolder(in: here)
        let volumes = try restarts ? here.start() : source
        #expect(try await target.beginCopy(of: volumes.original("data"), for: order).stage == .partial)
        #expect(volumes.data(of: "data")?.identity == mark.identity.putBack && target.reported.count == 2)
    }

    @Test func aFolderThatGoesBackUnderAContainerIsRefused() throws {
        source.identities.follow([mark])
        #expect(source.data(of: "data")?.identity == mark.identity)
        source.identities.noteMount(of: "data", by: "task")
        try uncoverOldFolder(in: here)
        source.identities.noteUnmount(by: "task")
        #expect(source.data(of: "data")?.identity == mark.identity.reverted)
    }

    @Test func onlyTheNewestStateOnTheSameMountCanBeReplacedByHand() {
        let earlier = IdleState(identity: mark.identity, refreshes: 1, mount: "a")
        func isPutBack(over count: UInt64, on mount: String) -> Bool {
            earlier.isPutBack(over: IdleState(identity: mark.identity, refreshes: count, mount: mount), marks: [mark])
        }
        #expect(isPutBack(over: 3, on: "a") && !isPutBack(over: 3, on: "b") && !isPutBack(over: 2, on: "a"))
    }

    @Test func aRoundEndsIfTheFolderIsReplacedDuringTheSession() async throws {
        try uncoverOldFolder(in: here)
        let failure = await refusal { _ = try await source.countRound(of: ["data"], known: [3], isNews: true) }
        #expect(failure?.code == .conflict)
    }

    @Test func aCopyReportsTheCountOfItsPresentFolder() throws {
        try uncoverOldFolder(in: there)
        #expect(target.reported.first?.copy?.refreshes == 0)
    }

    @Test func aRestoreBeginsAnewAndKeepsTheCopyAside() async throws {
        source.identities.follow([mark])
        let staging = try source.stagingFolder()
        try File.createFolders(staging + "/_data/restored")
        _ = try await source.install(
            staging, as: "data", labels: [:], identity: mark.identity.after(HandoverID(value: 9)))
        #expect(try await target.beginCopy(of: source.original("data"), for: order).stage == .partial)
        #expect(target.reported.count == 2)
    }

    @Test func aSourceOfAnOlderReleaseEndsTheCount() async throws {
        var offer = try source.original("data")
        offer.refreshes = nil
        var copy = try await target.beginCopy(of: offer, for: order)
        copy.refreshes = 0
        try await target.countRound(copy, of: ["data"])
        #expect(target.reported.map(\.copy) == [copy] && copy.stage == .consistent)
    }

    @Test func aMoveDoesNotEndOnACopyFromBeforeItsLastRound() async throws {
        var move = order
        move.phase = .switched
        target.transfers.withLock { [move] in $0 = [(move, isSource: false)] }
        try await target.endCopies(of: order.id, named: ["data"], .promote)
        #expect(target.reported.compactMap(\.data).map(\.asideOf) == ["data"])
    }
}
