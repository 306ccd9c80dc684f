/// A Git repository address: `https://example.com/team/web.git#v1.2:docker`, or `…/web.git?tag=v1.2&subdir=docker`.
public struct GitAddress: Hashable, Sendable {
    /// The URL passed to git.
    public var remote: String
    /// A branch, tag or commit; nil means the default branch.
    public var reference: String?
    /// A subdirectory; empty means the whole repository.
    public var folder = ""
    /// The expected commit hash, or a prefix of it.
    public var checksum: String?
    /// Nil if the address does not specify it.
    public var keepsGitFolder: Bool?
    public var hasSubmodules = true
    /// Whether files get the commit time instead of the checkout time.
    public var hasCommitTimes = false
    /// The first unknown option after the `?`; set only if there are known options too.
    public private(set) var unknownOption: String?
    private var isFetchedByCommit = false

    /// - Parameter allowsShort: accepts `github.com/team/web`, which could also be a local directory.
    /// - Returns: nil if the text is not a Git address.
    public init?(_ text: String, allowsShort: Bool = false) {
        let parts = text.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        let address = parts[0]
        let isWeb = address.hasPrefix("http://") || address.hasPrefix("https://")
        if isWeb {
            guard (address.split(separator: "?").first ?? "").hasSuffix(".git") else { return nil }
            remote = address
        } else if address.hasPrefix("git://") || address.hasPrefix("ssh://") {
            remote = address
        } else if address.hasPrefix("git@"), address.contains(":") {
            remote = address
        } else if allowsShort, address.hasPrefix("github.com/") {
            remote = "https://" + address
        } else {
            return nil
        }
        if parts.count > 1 {
            let fragment = parts[1].split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
                .map(String.init)
            reference = fragment[0].isEmpty ? nil : fragment[0]
            if fragment.count > 1 { folder = fragment[1] }
        }
        takeQuery()
    }

    /// Parses the options after a `?`. If none is known, the query stays in the URL for the server.
    private mutating func takeQuery() {
        let parts = remote.split(separator: "?", maxSplits: 1).map(String.init)
        guard parts.count == 2 else { return }
        var address = self
        address.remote = parts[0]
        var hasOptions = false
        for field in parts[1].split(separator: "&") {
            let pair = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let value = pair.count > 1 ? String(pair[1]).withoutPercentEscapes : ""
            if address.take(String(pair[0]), value) {
                hasOptions = true
            } else {
                address.unknownOption = address.unknownOption ?? String(field)
            }
        }
        guard hasOptions else { return }
        if address.isFetchedByCommit { address.reference = address.checksum ?? address.reference }
        self = address
    }

    private mutating func take(_ name: String, _ value: String) -> Bool {
        let isTrue = ["", "1", "true"].contains(value.lowercased())
        switch name {
        case "submodules": hasSubmodules = isTrue
        case "keep-git-dir": keepsGitFolder = isTrue
        case "fetch-by-commit": isFetchedByCommit = isTrue
        case "mtime":
            guard ["checkout", "commit"].contains(value) else { return false }
            hasCommitTimes = value == "commit"
        case _ where value.isEmpty: return false
        case "ref": reference = value
        case "tag": reference = value.hasPrefix("refs/") ? value : "refs/tags/" + value
        case "branch": reference = value.hasPrefix("refs/") ? value : "refs/heads/" + value
        case "subdir": folder = value
        case "checksum", "commit":
            checksum = value.lowercased()
            reference = reference ?? value
        default: return false
        }
        return true
    }

    /// The full commit hash, if the address specifies one.
    public var commit: String? {
        [checksum, reference].compactMap { $0?.lowercased() }.first { text in
            text.utf8.count == 40 && text.allSatisfy(\.isHexDigit)
        }
    }
}

extension String {
    /// Decodes escapes such as `%20`, and keeps invalid ones unchanged.
    public var withoutPercentEscapes: String {
        var bytes: [UInt8] = []
        var rest = Array(utf8)[...]
        while let byte = rest.popFirst() {
            let digits = String(decoding: rest.prefix(2), as: UTF8.self)
            if byte == UInt8(ascii: "%"), digits.count == 2, digits.allSatisfy(\.isHexDigit),
                let escaped = UInt8(digits, radix: 16)
            {
                bytes.append(escaped)
                rest = rest.dropFirst(2)
            } else {
                bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
