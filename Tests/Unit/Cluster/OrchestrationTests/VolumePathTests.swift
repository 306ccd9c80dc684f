import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration
@testable import Placing
@testable import Recovering

/// The options of a volume can name a path of the node.
@Suite struct VolumePathTests {
    private static let path: String = "/srv/data"

    private static func mount(_ definition: VolumeDefinition) -> Mount {
        Mount(source: .volume(name: "data", copiesImageContent: true, definition: definition), target: "/data")
    }

    @Test func onlyFoldersImagesAndDisksHaveAPath() {
        func hostPath(_ type: String, _ flags: String, _ device: String, driver: String = "local") -> String? {
            Self.mount(VolumeDefinition(driver: driver, options: ["type": type, "o": flags, "device": device])).hostPath
        }
        for flags in ["bind", "rw,bind", "rbind,ro", "loop"] { #expect(hostPath("none", flags, "/srv") == "/srv") }
        #expect(hostPath("ext4", "", "/dev/sdb1") == "/dev/sdb1")
        #expect(hostPath("nfs", "addr=nas", "/export") == nil)
        #expect(hostPath("cifs", "username=bind", "//nas/shop") == nil)
        #expect(hostPath("tmpfs", "", "tmpfs") == nil)
        #expect(hostPath("none", "bind", "/srv", driver: "rclone") == nil)
    }

    /// A created folder is backed up and restored, and deployers can set the label that asks for one.
    @Test func thePathIsRecordedButNeitherCreatedNorRestored() throws {
        var world = try World(nodes: 2)
        let definition = VolumeDefinition(options: ["type": "none", "o": "bind", "device": Self.path])
        let web = try world.service(mode: .replicated(1)) {
            $0.task.container.mounts = [Self.mount(definition)]
            $0.createdBindTargets = ["/data"]
        }
        let needs: [PathNeed] = PathNeed.all(of: web.spec.task.container, in: web.spec)
        let need: PathNeed = try #require(needs.first)
        #expect(need.source == Self.path && need.isHeldByWrites)
        #expect(need.creation == PathNeed.Creation.never)

        let node: Node = world.tables.nodes.sorted[0]
        try world.task(of: web, slot: 1, on: node.id, .running) {
            $0.status.container = ContainerStatus(containerID: "c")
            $0.status.container?.writtenBinds = ["/data"]
        }
        for _ in 0..<2 { try world.run(.bindings) }
        let record: StoredVolume = try #require(world.tables.volumes.sorted.first)
        #expect(record.name == Self.path && record.folder?.hasWrites == true)

        #expect(world.tables.coverage(on: node).isEmpty)
        let backup = StoredBackup(id: "forged", repository: "r", volume: Self.path, host: "n1", time: world.now)
        let selection = try RecoverySelection(world.tables, backups: [backup], chosen: [], unreadable: [])
        #expect(selection.data.isEmpty)
    }
}
