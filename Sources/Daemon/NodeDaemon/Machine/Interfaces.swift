import ClusterWire
import Glibc
import LinuxSystem
import NodeNetwork
import Primitives

/// The machine's addresses (getifaddrs(3)), except for those that only its containers can reach.
enum Interfaces {
    struct Address {
        var name: String
        var address: IPAddress
        var prefixLength: UInt8
        /// Whether it is the source address of a default route.
        var isDefault = false

        /// Whether it is on a bridge of Docker or the like, where only this machine's containers reach it.
        var isInner: Bool { !isDefault && KernelNames.isInner(link: name) }

        /// Whether the address is reachable beyond its own link: neither loopback nor link-local.
        var isShared: Bool {
            switch address {
            case .v4(let address): address.value >> 24 != 127 && address.value >> 16 != 0xa9fe
            // ::1 and fe80::/10.
            case .v6(let address): address != IPv6Address(high: 0, low: 1) && address.high >> 54 != 0x3fa
            }
        }
    }

    /// Addresses reserved for documentation, which only a default route leads to.
    private static let distantHosts = ["203.0.113.1", "2001:db8:ffff::1"]

    /// The local address of the route to the first of the hosts that has one.
    ///
    /// - Parameter hosts: `HOST[:PORT]` each.
    static func source(toward hosts: [String]) async throws -> IPAddress? {
        try await OwnThread.run("lookup") {
            for host in hosts {
                // The join reports a host that is malformed or unknown.
                let address = try? NameLookup.address(of: try HostPort.read(host).host)
                if let source = address.flatMap(InternetSocket.source) { return lasting(source) }
            }
            return nil
        }
    }

    /// Replaces a temporary IPv6 address (RFC 8981), which expires within days, with a lasting one of its subnet.
    ///
    /// - Parameter table: lines of `ADDRESS LINK PREFIX SCOPE FLAGS NAME`, in hexadecimal.
    static func lasting(_ source: IPAddress, table: String? = nil) -> IPAddress {
        guard case .v6(let address) = source else { return source }
        let text = table ?? (try? File.readText("/proc/net/if_inet6", maximumBytes: 1 << 20)) ?? ""
        let lasting = text.split(separator: "\n").compactMap { line -> IPv6Address? in
            let words = line.split(separator: " ")
            // The lowest bit is IFA_F_TEMPORARY.
            guard words.count > 4, UInt8(words[4], radix: 16)?.isMultiple(of: 2) == true else { return nil }
            return UInt128(words[0], radix: 16).map { IPv6Address(value: $0) }
        }
        return lasting.contains(address) ? source : .v6(lasting.first { $0.high == address.high } ?? address)
    }

    /// All addresses, IPv4 first.
    static func all() -> [Address] {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0 else { return [] }
        defer { freeifaddrs(list) }
        var result: [Address] = []
        var next = list
        while let entry = next?.pointee {
            next = entry.ifa_next
            guard let bytes = rawAddress(entry.ifa_addr), let mask = rawAddress(entry.ifa_netmask),
                String(cString: entry.ifa_name) != NodeNetwork.hostLink
            else { continue }
            let value = bytes.reduce(UInt128(0)) { $0 << 8 | UInt128($1) }
            result.append(
                Address(
                    name: String(cString: entry.ifa_name),
                    address: bytes.count == 4
                        ? .v4(IPv4Address(value: UInt32(truncatingIfNeeded: value))) : .v6(IPv6Address(value: value)),
                    prefixLength: UInt8(mask.reduce(0) { $0 + $1.nonzeroBitCount })))
        }
        let defaults = distantHosts.compactMap(InternetSocket.source)
        for index in result.indices { result[index].isDefault = defaults.contains(result[index].address) }
        func isIPv4(_ entry: Address) -> Bool { if case .v4 = entry.address { true } else { false } }
        return result.filter(isIPv4) + result.filter { !isIPv4($0) }
    }

    /// The MAC address of each interface that has one, in hexadecimal.
    static func hardwareAddresses() -> [String: String] {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0 else { return [:] }
        defer { freeifaddrs(list) }
        var result: [String: String] = [:]
        var next = list
        while let entry = next?.pointee {
            next = entry.ifa_next
            guard let link = entry.ifa_addr, link.pointee.sa_family == sa_family_t(AF_PACKET) else { continue }
            // In `sockaddr_ll` of packet(7), byte 11 is the length of the address that follows it.
            let bytes = UnsafeRawBufferPointer(start: link, count: 18)
            guard bytes[11] == 6 else { continue }
            let value = bytes[12...].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            result[String(cString: entry.ifa_name)] = String(value, radix: 16)
        }
        return result
    }

    /// The 4 or 16 address bytes in network order, or nil for other address families.
    private static func rawAddress(_ address: UnsafeMutablePointer<sockaddr>?) -> [UInt8]? {
        switch address?.pointee.sa_family {
        case sa_family_t(AF_INET):
            address?.withMemoryRebound(to: sockaddr_in.self, capacity: 1) { pointer in
                withUnsafeBytes(of: pointer.pointee.sin_addr) { Array($0) }
            }
        case sa_family_t(AF_INET6):
            address?.withMemoryRebound(to: sockaddr_in6.self, capacity: 1) { pointer in
                withUnsafeBytes(of: pointer.pointee.sin6_addr) { Array($0) }
            }
        default: nil
        }
    }
}
