import Foundation
import Glibc
import HostCheck
import LinuxSystem
import Primitives

extension HostReader {
    func readNetwork(_ host: inout HostReadings) {
        host.interfaces = HostReader.interfaces()
        host.membership = HostReadings.Membership(settings: HostReader.text(stateFolder + "/identity/node.conf"))
        host.sockets = HostReader.sockets()
        host.nameservers = HostReader.text("/etc/resolv.conf").split(separator: "\n").count {
            $0.hasPrefix("nameserver")
        }
        host.ruleset = nil
        guard host.isRoot else { return }
        host.ruleset = HostReader.output(of: ["nft", "list", "ruleset"])
        // Listing the rules would load the iptables modules, so check for tables first.
        if !HostReader.text("/proc/net/ip_tables_names").isEmpty {
            host.hasLegacyRules = HostReader.output(of: ["iptables-legacy-save"])?.contains("\n-A") == true
        }
    }

    /// Name prefixes of container and VM interfaces, which do not lead to other machines.
    private static let inner = [
        "cali", "cni", "docker", "flannel", "lxcbr", "lxdbr", "podman", "swarm", "veth", "virbr", "vnet",
    ]

    /// Docker's bridges are named `br-` plus 12 digits of an ID. Other bridges, such as `br-lan`, may carry the
    /// machine's address.
    static func isInner(_ link: String) -> Bool {
        inner.contains { link.hasPrefix($0) }
            || link.hasPrefix("br-") && link.count == 15 && link.dropFirst(3).allSatisfy(\.isHexDigit)
    }

    private static func interfaces() -> [HostReadings.Interface] {
        guard var netlink = try? NetlinkSocket(), let links = try? netlink.links(), let known = try? netlink.addresses()
        else { return [] }
        let table = text("/proc/net/if_inet6").split(separator: "\n").map { $0.split(separator: " ") }
        return links.filter { $0.name != "lo" && !isInner($0.name) }.map { link in
            let ipv4 = known.filter { $0.link == link.index && $0.address.value >> 16 != 0xa9fe }
            // "ADDRESS LINK PREFIX SCOPE FLAGS NAME", in hexadecimal; scope 0 is global.
            let ipv6 = table.filter { $0.count > 5 && $0[5] == link.name && Int($0[3], radix: 16) == 0 }
                .compactMap { UInt128($0[0], radix: 16) }
            return HostReadings.Interface(
                name: link.name, mtu: Int(link.mtu),
                addresses: ipv4.map { .v4($0.address) } + ipv6.map { .v6(IPv6Address(value: $0)) })
        }
    }

    // MARK: Ports

    private static func sockets() -> [HostReadings.Listener] {
        var found: [(kind: HostReadings.Listener.Kind, port: UInt16, inode: String)] = []
        for kind in [HostReadings.Listener.Kind.tcp, .udp] {
            for table in [kind.rawValue, kind.rawValue + "6"] {
                found += listeners(text("/proc/net/\(table)"), kind).map { (kind, $0.port, $0.inode) }
            }
        }
        if found.isEmpty { return [] }
        let owners = owners(of: Set(found.map { "socket:[\($0.inode)]" }))
        return found.map { .init($0.kind, $0.port, program: owners["socket:[\($0.inode)]"]) }
    }

    /// Returns the listening sockets of a table in the format of proc_net_tcp.txt.
    static func listeners(_ table: String, _ kind: HostReadings.Listener.Kind) -> [(port: UInt16, inode: String)] {
        table.split(separator: "\n").dropFirst().compactMap { line in
            let fields = line.split(separator: " ")
            guard fields.count > 9, kind == .udp || fields[3] == "0A",
                let port = fields[1].split(separator: ":").last.flatMap({ UInt16($0, radix: 16) })
            else { return nil }
            return (port, String(fields[9]))
        }
    }

    /// Returns the name of the program that has each socket open.
    private static func owners(of sockets: Set<String>) -> [String: String] {
        var owners: [String: String] = [:]
        for process in ((try? File.names(in: "/proc")) ?? []) where Int32(process) != nil {
            for number in (try? File.names(in: "/proc/\(process)/fd")) ?? [] {
                let target = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/fd/\(number)")
                guard let target, sockets.contains(target) else { continue }
                owners[target] = text("/proc/\(process)/comm").split(separator: "\n").first.map(String.init)
            }
        }
        return owners
    }

    /// Returns a program's output; nil if it is missing or fails.
    private static func output(of arguments: [String]) -> String? {
        let places = ["/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"].map { $0 + arguments[0] }
        guard let path = places.first(where: File.exists), let program = try? File.open(path, File.pathOnly),
            let null = try? File.open("/dev/null", O_RDWR), let output = try? File.inMemory(named: "output", [])
        else { return nil }
        let child = try? ChildProcess.spawn(
            program, arguments: arguments, environment: ["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"],
            descriptors: [null.number, output.number, null.number])
        guard let child, (try? ChildProcess.wait(child)) == .exited(code: 0) else { return nil }
        return try? File.readText(output.path, maximumBytes: CommandLimits.rulesetBytes)
    }
}
