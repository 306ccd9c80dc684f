public import ClusterModel
public import Primitives

/// A repository with all that git needs to read it. Stacks with equal remotes share their polls.
public struct GitRemote: Hashable, Sendable {
    public var url: String
    public var authorization: String
    public var privateKey: String
    public var knownHosts: String
    public var authorities: String

    public init(_ repository: FollowedRepository) {
        url = repository.url
        authorization = repository.authorization
        privateKey = repository.privateKey
        knownHosts = repository.knownHosts
        authorities = repository.authorities
    }

    public enum Transport: Sendable {
        case http, https, ssh, git
    }

    /// - Throws: ``Failure`` `invalidArgument` for a local path, a remote helper, or a URL with a password.
    public static func transport(of url: String) throws(Failure) -> Transport {
        let schemes: [(String, Transport)] = [
            ("https://", .https), ("http://", .http), ("ssh://", .ssh), ("git://", .git),
        ]
        let scheme = schemes.first { url.hasPrefix($0.0) }
        let rest = url.dropFirst(scheme?.0.count ?? 0)
        let server = rest.prefix { $0 != "/" }
        let user = server.lastIndex(of: "@").map { server[..<$0] }
        let host = server.dropFirst(user.map { $0.count + 1 } ?? 0)
        // The message leaves the URL out, because it has the password.
        if let user, user.contains(":") || scheme?.1 == .https || scheme?.1 == .http {
            throw Failure(
                .invalidArgument,
                "the repository's URL has credentials, which everybody who sees the stack would see: leave them out, "
                    + "and use --username and --token-stdin")
        }
        let isPlain = url.utf8.allSatisfy { (0x21...0x7e).contains($0) } && url.utf8.count <= 4 * FollowLimits.textBytes
        let isNamed = [server, host].allSatisfy { $0.first.map { $0.isLetter || $0.isNumber || $0 == "[" } ?? false }
        let isShort = host.contains(":") && !url.includes("::") && !url.includes("://")
        guard isPlain, isNamed, scheme != nil || isShort else {
            throw Failure(
                .invalidArgument,
                "\(url.debugDescription) is not the URL of a repository: write one like https://git.example/shop.git, "
                    + "ssh://git@git.example/shop.git or git@git.example:shop.git")
        }
        return scheme?.1 ?? .ssh
    }

    // MARK: Running git

    /// The name of the file with the server's keys. ssh adds to it if there are none yet.
    public static let knownHostsFile = "known_hosts"

    /// The files that ``variables(folder:)`` refer to, by name.
    public var files: [String: String] {
        ["key": privateKey, GitRemote.knownHostsFile: knownHosts, "authorities.pem": authorities]
    }

    /// The environment in which git reads this remote: without prompts, and without the machine's configuration.
    ///
    /// - Parameter folder: has ``files``. A shell reads it unquoted.
    public func variables(folder: String) -> [String] {
        let ssh = [
            "BatchMode=yes", "IdentitiesOnly=yes", "IdentityAgent=none", "IdentityFile=\(folder)/key",
            "UserKnownHostsFile=\(folder)/\(GitRemote.knownHostsFile)", "GlobalKnownHostsFile=/dev/null",
            "StrictHostKeyChecking=\(knownHosts.isEmpty ? "accept-new" : "yes")", "CheckHostIP=no", "UpdateHostKeys=no",
            "LogLevel=ERROR", "ServerAliveInterval=\(FollowLimits.pollTimeout.components.seconds)",
            "ConnectTimeout=\(FollowLimits.pollTimeout.components.seconds / 2)",
        ]
        var settings: [(String, String)] = []
        if !authorization.isEmpty {
            // After a redirect, git would send the header to the new server.
            settings += [("http.extraHeader", "Authorization: \(authorization)"), ("http.followRedirects", "false")]
        }
        if !authorities.isEmpty { settings.append(("http.sslCAInfo", "\(folder)/authorities.pem")) }
        let fixed = [
            "GIT_TERMINAL_PROMPT=0", "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=http:https:git:ssh",
            "GIT_SSH_VARIANT=ssh", "GIT_SSH_COMMAND=ssh -F /dev/null -o " + ssh.joined(separator: " -o "),
            "GIT_HTTP_LOW_SPEED_LIMIT=1", "GIT_HTTP_LOW_SPEED_TIME=\(FollowLimits.pollTimeout.components.seconds)",
            "GIT_CONFIG_COUNT=\(settings.count)",
        ]
        return fixed
            + settings.enumerated().flatMap { ["GIT_CONFIG_KEY_\($0)=\($1.0)", "GIT_CONFIG_VALUE_\($0)=\($1.1)"] }
    }
}

