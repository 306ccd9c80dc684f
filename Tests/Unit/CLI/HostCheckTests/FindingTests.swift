import Primitives
import Testing

@testable import HostCheck

@Suite struct FindingTests {
    private func subjects(_ change: (inout HostReadings) -> Void) -> [String] {
        var host = HostReadings()
        change(&host)
        return host.findings.map { "\($0.severity.rawValue) \($0.subject.rawValue)" }
    }

    private let lan = HostReadings.Interface(name: "eth0", addresses: [.v4(IPv4Address(192, 0, 2, 1))])

    @Test func aMachineWithoutTroubleHasNoFindings() {
        #expect(subjects { $0.interfaces = [lan] } == [])
    }

    private typealias Change = (inout HostReadings) -> Void

    /// Tests each problem alone, so that none masks another.
    @Test func eachHostProblemProducesExactlyOneFinding() {
        let cases: [(String, Change)] = [
            ("problem kernel", { $0.kernel = KernelVersion(5, 10) }),
            ("note kernel", { $0.kernel = KernelVersion(5, 15) }),
            ("note modules", { $0.takesEgressRules = false }),
            ("problem modules", { $0.missingParts = [.masquerade] }),
            ("warning modules", { $0.hasLostModules = true }),
            ("warning modules", { $0.hasTUNDevice = false }),
            ("problem modules", { ($0.hasTUNDevice, $0.missingParts) = (false, [.tun]) }),
            ("problem cgroups", { $0.cgroups = .none }),
            ("warning cgroups", { $0.cgroups = .version1(controllers: ["cpu", "pids"]) }),
            ("note apparmor", { $0.appArmor = .off }), ("warning apparmor", { $0.appArmor = .withoutParser }),
            ("warning container", { $0.container = "lxc" }),
            ("problem container", { ($0.container, $0.trial) = ("lxc", .failed(reason: "mount /proc")) }),
            ("note container", { $0.trial = .undecided(reason: "no answer") }),
            ("problem randomness", { $0.hasRandomNumbers = false }),
            ("problem ports", { $0.sockets = [.init(.tcp, 2377, program: "dockerd")] }),
            ("problem ports", { $0.sockets = [.init(.udp, 4789, program: nil)] }),
            ("note http", { $0.haproxy = KernelVersion(2, 4) }), ("note http", { $0.haproxy = nil }),
            ("note http", { $0.haproxy = KernelVersion(2, 6) }),
            ("note backups", { $0.restic = KernelVersion(0, 12) }), ("note backups", { $0.restic = nil }),
            ("note gpus", { $0.hasNVIDIADriver = true }),
            ("warning gpus", { $0.nvidiaDeviceFiles = ["/dev/nvidiactl", "/dev/nvidia0"] }),
            ("warning gpus", { $0.deviceFaults = ["/etc/cdi/a.yaml: it is empty"] }),
            (
                "note gpus",
                { host in
                    host.hasNVIDIADriver = true
                    host.deviceNames = ["nvidia.com/gpu=0"]
                }
            ),
            ("warning names", { $0.nameservers = 0 }),
            ("warning hostname", { $0.hostname = "localhost.localdomain" }),
            ("warning firewall", { $0.hasLegacyRules = true }),
            ("note engines", { $0.engines = [.docker] }),
            ("problem clock", { $0.clock.time = .zero }),
            ("warning clock", { $0.clock.keeper = .nobody }),
            ("warning clock", { $0.clock.keeper = .silent("systemd-timesyncd") }),
            ("warning certificate", { $0.rootEnd = $0.clock.time + .seconds(80 * 86_400) }),
            ("problem certificate", { $0.rootEnd = .zero }),
            ("note firewall", { $0.ruleset = nil }),
            ("problem disk", { $0.disk.kind = "nfs4" }),
            ("warning disk", { $0.disk.kind = "tmpfs" }),
            ("problem disk", { $0.disk.namesFileTypes = false }),
            ("problem disk", { $0.disk.isReadOnly = true }),
            ("problem disk", { $0.disk.freeBytes = 200 << 20 }),
            ("warning disk", { $0.disk.freeBytes = 1 << 30 }),
            ("warning limits", { $0.settings["fs.inotify.max_user_instances"] = 128 }),
            ("warning limits", { $0.openFiles = 1024 }),
        ]
        for (expected, change) in cases {
            let found = subjects { host in
                host.interfaces = [lan]
                change(&host)
            }
            #expect(found == [expected])
        }
    }

