import ArgumentParser
import ClusterModel
import DockerSchema
import HostCheck
import Primitives
import Testing

@testable import CommandSupport
@testable import SwarmCommands

@Suite struct CheckCommandTests {
    @Test func thisMachineIsRead() {
        let host = HostReader(stateFolder: "/var/lib/swarm").read()
        #expect(host.kernel > KernelVersion(4, 0))
        #expect(host.disk.totalBytes > 0 && !host.disk.kind.isEmpty)
        #expect(host.disk.path == "/var/lib/swarm")
        #expect(!host.hostname.contains("\n"))
        #expect(host.settings["kernel.pid_max"] != nil)
    }

    @Test func findingsArePrintedAsTextTemplateOrJSON() throws {
        var host = HostReadings()
        host.interfaces = [.init(name: "eth0", addresses: [])]
        host.nameservers = 0
        let lines = CheckCommand.lines(host.findings)
        #expect(lines.first?.hasPrefix("warning: ") == true && lines.count == 5)
        #expect(lines.last == "\(Subject.allCases.count) subjects checked: 2 warnings")
        #expect(CheckCommand.lines([Finding]()).last?.hasSuffix(": no problems") == true)
        let format = try OutputOptions.with(format: "{{.Severity}} {{.Subject}}")
        #expect(
            try CheckCommand.listing(host.findings).lines(format, width: nil) == ["warning addresses", "warning names"])
        let json = try CheckCommand.listing(host.findings).lines(try OutputOptions.with(format: "json"), width: nil)
        #expect(json.count == 2 && json[0].hasPrefix("{"))
    }

    @Test(arguments: [("br-0123456789ab", true), ("br-lan", false), ("br0", false), ("veth12", true), ("eth0", false)])
    func containerLinksAreRecognized(link: String, isInner: Bool) {
        #expect(KernelNames.isInner(link: link) == isInner)
    }

    @Test func modulesAreReadByTheirNames() {
        let text = """
            kernel/fs/overlayfs/overlay.ko: kernel/lib/a.ko
            kernel/net/netfilter/nft_chain_nat.ko.xz:
            kernel/drivers/net/a-b.ko
            """
        #expect(HostReader.modules(text) == ["overlay", "nft_chain_nat", "a_b"])
    }

    @Test func listeningSocketsAreDistinguishedFromConnections() {
        let table = """
              sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
               0: 00000000:0949 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 812 1 0 100 0 0 10 0
               1: 0100007F:0949 0100007F:C350 01 00000000:00000000 00:00000000 00000000     0        0 813 1 0 100 0 0 10 0
            """
        #expect(HostReader.listeners(table, .tcp).map(\.inode) == ["812"])
        #expect(HostReader.listeners(table, .tcp).map(\.port) == [2377])
        #expect(HostReader.listeners(table, .udp).count == 2)
    }
}
