import Glibc
import LinuxSystem
import NodeNetwork
import Testing

@Suite struct FirewallTests {
    /// On a node with hundreds of containers: libnftables calls select(2), which aborts the process for descriptors
    /// from 1,024 up.
    @Test(.enabled(if: getuid() == 0, "nftables needs root")) func rulesAreReadWithAThousandFilesOpen() throws {
        try CurrentProcess.raiseOpenFiles()
        let many = (0..<1_100).map { _ in open("/dev/null", O_RDONLY) }
        defer { for descriptor in many { close(descriptor) } }
        try #require(many.contains { $0 >= 1024 })
        #expect(throws: Never.self) { try Firewall.ruleset() }
    }
}
