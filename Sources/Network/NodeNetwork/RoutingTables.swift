import ClusterModel
import LinuxSystem
public import Primitives

/// Reads where the host has IPv4 routes to. Unlike `NetlinkSocket.routes()`, this includes multipath routes, and the
/// tables of policy routing, which VPNs use.
public enum RoutingTables {
    /// Enough for 16,000 routes.
    private static let fileBytes = 2 << 20

    /// The destinations, except for catch-all routes, routes that drop packets, and those to the node's containers.
    public static func destinations() throws(Failure) -> [IPv4Network] {
        do throws(Errno) {
            return destinations(
                main: try File.read("/proc/thread-self/net/route", maximumBytes: fileBytes),
                trie: try File.read("/proc/thread-self/net/fib_trie", maximumBytes: fileBytes))
        } catch { throw Failure(.unavailable, "reading this machine's routes, of at most 16,000", cause: error) }
    }

    /// - Parameters:
    ///   - main: lines of `LINK DESTINATION GATEWAY FLAGS REFERENCES USES METRIC MASK`.
    ///   - trie: all tables, without the routes' links.
    static func destinations(main: [UInt8], trie: [UInt8]) -> [IPv4Network] {
        var found: [IPv4Network] = []
        var own: Set<IPv4Network> = []
        for words in lines(of: main) where words.count > 7 && words[0] != "*" {
            guard let address = UInt32(words[1], radix: 16), let mask = UInt32(words[7], radix: 16),
                let subnet = IPv4Network(
                    address: IPv4Address(value: UInt32(bigEndian: address)), prefixLength: UInt8(mask.nonzeroBitCount))
            else { continue }
            if words[0] == NetworkLimits.hostLink { own.insert(subnet) } else { found.append(subnet) }
        }
        // Administrators copy the routes to containers into other tables.
        found += policyRoutes(in: trie).filter { !own.contains($0) }
        return found.filter { !$0.isCatchAllRoute }
    }

    /// A table begins with `Main:`, `Local:` or `Id 52:`. Each `|-- ADDRESS` is followed by lines of `/LENGTH SCOPE TYPE`.
    private static func policyRoutes(in trie: [UInt8]) -> [IPv4Network] {
        var found: [IPv4Network] = []
        var (isPolicy, address) = (false, "")
        for words in lines(of: trie) {
            switch words.first {
            case "Main:", "Local:": isPolicy = false
            case "Id": isPolicy = true
            case "|--": address = words.last ?? ""
            default:
                guard isPolicy, words.count > 2, words[2] == "UNICAST" else { continue }
                if let subnet = IPv4Network(address + words[0]) { found.append(subnet) }
            }
        }
        return found
    }

    private static func lines(of bytes: [UInt8]) -> [[String]] {
        bytes.split(separator: UInt8(ascii: "\n")).map { line in
            line.split { $0 <= UInt8(ascii: " ") }.map { String(decoding: $0, as: UTF8.self) }
        }
    }
}
