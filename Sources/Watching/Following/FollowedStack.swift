import Access
import ClusterModel
import ClusterState
import Primitives
import SourceSchema

/// A stack that follows a branch, or a preview, during one pass of the ``Follower``.
struct FollowedStack {
    private let stored: StackRecord
    var source: StackSource
    /// The stack's own repository, or production's; nil for a preview whose production follows none any more.
    let repository: FollowedRepository?

    var name: String { stored.name }
    var isPreview: Bool { !source.previewOf.isEmpty }
    var remote: GitRemote? { repository.map(GitRemote.init) }
    var storedNotice: SourceFault? { stored.source?.pendingNotice }

    var record: StackRecord {
        var record = stored
        record.source = source
        return record
    }

    /// Previews come last, so that production gets a free run first.
    static func all(in tables: ClusterTables) -> [FollowedStack] {
        let stacks = tables.stacks.sorted.compactMap { record -> FollowedStack? in
            guard let source = record.source, source.isFollowed else { return nil }
            let repository = source.repository ?? tables.stack(named: source.previewOf)?.source?.repository
            return FollowedStack(stored: record, source: source, repository: repository)
        }
        return stacks.filter { !$0.isPreview } + stacks.filter(\.isPreview)
    }

    // MARK: Deployments

    /// The run that is due for the branch's head, if any.
    mutating func nextRun(of head: String, request: UInt64, now: Timestamp, _ pass: inout Follower.Pass)
        -> SourceDeployment?
    {
        var next = SourceDeployment()
        if let attempt = source.attempt, attempt.commit == head, attempt.request >= request {
            guard let time = attempt.retryAt else { return nil }
            guard time <= now else {
                pass.wake(at: time)
                return nil
            }
            next = attempt
            (next.fault, next.retryAt) = (nil, nil)
        } else if let deployed = source.deployed, deployed.commit == head, source.returnRevision == nil,
            deployed.request >= request
        {
            // The branch may have been reset to the deployed commit after a later one had failed.
            source.attempt = nil
            return nil
        }
        if let attempt = source.attempt, attempt.commit == head { next.approvedBy = attempt.approvedBy }
        (next.commit, next.request, next.time) = (head, max(request, next.request), now)
        next.runs += 1
        return next
    }

    /// Ends a request for a poll once the source tells what became of the commit that the poll found.
    mutating func endPollRequest(after answer: Polls.Answer) {
        guard answer.pollRequests == source.pollRequests else { return }
        let head = answer.heads?[source.branch]
        if head == nil || source.pause != nil || (source.attempt ?? source.deployed)?.commit == head {
            source.awaitsPoll = false
        }
    }

    func givesWay(to head: String, in tables: ClusterTables, now: Timestamp) -> Bool {
        source.pause == nil && lastRecord(in: tables)?.givesWay(to: head, in: tables, now: now) == true
    }

    /// Whether the leader has seen an interrupted deployment succeed, so that a later failure must not undo it.
    func hasCompletedByItself(in tables: ClusterTables) -> Bool { lastRecord(in: tables)?.phase == .succeeded }

    private func lastRecord(in tables: ClusterTables) -> StoredDeployment? {
        tables.deployments(ofStack: name).last(where: \.isOfCommit)
    }

    func job(commit: String, in tables: ClusterTables) -> CommitJob {
        var job = CommitJob(Stack: name, URL: repository?.url ?? "", Branch: source.branch, Commit: commit)
        job.Files = repository?.files.isEmpty == false ? repository?.files : nil
        job.Edition = repository?.edition.isEmpty == false ? repository?.edition : nil
        job.Variables = isPreview ? repository?.previewVariables : repository?.variables
        job.Host = source.host.isEmpty ? nil : source.host
        job.Preview = isPreview ? CommitJob.PreviewPlace(Of: source.previewOf, Host: source.host) : nil
        job.Preview?.Secrets = repository?.previewSecrets
        (job.ID, job.ReturnTo) = (source.attempt?.runID, source.returnRevision)
        job.Baseline = source.baseline
        if isPreview, let stack = tables.stack(named: source.previewOf)?.source {
            // These entries of the client say which files and keys it reads. A preview does as its stack does.
            let isChoice: (String) -> Bool = { $0.hasPrefix("read ") }
            let own: [String] = (source.baseline.UnsetVariables ?? []).filter { !isChoice($0) }
            let entries: [String] = (stack.baseline.UnsetVariables ?? []).filter(isChoice) + own
            if !entries.isEmpty { job.Baseline?.UnsetVariables = entries }
        }
        job.TakesNewestImages = source.takesNewestImages ? true : nil
        return job
    }

    mutating func finish(_ outcome: RunOutcome, wasWhole: Bool, now: Timestamp) {
        source.finish(outcome, wasWhole: wasWhole, retries: true, now: now)
        if source.attempt?.retryAt == nil { notify(of: source.attempt?.fault) }
    }

