import LaunchProtocol
import Primitives
import Testing

@testable import ContainerRuntime

/// Validation that runs before any part of a container is created.
@Suite struct FieldTests {
    private func message(_ change: (inout LaunchConfiguration) -> Void) -> String {
        var launch = LaunchConfiguration(
            id: "a", stateFolder: "/s", runFolder: "/r", rootfs: .overlay(lower: [], upper: "/u", work: "/w"),
            process: ProcessConfiguration(arguments: ["true"], environment: []))
        launch.hostname = "web"
        change(&launch)
        do throws(Failure) {
            try launch.checkFields()
            return ""
        } catch {
            return error.code == .invalidArgument ? error.message : "\(error.code)"
        }
    }

    @Test func invalidFieldsAreRejectedByName() {
        #expect(message { $0.hostname = String(repeating: "x", count: 65) }.hasPrefix("Hostname: "))
        #expect(message { $0.hostname = "a\nb" }.hasPrefix("Hostname: "))
        #expect(message { $0.domainName = String(repeating: "x", count: 65) }.hasPrefix("Domainname: "))
        #expect(message { $0.process.user = "-1" }.hasPrefix("User: -1 "))
        #expect(message { $0.process.user = "app:4294967295" }.hasPrefix("User: 4294967295 "))
        #expect(message { $0.process.groups = ["99999999999"] }.hasPrefix("GroupAdd: "))
        #expect(message { $0.process.groups = [""] }.hasPrefix("GroupAdd: "))
        #expect(message { $0.sysctls = [KeyValue("vm.swappiness", "1")] }.hasPrefix("Sysctls: vm.swappiness "))
        #expect(message { $0.sysctls = [KeyValue("net..x", "1")] }.hasPrefix("Sysctls: "))
        let wrong = [("nope", 1, 1), ("core", 2, 1), ("nofile", 1, UInt64.max)]
        for (name, soft, hard) in wrong {
            let text = message { $0.process.limits = [ResourceLimit(name: name, soft: UInt64(soft), hard: hard)] }
            #expect(text.hasPrefix("Ulimits: "), "\(name)")
        }
        for path in ["/", "/proc/x", "/sys/x"] {
            let device = LaunchDevice(path: path, isBlock: false, major: 1, minor: 3, mode: 0o666)
            #expect(message { $0.devices = [device] }.hasPrefix("Devices: "), "\(path)")
        }
    }

    @Test func fieldsThatDependOnTheImagePassValidation() {
        let text = message {
            ($0.process.user, $0.process.groups) = ("app:1000", ["video", "5"])
            $0.sysctls = [KeyValue("net.ipv4.conf.eth0/1.forwarding", "1"), KeyValue("kernel.shmmax", "1")]
            $0.process.limits = [ResourceLimit(name: "core", soft: 0, hard: .max)]
        }
        #expect(text.isEmpty)
    }
}
