import ClusterMessages
import ClusterModel
import LinuxSystem
import Primitives
import Synchronization
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// Volumes that are plain directories. These tests do not need root.
@Suite struct FolderTests {
    @Test func volumeDefinitionsSurviveARestart() async throws {
        let fixture = try Fixture()
        let made = try await fixture.start().create("data", VolumeDefinition(labels: ["a": "b"]))
        #expect(made.mountpoint == fixture.data("data") && File.isDirectory(made.mountpoint) && made.created != nil)
        // A volume from an earlier version, and one that a daemon was creating when it stopped.
        try File.createFolders(fixture.data("older"))
        try File.createFolders("\(fixture.folder)/volumes/.new-half/_data")
        let volumes = try fixture.start()
        let older = Volume(name: "older", definition: VolumeDefinition(), mountpoint: fixture.data("older"))
        #expect(try await volumes.list().volumes == [made, older])
        #expect(try await volumes.create("data", VolumeDefinition(labels: ["c": "d"])) == made)
        #expect(!File.exists("\(fixture.folder)/volumes/.new-half"))
        let unnamed = try await volumes.create("", VolumeDefinition())
        #expect(unnamed.name.count == 64 && unnamed.definition.labels == ["com.docker.volume.anonymous": ""])
        try await volumes.remove("older")
        #expect(await refusal { try await volumes.remove("older") }?.code == .notFound)
        try await volumes.remove("older", force: true)
        #expect(fixture.events.withLock { $0 } == ["create data", "create \(unnamed.name)", "destroy older"])
        #expect(await refusal { _ = try await volumes.create("../x", VolumeDefinition()) }?.code == .invalidArgument)
        #expect(await refusal { try await volumes.remove("..") }?.code == .notFound)
    }

    @Test func `A subpath is filled only if it is an empty directory of the volume`() throws {
        let fixture = try Fixture()
        let data = fixture.data("data")
        for name in ["empty", "full"] { try File.createFolders("\(data)/\(name)") }
        try File.replace("\(data)/full/file", with: [])
        let folders = VolumeFolders(path: "\(fixture.folder)/volumes")
        let fillings = ["empty", "full", "full/file", "missing"].map { subpath in
            let claim = VolumeClaim(
                volume: "data", target: "/etc", copiesImageContent: false, isAnonymous: false, filledSubpath: subpath)
            return VolumeFilling(claim, at: data, folders)
        }
        let wanted = try fillings.map { try $0.isWanted }
        #expect(wanted == [true, false, false, false])
        #expect(fillings.allSatisfy { $0.endMarker == nil }, "the volume must not count as unwritten")
    }

    @Test func twoClaimsOnOneTargetAreReportedAsAnInconsistency() {
        let claim = VolumeClaim(volume: "data", target: "/data", copiesImageContent: false, isAnonymous: false)
        var record = ContainerVolumes(user: .container("web"), claims: [claim])
        #expect([record.user.id: record].contradiction == nil)
        record.claims.append(claim)
        #expect([record.user.id: record].contradiction == "container web has two volumes in one place")
    }

