import Glibc
import LinuxSystem
import Testing

@testable import ContainerRuntime

@Suite struct CgroupPlaceTests {
    /// A packaged `swarmd` has a different cgroup parent than a manually started one, and containers keep running
    /// across that switch.
    @Test func anExistingContainerKeepsItsCgroupWhenTheParentChanges() throws {
        var template = Array("/tmp/cgroup-place-XXXXXX\0".utf8CString)
        let folder = String(cString: try #require(mkdtemp(&template)))
        defer { try? File.removeTree(folder) }
        try File.createFolders(folder + "/swarm/containers/old")
        let settings = RuntimeSettings(
            stateFolder: "/s", runFolder: "/r", cgroupParent: "system.slice/swarm-cgroup.service", initPath: "/i")
        func path(of id: String) -> String {
            ContainerPaths(id: id, settings: settings, layout: .unified(root: folder), cgroupParent: "").cgroup.path
        }
        #expect(path(of: "old") == "swarm/containers/old")
        #expect(path(of: "new") == "system.slice/swarm-cgroup.service/containers/new")
    }
}