/// The outcome of asking a repository for its branches.
public enum PollOutcome: Hashable, Sendable {
    /// The commit of each branch.
    case heads([String: String])
    case fault(SourceCause, String)

    /// Reads the output of `git ls-remote --heads`. Skips lines that are not a commit and a valid branch.
    public init(listing: [UInt8]) {
        var heads: [String: String] = [:]
        for line in listing.split(separator: UInt8(ascii: "\n")) {
            let parts = line.split(separator: UInt8(ascii: "\t"), maxSplits: 1)
            let prefix = "refs/heads/".utf8
            guard parts.count == 2, parts[1].starts(with: prefix),
                let branch = String(validating: parts[1].dropFirst(prefix.count), as: UTF8.self)
            else { continue }
            let commit = String(decoding: parts[0], as: UTF8.self)
            if GitName.isCommit(commit), GitName.isBranch(branch) { heads[branch] = commit }
        }
        self = .heads(heads)
    }

    /// Reads the errors of a git that has failed. git has one exit code for all causes, so its text decides.
    public init(errors: String) {
        let lines = errors.split(whereSeparator: \.isNewline).filter { line in
            // GitLab frames its reason with empty lines and rules.
            let hasWords = line.dropFirst(line.hasPrefix("remote:") ? 7 : 0).contains { $0.isLetter }
            return hasWords && !line.hasPrefix("@") && !PollOutcome.boilerplate.contains { line.hasPrefix($0) }
        }
        let said = lines.suffix(2).map { $0.hasPrefix("fatal: ") ? $0.dropFirst(7) : $0 }.joined(separator: " ")
        let text = errors.clipped(to: 4 * FollowLimits.messageBytes).lowercased()
        let kind = PollOutcome.kinds.first { $0.signs.contains { text.includes($0) } }
        let summary = kind?.summary ?? "the server cannot be reached"
        self = .fault(kind?.cause ?? .serverUnreachable, "\(summary): \(said)".clipped(to: FollowLimits.messageBytes))
    }

    private static let boilerplate = [
        "fatal: Could not read from remote repository", "Please make sure you have", "and the repository exists",
    ]

    private static let kinds: [(cause: SourceCause, summary: String, signs: [String])] = [
        (
            .serverUntrusted, "the server's key is not the known one (see --known-hosts of \(Remedy.followSource))",
            ["host key verification failed"]
        ),
        (
            .serverUntrusted, "the server's certificate is not trusted (see --ca-file of \(Remedy.followSource))",
            ["certificate verification failed", "ssl certificate problem", "certificate subject name"]
        ),
        (
            .accessRefused, "the server refuses the deploy key (\(Remedy.showDeployKey) prints it)",
            ["permission denied (", "is not authorized to read"]
        ),
        (
            .accessRefused, "the server refuses access (see --token-stdin of \(Remedy.followSource))",
            ["could not read username", "authentication failed", "error: 401", "error: 403"]
        ),
        (
            .repositoryMissing, "the server has no such repository, or hides it",
            [
                "' not found", "repository not found", "does not appear to be a git repository", "not exported",
                "could not be found", "cannot find repository", "repository does not exist",
            ]
        ),
        (
            .repositoryMissing,
            "the server redirects, and a token follows no redirect: use the final URL, which may end in .git",
            ["error: 301", "error: 302", "error: 307", "error: 308"]
        ),
        (.serverSlow, "the server is too slow", ["too slow", "timed out during banner"]),
    ]
}

/// The rules of git's names.
public enum GitName {
    public static func isCommit(_ text: String) -> Bool {
        [40, 64].contains(text.utf8.count) && text.utf8.allSatisfy { "0123456789abcdef".utf8.contains($0) }
    }

    /// The rules of git-check-ref-format(1) for a branch, and a limit of its length.
    public static func isBranch(_ text: String) -> Bool {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        return text.utf8.count <= FollowLimits.textBytes && !text.hasPrefix("-") && !text.hasSuffix(".")
            && text.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7f && !"~^:?*[\\".utf8.contains($0) }
            && !text.includes("..") && !text.includes("@{")
            && parts.allSatisfy { !$0.isEmpty && !$0.hasPrefix(".") && !$0.hasSuffix(".lock") }
    }
}