    /// Managers schedule tasks on the nodes that have their volumes.
    @Test func aVolumesLastTaskIsKnownAfterARestart() async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        #expect(volumes.reported.isEmpty)
        let task = VolumeUser.task("shop_db.1.2nzoiw6ktjbfjkcjqjhz5mgzl")
        try await volumes.claim(
            [VolumeRequest(name: "data", target: "/a"), VolumeRequest(name: "", target: "/b")], for: task)
        _ = try await volumes.mount(for: task.id)
        _ = try await volumes.create("other", VolumeDefinition(options: ["type": "tmpfs", "device": "tmpfs"]))
        func isKnown() -> Bool {
            volumes.reported.map(\.name) == ["data", "other"] && volumes.reported.map(\.usedBy) == ["shop_db.1", ""]
                && volumes.reported.map(\.isMounted) == [false, true]
        }
        #expect(isKnown())
        await volumes.unmount(for: task.id)
        // A container that only looks at the data does not become its owner.
        let reader = VolumeUser.container("reader")
        try await volumes.claim([VolumeRequest(name: "data", target: "/a")], for: reader)
        _ = try await volumes.mount(for: reader.id)
        #expect(isKnown())
        volumes = try fixture.start()
        #expect(isKnown() && volumes.reported[0].usedAt > Clock.wallTime - .seconds(60))
        try await volumes.release(reader.id)
        try await volumes.remove("data", force: true)
        #expect(volumes.reported.map(\.name) == ["other"])
    }

    /// After a power failure, records may be empty and other files may be corrupt.
    @Test func aDamagedRecordKeepsNoOtherVolumeFromBeingUsed() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        for (name, text) in [("empty", ""), ("torn", "{\"ver"), ("whole", "")] {
            _ = try await volumes.create(name, VolumeDefinition())
            if name != "whole" { try fixture.write(text, to: "\(fixture.folder)/volumes/\(name)/volume.json") }
        }
        let (found, warnings) = try await volumes.list()
        #expect(found.map(\.name) == ["empty", "torn", "whole"])
        #expect(warnings.count == 1 && warnings.first?.contains("torn/volume.json is damaged") == true)
        try await volumes.remove("empty")
        let refused = await refusal { try await volumes.remove("torn") }
        #expect(refused?.message.contains("`swarmctl volume rm --force torn`") == true)
        try await volumes.remove("torn", force: true)
        #expect(try await volumes.list().volumes.map(\.name) == ["whole"])
    }

    @Test func forceRemovesACopyOnlyIfNoOrderCoversIt() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        let standby = VolumeTransfer(
            id: TransferID(value: 1), volumes: ["data"], source: NodeID(value: 1), target: NodeID(value: 2),
            phase: .standby, since: .zero)
        _ = try await volumes.beginCopy(
            of: CopyStart.Volume(name: "data", labels: [:], createdAt: .zero, usedBy: ""), for: standby)
        volumes.transfers.withLock { $0 = [(standby, isSource: false)] }
        let refused = await refusal { try await volumes.remove("data", force: true) }
        #expect(refused?.message.contains("is a copy of another node's") == true)
        volumes.transfers.withLock { $0 = [] }
        try await volumes.remove("data", force: true)
        #expect(try await volumes.list().volumes.isEmpty)
    }

    /// A private copy of a volume's mount would keep the volume mounted after its last user.
    @Test func aBindPathThatMayContainVolumeMountsIsDetected() throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        for (path, follows) in [
            ("/", true), (fixture.folder, true), (fixture.data("data"), true), ("/srv", false),
            (fixture.folder + "/volumes-old", false),
        ] { #expect(volumes.mayHaveMounts(below: path) == follows, "\(path)") }
    }

    /// A daemon that is killed during a write leaves the temporary file next to the real one.
    @Test func aLeftoverTemporaryClaimFileDoesNotBlockRemoval() async throws {
        let fixture = try Fixture()
        let volumes = try fixture.start()
        _ = try await volumes.claim([VolumeRequest(name: "data", target: "/data")], for: .container("db"))
        let claim = "\(fixture.folder)/volumes/.claims/id-of-db"
        let text = try File.readText(claim)
        try await volumes.release("id-of-db")
        try fixture.write(text, to: claim + ".new")
        try await fixture.start().remove("data")
        #expect(!File.exists(claim + ".new"))
    }

    /// A container keeps its volumes until it is removed, a task until it has ended.
    @Test func removingAVolumeInUseFailsAndNamesItsUsers() async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        let wishes = [VolumeRequest(name: "data", target: "/data"), VolumeRequest(name: "", target: "/own")]
        let own = try await volumes.claim(wishes, for: .container("db"))[1].name
        // An interrupted attempt is retried.
        #expect(try await volumes.claim(wishes, for: .container("db"))[1].name == own)
        _ = try await volumes.claim([VolumeRequest(name: "data", target: "/d")], for: .task("web.1"))
        #expect(try await volumes.mount(for: "id-of-db") == ["/data": fixture.data("data"), "/own": fixture.data(own)])
        volumes = try fixture.start()
        let refused = await refusal { try await volumes.remove("data", force: true) }
        #expect(refused?.code == .conflict && refused?.message.contains("in use by db, web.1") == true)
        await volumes.unmount(for: "id-of-db")
        await volumes.unmount(for: "id-of-web.1")
        #expect(volumes.users(of: "data").map(\.name) == ["db"])
        try await volumes.release("id-of-db")
        #expect(try await volumes.list().volumes.map(\.name) == ["data"])
        try await volumes.remove("data")
    }

    /// Also holds for a daemon that started while the container was running.
    @Test(arguments: [false, true]) func theUnmountEventIsEmittedOnce(hasNewDaemon: Bool) async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        _ = try await volumes.claim([VolumeRequest(name: "data", target: "/data")], for: .container("db"))
        _ = try await volumes.mount(for: "id-of-db")
        if hasNewDaemon {
            volumes = try fixture.start()
            await volumes.settle(.container, ["id-of-db": true])
        }
        await volumes.unmount(for: "id-of-db")
        await volumes.unmount(for: "id-of-db")
        #expect(fixture.events.withLock { $0 } == ["create data", "mount data", "unmount data"])
    }

    @Test func claimsOfMissingContainersAreReleasedAfterARestart() async throws {
        let fixture = try Fixture()
        _ = try await fixture.start().claim([VolumeRequest(name: "", target: "/own")], for: .container("gone"))
        let volumes = try fixture.start()
        await volumes.settle(.task, [:])
        #expect(try await volumes.list().volumes.count == 1)
        await volumes.settle(.container, [:])
        #expect(try await volumes.list().volumes == [])
    }
}
