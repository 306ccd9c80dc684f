public import ClusterModel
public import ClusterState
public import Primitives
public import SourceSchema

/// Fresh secrets for a source, which it takes only if it needs them.
public struct SourceSecrets: Sendable {
    var privateKey: String
    var publicKey: String
    var webhook: String
    /// The header for the settings' token; nil if they have none.
    var authorization: String?

    public init(privateKey: String, publicKey: String, webhook: String, authorization: String?) {
        self.privateKey = privateKey
        self.publicKey = publicKey
        self.webhook = webhook
        self.authorization = authorization
    }
}

extension StackSource {
    /// Makes the stack follow a repository, or changes how it does.
    ///
    /// - Throws: ``Failure`` naming the option that is wrong.
    public mutating func follow(
        _ settings: SourceSettings, _ secrets: SourceSecrets, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) {
        guard previewOf.isEmpty else { throw Failure(.failedPrecondition, "the stack is a preview of \(previewOf)") }
        if let push = attempt, push.leaseEnd.map({ $0 > now }) == true {
            throw Failure(.failedPrecondition, "\(push.runner) is pushing to the stack: try again when that has ended")
        }
        var next = try FollowedRepository(settings)
        let transport = try GitRemote.transport(of: next.url)
        try settings.check(for: transport)
        let rotates = settings.Rotate == true
        let same = repository?.url == next.url ? repository : nil
        next.webhookSecret = rotates ? secrets.webhook : repository?.webhookSecret ?? secrets.webhook
        next.authorization = settings.Token == "" ? "" : secrets.authorization ?? same?.authorization ?? ""
        next.authorities = settings.Authorities ?? same?.authorities ?? ""
        if transport == .ssh {
            // Stacks of one repository share a key, and so their polls.
            let known = same ?? tables.stacks.sorted.compactMap(\.source?.repository).first { $0.url == next.url }
            let kept = rotates ? nil : known
            next.privateKey = kept?.privateKey ?? secrets.privateKey
            next.publicKey = kept?.publicKey ?? secrets.publicKey
            next.knownHosts = settings.KnownHosts ?? known?.knownHosts ?? ""
        }
        if !next.previewPatterns.isEmpty {
            next.previewVariables = settings.PreviewVariables ?? repository?.previewVariables ?? [:]
            next.previewSecrets = settings.PreviewSecrets ?? repository?.previewSecrets ?? []
        }
        next.edition = settings.Edition ?? repository?.edition ?? ""
        let newHost = try SourceSettings.host(settings.Host, option: "--host-name")
        let differs =
            repository?.files != next.files || repository?.variables != next.variables || host != newHost
            || repository?.edition != next.edition
        if repository == nil { attempt = nil }
        requestPoll(deploys: differs, now: now)
        (repository, branch, host, pollFault) = (next, settings.Branch, newHost, nil)
    }

    /// Refuses new credentials whose request would also reset what is deployed. A script that states all settings
    /// repeats the stored token each time.
    public func checkNothingIsReset(by settings: SourceSettings, storedToken: String?) throws(Failure) {
        let isNewToken = settings.Token.map { $0 != storedToken ?? "" } ?? false
        guard let repository, repository.url == settings.URL, settings.Rotate == true || isNewToken
        else { return }
        let resets: [(option: String, isReset: Bool)] = [
            ("--branch", branch != settings.Branch && settings.Branch == SourceSettings.usualBranch),
            ("--compose-file", !repository.files.isEmpty && settings.Files?.isEmpty != false),
            ("--env", !repository.variables.isEmpty && settings.Variables?.isEmpty != false),
            ("--host-name", !host.isEmpty && settings.Host == nil),
            ("--previews", !repository.previewPatterns.isEmpty && settings.Previews?.isEmpty != false),
        ]
        let options = resets.filter(\.isReset).map(\.option).joined(separator: ", ")
        guard !options.isEmpty else { return }
        throw Failure(
            .failedPrecondition,
            "nothing was changed, because the new credentials would also reset \(options): repeat these options, "
                + "reset them in a request of their own, or add complete=1 to the query")
    }
}

