import Glibc

/// Host name lookups through the system's resolver.
public enum NameLookup {
    public struct Problem: Error, Hashable, Sendable, CustomStringConvertible {
        /// The resolver's error message.
        public var description: String
    }

    /// The first address of a name, preferring IPv4; a numeric address resolves to itself. Blocks until the resolver
    /// returns.
    public static func address(of name: String) throws(Problem) -> String {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let result = getaddrinfo(name, nil, &hints, &list)
        guard result == 0 else { throw Problem(description: String(cString: gai_strerror(result))) }
        defer { freeaddrinfo(list) }
        var found: [(family: Int32, text: String)] = []
        var next = list
        while let entry = next?.pointee {
            next = entry.ai_next
            var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
            guard
                getnameinfo(entry.ai_addr, entry.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) == 0
            else { continue }
            found.append(
                (entry.ai_family, text.withUnsafeBufferPointer { $0.baseAddress.map { String(cString: $0) } ?? "" }))
        }
        guard let first = found.first(where: { $0.family == AF_INET }) ?? found.first else {
            throw Problem(description: "it has no address")
        }
        return first.text
    }
}
