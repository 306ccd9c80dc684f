import LinuxSystem
import Primitives

extension Container {
    /// The TCP ports on which the container listens. Reads /proc instead of connecting, because some programs serve
    /// only one client.
    ///
    /// - Throws: ``Failure`` or `Errno` if the container has exited.
    public func listeningPorts() throws -> Set<UInt16> {
        let pid = process.pid
        var ports: Set<UInt16> = []
        for table in ["tcp", "tcp6"] {
            // Without IPv6, `tcp6` is missing.
            guard let text = try? File.readText("/proc/\(pid)/net/\(table)") else { continue }
            ports.formUnion(SocketTable.listeningPorts(in: text))
        }
        // The pid may have been reused by now.
        guard process.isAlive else { throw Errno.noSuchProcess }
        return ports
    }
}

/// The kernel's tables of sockets, proc_net_tcp(5).
public enum SocketTable {
    private static let listening = "0A"

    /// Each line has its number, the local and remote `ADDRESS:PORT`, the state, and further fields.
    public static func listeningPorts(in table: String) -> Set<UInt16> {
        var ports: Set<UInt16> = []
        for line in table.split(separator: "\n").dropFirst() {
            let fields = line.split(separator: " ", maxSplits: 4)
            guard fields.count > 3, fields[3] == listening, let colon = fields[1].lastIndex(of: ":"),
                let port = UInt16(fields[1][fields[1].index(after: colon)...], radix: 16)
            else { continue }
            ports.insert(port)
        }
        return ports
    }
}
