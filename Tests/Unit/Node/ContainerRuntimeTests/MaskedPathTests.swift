import Glibc
import LinuxSystem
import Testing

@testable import ContainerRuntime

@Suite struct MaskedPathTests {
    @Test func theThermalThrottleDirectoryOfEachCPUIsMasked() throws {
        var template = Array("/tmp/masked-test-XXXXXX\0".utf8CString)
        let folder = String(cString: try #require(mkdtemp(&template)))
        defer { try? File.removeTree(folder) }
        for name in ["cpu0/thermal_throttle", "cpu1/cache", "cpu2/thermal_throttle", "cpufreq"] {
            try File.createFolders(folder + "/" + name)
        }
        #expect(
            ContainerDefaults.thermalFolders(in: folder)
                == ["\(folder)/cpu0/thermal_throttle", "\(folder)/cpu2/thermal_throttle"])
    }
}