extension FollowedRepository {
    /// Takes the settings that are no credentials.
    fileprivate init(_ settings: SourceSettings) throws(Failure) {
        self.init()
        (url, files, variables) = (settings.URL, settings.Files ?? [], settings.Variables ?? [:])
        (noticeURL, previewPatterns) = (settings.Notify ?? "", settings.Previews ?? [])
        previewDomain = try SourceSettings.host(settings.PreviewDomain, option: "--preview-domain")
        previewLimit = settings.PreviewLimit ?? FollowLimits.usualPreviews
        guard let text = settings.Interval else { return }
        guard let time = Duration(goNotation: text), FollowLimits.intervals.contains(time) else {
            throw Failure(.invalidArgument, "--interval: \(text.debugDescription) is not a duration from 1s to 24h")
        }
        interval = time
    }
}

extension SourceSettings {
    public init(_ repository: FollowedRepository, of source: StackSource) {
        func given(_ text: String) -> String? { text.isEmpty ? nil : text }
        self.init(URL: repository.url, Branch: source.branch)
        (Files, Variables, Host) = (repository.files, repository.variables, given(source.host))
        Edition = given(repository.edition)
        Interval = repository.interval.map { time in
            time.components.attoseconds == 0
                ? "\(time.components.seconds)s" : "\(Int((time / .milliseconds(1)).rounded()))ms"
        }
        (KnownHosts, Authorities) = (given(repository.knownHosts), given(repository.authorities))
        (Notify, Previews) = (given(repository.noticeURL), repository.previewPatterns)
        guard !repository.previewPatterns.isEmpty else { return }
        (PreviewDomain, PreviewLimit) = (given(repository.previewDomain), repository.previewLimit)
        PreviewVariables = repository.previewVariables.isEmpty ? nil : repository.previewVariables
        PreviewSecrets = repository.previewSecrets.isEmpty ? nil : repository.previewSecrets
    }

    fileprivate static func host(_ text: String?, option: String) throws(Failure) -> String {
        guard let text, !text.isEmpty else { return "" }
        let host = try HostName(text)
        if host.isWildcard { throw Failure(.invalidArgument, "\(option): leave out the *. of \(host)") }
        return host.description
    }

    fileprivate func check(for transport: GitRemote.Transport) throws(Failure) {
        func require(_ holds: Bool, _ message: @autoclosure () -> String) throws(Failure) {
            if !holds { throw Failure(.invalidArgument, message()) }
        }
        try require(GitName.isBranch(Branch), "--branch: \(Branch.debugDescription) is not the name of a branch")
        try require(Edition.map { $0.isEmpty || UInt16($0) != nil } ?? true, "--edition: it is a year, such as 2027")
        for file in Files ?? [] {
            try require(
                !file.isEmpty && !file.hasPrefix("/") && !file.split(separator: "/").contains(".."),
                "--compose-file: \(file.debugDescription) is not a path within the repository")
        }
        for pattern in Previews ?? [] {
            try require(
                GitName.isBranch(String(pattern.map { $0 == "*" ? "x" : $0 })),
                "--previews: \(pattern.debugDescription) is not a pattern of branches, such as 'feature/*'")
        }
        try require(
            Previews?.isEmpty == false || PreviewDomain == nil && PreviewLimit == nil,
            "--preview-domain and --preview-limit need --previews")
        try require(
            Previews?.isEmpty == false || PreviewVariables?.isEmpty != false && PreviewSecrets?.isEmpty != false,
            "--preview-env and --preview-secret need --previews")
        for name in PreviewSecrets ?? [] {
            try require(
                !name.isEmpty && !name.contains("*"),
                "--preview-secret: \(name.debugDescription) is not the name of one secret")
        }
        try require(
            PreviewLimit.map(FollowLimits.previews.contains) ?? true,
            "--preview-limit: it is from \(FollowLimits.previews.lowerBound) to \(FollowLimits.previews.upperBound)")
        if let url = Notify, !url.isEmpty {
            let scheme = ["http://", "https://"].first { url.hasPrefix($0) && url != $0 }
            try require(
                scheme != nil && url.utf8.allSatisfy { (0x21...0x7e).contains($0) },
                "--notify: \(url.debugDescription) is not an http:// or https:// URL")
        }
        let isWeb = transport == .http || transport == .https
        try require(isWeb || Token == nil, "--token-stdin is for http:// and https:// URLs; SSH uses the deploy key")
        try require(Username == nil || Token != nil, "--username needs --token-stdin")
        try require(transport == .https || Authorities == nil, "--ca-file is for https:// URLs")
        try require(transport == .ssh || KnownHosts == nil, "--known-hosts is for SSH")
    }
}
