import ClusterModel
import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Testing

@testable import WorkerNode

@Suite(.enabled(if: getuid() == 0, "only root makes devices")) struct HostDevicesTests {
    @Test func aMappedDeviceKeepsItsPathAndOwnerEvenWhenPrivileged() throws {
        var template = Array("/tmp/devices-test-XXXXXX\0".utf8CString)
        let folder = String(cString: try #require(mkdtemp(&template)))
        defer { try? File.removeTree(folder) }
        let node = DeviceNode(.character, 1, 3, mode: 0o660, user: 7, group: 44)
        try AnchoredFolder(path: folder).createDevice("card", node)
        var host = HostSettings()
        host.devices = [HostDevice(path: folder + "/card", target: "/dev/mine")]
        for isPrivileged in [false, true] {
            host.isPrivileged = isPrivileged
            var configuration = ContainerConfiguration(id: "x", layers: [], arguments: [])
            try configuration.apply(host)
            let found = try #require(configuration.devices.first { $0.path == "/dev/mine" })
            #expect((found.user, found.group, found.mode) == (7, 44, 0o660))
            #expect(configuration.devices.contains { $0.path == "/dev/null" } == isPrivileged)
        }
    }
}
