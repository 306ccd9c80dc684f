import DockerSchema
public import Primitives

/// A line of an OpenSSH `.pub` file: `TYPE BASE64 [COMMENT]`.
public struct SSHPublicKey: Hashable, Sendable {
    private static let types = [
        "ssh-ed25519", "ssh-rsa", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521",
        "sk-ssh-ed25519@openssh.com", "sk-ecdsa-sha2-nistp256@openssh.com",
    ]

    public let type: String
    /// The binary form (RFC 4253, section 6.6).
    public let bytes: [UInt8]
    public let comment: String

    /// - Throws: ``Failure`` `invalidArgument`, which never repeats the text: it may be a private key.
    public init(parsing line: String) throws(Failure) {
        guard line.firstRange(of: "PRIVATE KEY") == nil else {
            throw Failure(.invalidArgument, "this is a private key: use the file whose name ends in .pub")
        }
        let words = line.stripped.split(maxSplits: 2, whereSeparator: \.isWhitespace).map(String.init)
        guard words.count >= 2, SSHPublicKey.types.contains(words[0]) else {
            throw Failure(
                .invalidArgument,
                "this is not a public SSH key: the line must begin with one of "
                    + SSHPublicKey.types.joined(separator: ", "))
        }
        guard let bytes = DockerJSON.bytes(base64: words[1]), let fields = SSHPublicKey.fields(of: bytes),
            fields.count >= 2, fields[0].elementsEqual(words[0].utf8)
        else { throw Failure(.invalidArgument, "the SSH key is truncated or damaged") }
        type = words[0]
        self.bytes = bytes
        comment = words.count > 2 ? words[2] : ""
    }

    /// Splits into fields that each follow their length; nil if one is incomplete.
    private static func fields(of bytes: [UInt8]) -> [ArraySlice<UInt8>]? {
        var (rest, fields) = (bytes[...], [ArraySlice<UInt8>]())
        while !rest.isEmpty {
            let count = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
            guard rest.count >= 4 + count else { return nil }
            fields.append(rest.dropFirst(4).prefix(count))
            rest = rest.dropFirst(4 + count)
        }
        return fields
    }

    /// The type and the key, without the comment.
    public var text: String { "\(type) \(DockerJSON.base64(bytes))" }
}

/// The text of a key's SHA-256, as OpenSSH writes it.
public enum KeyFingerprint {
    private static let prefix = "SHA256:"

    public static func text(of digest: [UInt8]) -> String { prefix + DockerJSON.base64(digest).filter { $0 != "=" } }

    public static func digest(of text: String) -> [UInt8]? {
        guard text.hasPrefix(prefix), let digest = DockerJSON.bytes(base64: text.dropFirst(prefix.count) + "="),
            digest.count == 32, self.text(of: digest) == text
        else { return nil }
        return digest
    }
}