    @Test func aPortHeldBySwarmdOrAnInvisibleProcessIsNoFinding() {
        #expect(
            subjects { host in
                host.interfaces = [lan]
                host.sockets = [.init(.tcp, 2377, program: "swarmd"), .init(.udp, 4789, program: "swarm-network")]
            } == [])
        // A non-root user cannot see which program owns the socket.
        #expect(
            subjects { host in
                host.interfaces = [lan]
                host.isRoot = false
                host.sockets = [.init(.tcp, 2377, program: nil)]
            } == [])
    }

    /// The default ports do not matter if the cluster was created with other ports.
    @Test func aMemberIsCheckedAgainstItsClustersPorts() throws {
        let settings =
            "listen=[::]:2400\nadvertise=192.0.2.1:2400\ndata-path=192.0.2.1\ndata-path-port=4790\nraft-id=0\n"
        let membership = try #require(HostReadings.Membership(settings: settings))
        #expect(membership == .init(address: .v4(IPv4Address(192, 0, 2, 1)), nodePort: 2400, dataPort: 4790))
        #expect(HostReadings.Membership(settings: "") == nil)
        func subjects(_ port: UInt16) -> [String] {
            self.subjects { host in
                host.interfaces = [lan]
                host.membership = membership
                host.sockets = [.init(.tcp, port, program: "dockerd")]
            }
        }
        #expect(subjects(2377) == [] && subjects(2400) == ["problem ports"])
    }

    @Test func anAdvertisedAddressMissingFromTheHostIsReported() {
        let other = HostReadings.Interface(name: "eth1", addresses: [.v4(IPv4Address(10, 0, 0, 1))])
        func subjects(_ address: IPAddress) -> [String] {
            self.subjects { host in
                host.interfaces = [lan, other]
                host.membership = .init(address: address, nodePort: 2377, dataPort: 4789)
            }
        }
        // A member already has an advertised address, so several interfaces are not ambiguous.
        #expect(subjects(.v4(IPv4Address(10, 0, 0, 1))) == [])
        #expect(subjects(.v4(IPv4Address(127, 0, 0, 1))) == [])
        #expect(subjects(.v4(IPv4Address(10, 0, 0, 2))) == ["problem addresses"])
    }

    @Test func noInterfaceSeveralInterfacesAndASmallMTUAreReported() {
        let other = HostReadings.Interface(name: "eth1", mtu: 1280, addresses: [.v4(IPv4Address(10, 0, 0, 1))])
        #expect(subjects { $0.interfaces = [] } == ["warning addresses"])
        #expect(subjects { $0.interfaces = [lan, other] } == ["warning width", "note addresses"])
    }

    private static let closed = """
        table inet filter {
        	chain input {
        		type filter hook input priority filter; policy drop;
        		ct state established,related accept
        		tcp dport { 22, 2377 } accept
        		tcp dport { 80, 443 } accept
        	}
        }
        """

    @Test func aFirewallThatBlocksTheClusterPortsIsReported() throws {
        var host = HostReadings()
        host.ruleset = FindingTests.closed
        let finding = try #require(host.firewallFindings.first)
        #expect(host.firewallFindings.count == 1)
        #expect(finding.message.contains("4789/udp"))
        #expect(finding.remedy.contains("nft insert rule inet filter input udp dport 4789 accept"))
        // As with firewalld: the last rule decides, not the policy.
        host.ruleset = FindingTests.closed.replacing("policy drop", with: "policy accept")
            .replacing(
                "tcp dport { 22, 2377 } accept", with: "counter packets 3 bytes 120 reject with icmpx admin-prohibited")
        #expect(host.firewallFindings.map(\.severity) == [.warning, .warning, .note, .note])
        host.ruleset =
            "table ip6 filter {\n\tchain input {\n\t\ttype filter hook input priority 0; policy drop;\n\t}\n}"
        #expect(host.firewallFindings == [])
    }

    @Test func aNewNodeReportsItsProgramsAndAForeignAddress() {
        var host = HostReadings()
        host.interfaces = [lan]
        #expect(host.findings(ofNewNodeAt: "192.0.2.1") == [])
        #expect(host.passedChecks == ["this machine's firewall", "haproxy 3.0", "restic 0.14"])
        (host.haproxy, host.restic, host.ruleset) = (KernelVersion(2, 4), nil, FindingTests.closed)
        #expect(host.findings(ofNewNodeAt: "192.0.2.2").map(\.subject) == [.firewall, .http, .backups, .addresses])
        #expect(host.passedChecks == [])
    }

    /// Docker sets the policy of FORWARD; swarmd keeps a table of its own.
    @Test func unfilteredIPForwardingIsReported() {
        var host = HostReadings()
        host.interfaces = [lan, HostReadings.Interface(name: "eth1", addresses: [.v4(IPv4Address(10, 0, 0, 1))])]
        host.settings["net.ipv4.ip_forward"] = 1
        host.ruleset = ""
        #expect(host.forwardingFindings.count == 1)
        host.ruleset =
            "table ip filter {\n\tchain FORWARD {\n\t\ttype filter hook forward priority filter; policy drop;\n\t}\n}"
        #expect(host.forwardingFindings == [])
        host.settings["net.ipv4.ip_forward"] = 0
        host.ruleset = ""
        #expect(host.forwardingFindings == [])
    }

    @Test func kernelReleasesAreRead() {
        #expect(KernelVersion(release: "6.1.0-18-amd64") == KernelVersion(6, 1))
        #expect(KernelVersion(release: "5.15.153.1-microsoft-standard-WSL2") == KernelVersion(5, 15))
        #expect(KernelVersion(release: "6.12-rc1") == KernelVersion(6, 12))
        #expect(KernelVersion(release: "linux") == nil)
        #expect(KernelVersion(5, 9) < KernelVersion(5, 12))
    }
}
