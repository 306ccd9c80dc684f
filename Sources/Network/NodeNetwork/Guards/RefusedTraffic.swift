import Primitives

/// Packets that a guard has refused. The kernel records them in bounded sets, also while swarmd is away.
public struct RefusedTraffic: Hashable, Sendable {
    /// The service or container that sent them, which is empty if unknown. Nil for the client of a published port.
    public var sender: String?
    /// The destination, or the client.
    public var address: String
    public var transport: String
    public var port: UInt16
    public var packets: UInt64
    /// The time since the last one.
    public var age: Duration
    var mark: UInt32

    static let verdict = "goto refuse"
    static let protocols = "{ tcp, udp, sctp }"

    /// The guards' table, with the chain of ``verdict``. Replacing the rules keeps the records.
    ///
    /// - Parameter field: `saddr` or `daddr`.
    static func table(_ chains: [(String, String)], _ rules: [String], recording field: String) -> String {
        let table = NetworkLimits.guardTable
        var sets = "add table \(table)\n"
        // A reset in answer to a stray packet could end an allowed connection.
        var refusal = ["ct state invalid drop"]
        for (family, type) in [("ip", "ipv4_addr"), ("ip6", "ipv6_addr")] {
            sets +=
                "add set \(table) refused_\(family) { type mark . \(type) . inet_proto . inet_service; "
                + "flags dynamic,timeout; timeout \(NetworkLimits.refusalSeconds)s; size \(NetworkLimits.refusals); }\n"
            // A full set ends this rule, so the verdict has its own.
            refusal.append(
                "meta l4proto \(protocols) update @refused_\(family) "
                    + "{ meta mark . \(family) \(field) . meta l4proto . th dport counter }")
        }
        refusal += ["meta l4proto tcp reject with tcp reset", "reject"]
        return sets + Rulesets.table(table, chains + [("refuse", "")], rules + refusal.map { "refuse \($0)" })
    }

    /// Reads elements such as `0x80000001 . 192.0.2.2 . tcp . 90 counter packets 2 bytes 120 expires 59m59s848ms`.
    static func all(in listing: String) -> [RefusedTraffic] {
        listing.split { ",{}".contains($0) }.compactMap { element -> RefusedTraffic? in
            let words = element.split(whereSeparator: \.isWhitespace).filter { $0 != "." }.map(String.init)
            func value(_ name: String) -> String? { words.drop { $0 != name }.dropFirst().first }
            guard words.count > 4, let mark = UInt32(words[0].dropFirst(2), radix: 16), let port = UInt16(words[3]),
                let packets = value("packets").flatMap({ UInt64($0) }),
                let left = value("expires").flatMap({ Duration(goNotation: $0) })
            else { return nil }
            // nft prints numbers on a host without /etc/protocols.
            let transport = ["6": "tcp", "17": "udp", "132": "sctp"][words[2]] ?? words[2]
            return RefusedTraffic(
                address: words[1], transport: transport, port: port, packets: packets,
                age: .seconds(NetworkLimits.refusalSeconds) - left, mark: mark)
        }
    }
}
