public import ClusterModel
import Glibc
import LinuxSystem
import Primitives

/// Finds the host process that listens on a port.
public enum PortOwner {
    /// Returns the process's name and pid, such as `nginx (pid 812)`, or nil if the port is free or the sockets cannot
    /// be read.
    ///
    /// Searches the calling thread's network namespace. A wildcard socket matches all addresses.
    public static func of(
        _ port: UInt16, protocol: PortProtocol = .tcp, at binding: HostBinding = .everywhere
    ) -> String? {
        let wanted = BoundPort(protocol: `protocol`, number: port, binding: binding)
        return name(((try? BoundSocket.all(`protocol`)) ?? []).filter { $0.port.overlaps(wanted) })
    }

    /// The process that owns one of the sockets.
    static func name(_ sockets: [BoundSocket]) -> String? {
        if sockets.isEmpty { return nil }
        return owner(ofSockets: Set(sockets.map { "socket:[\($0.inode)]" })) ?? "a process of another namespace"
    }

    /// The local ports of all sockets, at any address.
    static func all(protocol: PortProtocol) -> Set<UInt16> {
        var ports: Set<UInt16> = []
        for table in [`protocol`.word, `protocol`.word + "6"] {
            let path = "/proc/thread-self/net/\(table)"
            let text = (try? File.readText(path, maximumBytes: NetworkLimits.socketTableBytes)) ?? ""
            for line in text.split(separator: "\n").dropFirst() {
                let fields = line.split(separator: " ")
                guard fields.count > 9, let number = fields[1].split(separator: ":").last else { continue }
                if let port = UInt16(number, radix: 16) { ports.insert(port) }
            }
        }
        return ports
    }

    private static func owner(ofSockets sockets: Set<String>) -> String? {
        for name in (try? File.names(in: "/proc")) ?? [] {
            guard let pid = Int32(name), let descriptors = try? File.names(in: "/proc/\(pid)/fd") else { continue }
            for descriptor in descriptors {
                guard let target = readLink("/proc/\(pid)/fd/\(descriptor)"), sockets.contains(target) else { continue }
                let command = (try? File.readText("/proc/\(pid)/comm"))?.split(separator: "\n").first ?? "process"
                return "\(command) (pid \(pid))"
            }
        }
        return nil
    }

    private static func readLink(_ path: String) -> String? {
        var buffer = [CChar](repeating: 0, count: 256)
        let count = readlink(path, &buffer, buffer.count)
        return count > 0 ? String(decoding: buffer.prefix(count).map(UInt8.init(bitPattern:)), as: UTF8.self) : nil
    }
}
