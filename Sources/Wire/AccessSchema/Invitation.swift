public import Primitives

/// `SWMINV-1-DIGEST-SECRET-ADDRESSES`: all that a user needs to enrol a key.
public struct Invitation: Hashable, Sendable, CustomStringConvertible {
    public static let secretBytes = 16
    private static let digestBytes = 32

    /// SHA-256 of the PEM of the users' authority. The secret is sent only to a server that this authority certifies.
    public var authorityDigest: [UInt8]
    /// Hexadecimal.
    public var secret: String
    public var addresses: [UserAddress]

    public init(authorityDigest: [UInt8], secret: String, addresses: [UserAddress]) {
        self.authorityDigest = authorityDigest
        self.secret = secret
        self.addresses = addresses
    }

    public var description: String {
        "SWMINV-1-\(Hexadecimal.text(of: authorityDigest))-\(secret)-"
            + addresses.map(\.description).joined(separator: ",")
    }

    /// - Throws: ``Failure`` `invalidArgument`, which never repeats the secret.
    public init(parsing text: String) throws(Failure) {
        let parts = text.stripped.split(separator: "-", maxSplits: 4, omittingEmptySubsequences: false)
        let advice = "copy all of what \(Remedy.addUser) or \(Remedy.inviteUser) has printed"
        guard parts.count >= 2, parts[0] == "SWMINV" else {
            throw Failure(.invalidArgument, "this is not an invitation, which begins with SWMINV: \(advice)")
        }
        guard parts[1] == "1" else {
            throw Failure(.invalidArgument, "this swarmctl reads only invitations of version 1: upgrade it")
        }
        let damage = Failure(.invalidArgument, "the invitation is truncated or damaged: \(advice)")
        guard parts.count == 5, let digest = Hexadecimal.bytes(of: parts[2]), digest.count == Invitation.digestBytes,
            Hexadecimal.bytes(of: parts[3])?.count == Invitation.secretBytes
        else { throw damage }
        self.init(authorityDigest: digest, secret: String(parts[3]), addresses: [])
        for text in parts[4].split(separator: ",", omittingEmptySubsequences: false) {
            guard let address = try? UserAddress(String(text), defaultPort: nil) else { throw damage }
            addresses.append(address)
        }
    }
}

/// An address at which users reach a manager.
public struct UserAddress: Hashable, Sendable, CustomStringConvertible {
    public static let usualPort: UInt16 = 2374
    private static let nameBytes = 253

    /// An IP address without brackets, or a name in lower case.
    public let host: String
    public let port: UInt16

    /// Reads `HOST[:PORT]`. An IPv6 address needs brackets only if a port follows.
    ///
    /// - Parameter defaultPort: nil requires a port.
    public init(_ text: String, defaultPort: UInt16?) throws(Failure) {
        var (host, port) = (text.lowercased(), defaultPort)
        if IPv6Address(host) == nil, !host.hasSuffix("]"), let colon = host.lastIndex(of: ":") {
            port = UInt16(host[colon...].dropFirst())
            host = String(host[..<colon])
            if IPv6Address(host) != nil { port = nil }
        }
        if host.hasPrefix("["), host.hasSuffix("]"), let address = IPv6Address(String(host.dropFirst().dropLast())) {
            host = address.description
        }
        let isName =
            host.utf8.count <= UserAddress.nameBytes
            && host.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
                !label.isEmpty && label.first != "-"
                    && label.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
            }
        guard let port, port > 0, isName || IPv6Address(host) != nil else {
            throw Failure(.invalidArgument, "\"\(text)\" is not an address of the form HOST:PORT or [IPV6]:PORT")
        }
        self.host = host
        self.port = port
    }

    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
