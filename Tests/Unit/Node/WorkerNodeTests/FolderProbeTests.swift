import ClusterModel
import LinuxSystem
import NodeExchange
import Testing

@testable import WorkerNode

@Suite struct FolderProbeTests {
    @Test func onlyFilesFillAFolder() throws {
        let root = "/tmp/swarm-paths-\(UInt64.random(in: 0 ... .max))"
        defer { try? File.removeTree(root) }
        let disks = FolderProbe.Disks(fstab: "", mountPoints: ["/"])
        #expect(FolderProbe.state(of: root, disks).content == .missing)
        try File.createFolders(root + "/a/b")
        try File.replace(root + "/.gitkeep", with: [])
        #expect(FolderProbe.state(of: root, disks).content == .empty)
        #expect(FolderProbe.state(of: root + "/a/x/y", disks).depth == 3)
        try File.replace(root + "/a/b/file", with: [])
        #expect(FolderProbe.state(of: root, disks).content == .filled)
    }

    @Test(arguments: [
        ("/absent/disk/db", true), ("/absent/disk", true), ("/absent/my disk/db", true), ("/absent/disk2/db", false),
        ("/absent/here/db", false), ("/absent/old/db", false), ("/absent/swap/db", false),
    ])
    func pathsBelowUnmountedDisksAreMarked(path: String, isUnmounted: Bool) {
        let fstab = """
            UUID=1 / ext4 defaults 0 1
            UUID=2\t/absent/disk/  ext4 nofail 0 2
            nas:/x /absent/my\\040disk nfs defaults
            UUID=3 /absent/here ext4 defaults
            #UUID=4 /absent/old ext4 defaults
            /swapfile /absent/swap swap sw
            """
        let disks = FolderProbe.Disks(fstab: fstab, mountPoints: ["/", "/absent/here"])
        #expect(FolderProbe.state(of: path, disks).isUnmounted == isUnmounted)
    }
}
