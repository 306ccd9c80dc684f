import Glibc

/// Resolves host names with this machine's resolver. Blocks.
enum HostAddresses {
    /// The addresses of the name, without brackets; empty if it does not resolve.
    static func find(_ name: String) -> [String] {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var first: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(name, nil, &hints, &first) == 0 else { return [] }
        defer { freeaddrinfo(first) }
        var found: [String] = []
        var next = first
        while let entry = next?.pointee {
            var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
            let result = getnameinfo(
                entry.ai_addr, entry.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
            // A link-local address ends with its interface name, which may contain arbitrary bytes.
            let bytes = text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
            if result == 0 { found.append(String(decoding: bytes, as: UTF8.self)) }
            next = entry.ai_next
        }
        return found
    }
}
