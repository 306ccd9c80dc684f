import ClusterModel
public import Primitives

/// The users of a route's login, from lines of `USER:HASH` as `htpasswd -B` writes them.
public struct PasswordFile: Hashable, Sendable {
    public struct User: Hashable, Sendable {
        public var name: String
        /// As crypt(3) takes it.
        public var hash: String
    }

    public var users: [User] = []

    /// - Throws: ``Failure`` `invalidArgument`, naming the line but not its content.
    public init(_ bytes: [UInt8]) throws(Failure) {
        let lines = String(decoding: bytes, as: UTF8.self).split(omittingEmptySubsequences: false) { $0.isNewline }
        for (index, line) in lines.map(\.stripped).enumerated() where !line.isEmpty && !line.hasPrefix("#") {
            let name = line.prefix { $0 != ":" }
            let hash = line.dropFirst(name.count + 1)
            guard PasswordFile.isWord(name, with: "-._@+"), PasswordFile.isWord(hash, with: "$./"),
                PasswordFile.isSupported(hash), !users.contains(where: { $0.name == name })
            else {
                throw Failure(
                    .invalidArgument,
                    "line \(index + 1) is not a new user with a hash of bcrypt (cost at most \(ModelLimits.bcryptCost)) "
                        + "or SHA-2: write it with `htpasswd -nB USER`")
            }
            users.append(User(name: String(name), hash: String(hash)))
            guard users.count <= ModelLimits.usersPerLogin else {
                throw Failure(.invalidArgument, "it has more than \(ModelLimits.usersPerLogin) users")
            }
        }
        // The proxy also computes every hash at each reload. A step of bcrypt's cost doubles the work.
        let work = users.reduce(0) {
            $0 + (1 << ($1.hash.hasPrefix("$2") ? Int($1.hash.dropFirst(4).prefix(2)) ?? 5 : 5))
        }
        guard work <= ModelLimits.usersPerLogin << 5 else {
            throw Failure(
                .invalidArgument, "its hashes are too slow for so many users: write them with `htpasswd -nB -C 5 USER`")
        }
        if users.isEmpty { throw Failure(.invalidArgument, "it has no user: write one with `htpasswd -nB USER`") }
    }

    private static func isWord(_ text: Substring, with others: String) -> Bool {
        (1...128).contains(text.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0)) }
    }

    /// The proxy computes the hash for each new or wrong password on a thread that serves all hosts, so its cost is limited.
    private static func isSupported(_ hash: Substring) -> Bool {
        let parts = hash.split(separator: "$", omittingEmptySubsequences: false)
        guard parts.count == 4, parts[0].isEmpty else { return false }
        if ["5", "6"].contains(parts[1]) { return true }
        return ["2a", "2b", "2y"].contains(parts[1]) && parts[2].count == 2
            && (4...ModelLimits.bcryptCost).contains(Int(parts[2]) ?? 0)
    }
}