    mutating func notify(of fault: SourceFault?) {
        if let fault, repository?.noticeURL.isEmpty == false { source.pendingNotice = fault }
    }

    // MARK: Previews

    private func isPreviewed(_ branch: String) -> Bool {
        repository?.previewPatterns.contains { Rights.pattern($0, matches: branch) } ?? false
    }

    /// Ends a preview whose branch is gone or no longer matches, and moves it to a changed domain.
    ///
    /// - Parameter heads: nil if the branches are not known.
    mutating func followParent(_ heads: [String: String]?) {
        guard isPreviewed(source.branch), heads.map({ $0[source.branch] != nil }) ?? true else {
            source.isEnding = true
            return
        }
        guard let domain = repository?.previewDomain, !domain.isEmpty else { return }
        let host = "\(source.host.prefix { $0 != "." }).\(domain)"
        if host != source.host { (source.host, source.deployRequests) = (host, source.deployRequests &+ 1) }
    }

    /// Chooses the previews to create, and notes the branches that get none.
    ///
    /// - Parameter claimed: the names that this pass has given away.
    mutating func newPreviews(
        _ heads: [String: String]?, besides present: [FollowedStack], _ tables: ClusterTables,
        _ claimed: inout Set<String>
    ) -> [(name: String, source: StackSource)] {
        guard let heads, let repository else { return [] }
        let known = Set(present.map(\.source.branch) + [source.branch])
        let wanted =
            repository.previewPatterns.isEmpty ? [] : heads.keys.filter { !known.contains($0) && isPreviewed($0) }
        var made: [(name: String, source: StackSource)] = []
        var skipped: [String] = []
        for branch in wanted.sorted() where skipped.count < FollowLimits.skippedPreviews {
            guard present.count + made.count < repository.previewLimit else {
                skipped.append("\(branch): the limit of \(repository.previewLimit) previews is reached")
                continue
            }
            guard let domain = previewDomain(tables) else {
                skipped.append("\(branch): it needs --preview-domain, or a first deployment of \(name)")
                continue
            }
            // A branch named `login` must not get a host that another stack serves or is about to.
            let slugs = PreviewName.slugs(of: branch)
            let free = slugs.first { slug in
                if slug != slugs.last, FollowedStack.isSpokenFor("\(slug).\(domain)", in: tables) { return false }
                let other = PreviewName.stack(name, slug)
                return !claimed.contains(other) && tables.stack(named: other) == nil
                    && tables.services(ofStack: other).isEmpty
            }
            guard let slug = free else {
                skipped.append("\(branch): other stacks have its names")
                continue
            }
            var preview = StackSource()
            (preview.previewOf, preview.branch, preview.host) = (name, branch, "\(slug).\(domain)")
            claimed.insert(PreviewName.stack(name, slug))
            made.append((PreviewName.stack(name, slug), preview))
        }
        source.skippedPreviews = skipped
        return made
    }

    /// Whether a route covers the host, or a policy names exactly it.
    private static func isSpokenFor(_ host: String, in tables: ClusterTables) -> Bool {
        let names = [host, "*" + host.drop { $0 != "." }]
        return tables.routedServices.contains { $0.spec.httpClaims.contains { names.contains($0.host.description) } }
            || tables.stacks.sorted.contains { $0.policy?.values(.host).contains(host) == true }
    }

    /// The given domain, or else production's shortest host name; nil while that is not known.
    private func previewDomain(_ tables: ClusterTables) -> String? {
        if let given = repository?.previewDomain, !given.isEmpty { return given }
        if source.deployed == nil { return nil }
        let hosts = tables.services(ofStack: name).flatMap(\.spec.httpRoutes).flatMap(\.hosts)
            .filter { !$0.isWildcard && IPv4Address($0.description) == nil }.map(\.description)
        return hosts.min { ($0.count, $0) < ($1.count, $1) } ?? "\(PreviewName.slugs(of: name)[0]).localhost"
    }
}

/// The names of previews.
enum PreviewName {
    static func stack(_ production: String, _ slug: String) -> String { "\(production)--\(slug)" }

    /// The DNS labels that a branch may get, best first. The last one ends with a digest of the whole name.
    static func slugs(of branch: String) -> [String] {
        let words = branch.lowercased().utf8.split { !(97...122).contains($0) && !(48...57).contains($0) }
        let plain = words.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "-")
        // FNV-1a. The leading 1 keeps the zeros.
        let digest = branch.utf8.reduce(2_166_136_261 as UInt32) { ($0 ^ UInt32($1)) &* 16_777_619 }
        let suffix = String(digest >> 8 | 1 << 24, radix: 16).dropFirst()
        let start = plain.prefix(FollowLimits.slugCharacters - suffix.count - 1).split(separator: "-")
        let unique = (start + [suffix]).joined(separator: "-")
        return (1...FollowLimits.slugCharacters).contains(plain.count) ? [plain, unique] : [unique]
    }
}
