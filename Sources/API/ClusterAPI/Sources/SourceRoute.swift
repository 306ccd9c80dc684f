import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
import Following
import FoundationEssentials
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives
import Recovering
import SSHKeys
import SourceSchema

/// Routes for the git sources of stacks. An extension of Docker's API.
package enum SourceRoute: SubjectRoute {
    case list, inspect(String), follow(String), unfollow(String)
    case pause(String), resume(String), sync(String), push(String), approve(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        if method == .get, path == ["sources"] {
            self = .list
            return
        }
        guard path.count > 2, path[0] == "stacks", path[2] == "source" else { return nil }
        switch (method, Array(path.dropFirst(3))) {
        case (.get, []): self = .inspect(path[1])
        case (.put, []): self = .follow(path[1])
        case (.delete, []): self = .unfollow(path[1])
        case (.post, ["pause"]): self = .pause(path[1])
        case (.post, ["resume"]): self = .resume(path[1])
        case (.post, ["sync"]): self = .sync(path[1])
        case (.post, ["push"]): self = .push(path[1])
        case (.post, ["approve"]): self = .approve(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        let knowsHeld = exchange.query.flag("held")
        switch self {
        case .follow, .resume, .sync, .approve: try await api.cluster.appliedTables()?.refuseInDrill("follows no git")
        case .list, .inspect, .unfollow, .pause, .push: break
        }
        switch self {
        case .list: return try await api.sourceList(knowsHeld: knowsHeld)
        case .inspect(let name): return try await api.sourceInspect(name, knowsHeld: knowsHeld)
        case .follow(let name):
            let settings = try await exchange.body(SourceSettings.self).value
            try await api.follow(name, settings, isComplete: exchange.query.flag("complete"))
            return try await api.sourceInspect(name, knowsHeld: knowsHeld)
        case .push(let name):
            return try Reply.json(try await api.notePush(name, try await exchange.body(PushUpdate.self).value))
        case .unfollow(let name): try await api.unfollow(name)
        case .pause(let name):
            try await api.changeFollowed(name) { source, now in
                let user = api.caller.author.name
                source.pause = source.pause ?? SourceFault(.pausedByUser, "paused by \(user)", since: now)
            }
        case .approve(let name):
            try await api.changeFollowed(name, ifPushed: "push the commit again, with `git push -o approve`") {
                try $0.approve(exchange.query["commit"] ?? "", by: api.caller.author.name, now: $1)
            }
        case .resume(let name): try await api.changeFollowed(name) { $0.resume(now: $1) }
        case .sync(let name):
            try await api.changeFollowed(name) { source, now in
                if let pause = source.pause {
                    throw Failure(
                        .failedPrecondition,
                        "stack \(name) is paused (\(pause.message)): run \(Remedy.resumeSource(name))")
                }
                source.requestSync(deploys: exchange.query.flag("deploy"), now: now)
            }
        }
        return Reply.empty(.noContent)
    }
}

extension ClusterAPI {
    // MARK: Reading

    fileprivate func sourceList(knowsHeld: Bool) async throws -> Response {
        let tables = try await managerTables()
        let records = tables.stacks.sorted.filter { $0.source != nil && caller.rights.mayView($0.name) }
        let services = Dictionary(grouping: records.isEmpty ? [] : tables.services.sorted.map(\.spec), by: \.stack)
        return try Reply.json(
            records.sorted { $0.name < $1.name }.compactMap {
                view(of: $0, services[$0.name] ?? [], tables, knowsHeld: knowsHeld)
            })
    }

    fileprivate func sourceInspect(_ name: String, knowsHeld: Bool) async throws -> Response {
        let tables = try await managerTables()
        guard let record = tables.stack(named: name),
            let source = record.source?.settled(in: tables, now: cluster.now()),
            var view = view(of: record, tables.services(ofStack: name).map(\.spec), tables, knowsHeld: knowsHeld)
        else { throw ClusterAPI.noSource(name) }
        view.History = source.history.map { run in
            var shown = SourceView.Deployment(run)
            if !caller.rights.mayDeploy(name) { shown.Warnings = nil }
            return shown
        }
        if caller.isAdministrator, let repository = source.repository {
            view.Settings = SourceSettings(repository, of: source)
            view.TokenUser = repository.account?.user ?? ""
            view.Webhook = Webhooks.path(stack: name, secret: repository.webhookSecret)
        }
        return try Reply.json(view)
    }

    func view(of record: StackRecord, _ services: [ServiceSpec], _ tables: ClusterTables, knowsHeld: Bool)
        -> SourceView?
    {
        guard let source = record.source?.settled(in: tables, now: cluster.now()) else { return nil }
        var drift: [String] = []
        var restored: SourceDeployment?
        if let number = source.deployed?.revision {
            let entries = RevisionHistory(of: .stack(record.name), in: tables).entries
            // The revision is gone after ten changes by hand, or with the stack's last service.
            let deployed = entries.first { $0.number == number }?.services ?? []
            let same = deployed.filter { spec in services.contains { $0.isSameRevision(as: spec) } }
            drift = Set((deployed + services).filter { !$0.isHook }.map(\.name)).subtracting(same.map(\.name)).sorted()
            // The end of an update of images moves the deployed revision.
            let updating = tables.cluster?.imageUpdates.runs.flatMap(\.updating) ?? []
            drift.removeAll(where: updating.contains)
            if services.isEmpty, number > 0 { drift = ["all services"] }
            if !drift.isEmpty { restored = source.restoredRun(among: entries) }
        }
        let production = source.previewOf.isEmpty ? nil : tables.stack(named: source.previewOf)?.source
        let isOutline = !caller.rights.mayDeploy(record.name)
        var view = SourceView(
            stack: record.name, source, production: production, drift: drift, isOutline: isOutline, now: cluster.now())
        view.Restored = restored.map(SourceView.Deployment.init)
        view.Restored?.Warnings = nil
        if record.stoppedAt != nil, view.Kind != .pushed, ![.ending, .deploying, .paused].contains(view.State) {
            (view.State, view.Cause, view.Why) = (.paused, nil, "commits wait until the stopped stack is started")
        }
        if view.State == .held, !knowsHeld { view.State = .failed }
        if isOutline {
            view.Deployed?.Warnings = nil
            view.Attempt?.Warnings = nil
        }
        return view
    }

    private static func noSource(_ name: String) -> Failure {
        Failure(.notFound, "stack \(name) is not deployed from git: \(Remedy.listSources) lists those that are")
    }

    // MARK: Writing

    private func changeSource(_ name: String, _ change: (inout StackSource?, ClusterTables) throws -> Void) async throws
    {
        try await changeRecord(ofStack: name) { record, tables in try change(&record.source, tables) }
    }

    /// Changes a stack's record, which exists only while it holds something. The route's access is the whole check, so
    /// the write needs no admission.
    ///
    /// - Parameter others: further changes for the same transaction.
    func changeRecord(
        ofStack name: String, others: (ClusterTables) -> [Change] = { _ in [] },
        _ change: (inout StackRecord, ClusterTables) throws -> Void
    ) async throws {
        try await keepingRecord(of: caller).write(picksName: true) { tables in
            let stored = tables.stack(named: name)
            var record = stored ?? StackRecord(id: StackID(value: cluster.freshID()), name: name)
            let former = record
            try change(&record, tables)
            if record == former { return others(tables) }
            guard stored != nil else {
                try ClusterAPI.checkName(ofStack: name)
                return [.create(.stack(record))] + others(tables)
            }
            var empty = StackRecord(id: record.id, name: name)
            empty.meta = record.meta
            return [
                record == empty
                    ? .delete(.stack(record.id), version: record.meta.version) : .update(.stack(record), bySpec: false)
            ] + others(tables)
        }
    }

    /// The name becomes a pattern of rights, and the first part of the names of services.
    private static func checkName(ofStack name: String) throws(Failure) {
        try ObjectName.check(name, kind: "stack")
        if name.contains(".") { throw Failure(.invalidArgument, "the name of a stack has no dot: \(name)") }
    }

    /// Changes the source of a stack that follows a branch, or of a preview.
    func changeFollowed(
        _ name: String, ifPushed advice: String = "it is deployed by `git push`",
        _ change: (inout StackSource, Timestamp) throws -> Void
    ) async throws {
        try await changeSource(name) { stored, _ in
            guard var source = stored else { throw ClusterAPI.noSource(name) }
            guard source.isFollowed else {
                throw Failure(.failedPrecondition, "stack \(name) follows no repository: \(advice)")
            }
            try change(&source, cluster.now())
            stored = source
        }
    }

    /// - Parameter isComplete: whether the client declares that it has left out settings only to remove them.
    fileprivate func follow(_ name: String, _ settings: SourceSettings, isComplete: Bool) async throws {
        try ClusterAPI.checkName(ofStack: name)
        guard try DockerJSON.encode(settings).count <= FollowLimits.settingsBytes else {
            throw Failure(.invalidArgument, "the settings are larger than \(FollowLimits.settingsBytes) bytes")
        }
        let key = SSHKeyPair(comment: "swarm-\(name)")
        let webhook = String(cluster.freshID() | 1 << 127, radix: 16)
        var outdatedPreviews: [String] = []
        var removedOfPreviews: [String] = []
        try await changeSource(name) { stored, tables in
            var (source, settings) = (stored ?? StackSource(), settings)
            if !isComplete {
                try source.checkNothingIsReset(by: settings, storedToken: source.repository?.account?.token)
            }
            if settings.Token == nil, settings.Username != nil, source.repository?.url == settings.URL {
                settings.Token = source.repository?.account?.token
            }
            let account = settings.Token.map { "\(settings.Username ?? SourceSettings.usualUsername):\($0)" }
            let secrets = SourceSecrets(
                privateKey: key.privateText, publicKey: key.publicLine, webhook: webhook,
                authorization: account.map { FollowedRepository.scheme + DockerJSON.base64(Array($0.utf8)) })
            try source.follow(settings, secrets, in: tables, now: cluster.now())
            let (old, new) = (stored?.repository, source.repository)
            if isComplete {
                source.noteRemoval(
                    ofVariables: (old?.variables ?? [:]).keys.filter { new?.variables[$0] == nil }.sorted())
            }
            removedOfPreviews = (old?.previewVariables ?? [:]).keys.filter { new?.previewVariables[$0] == nil }.sorted()
            let isSame =
                old?.previewVariables == new?.previewVariables && old?.previewSecrets == new?.previewSecrets
                && old?.edition == new?.edition
            outdatedPreviews = isSame ? [] : tables.stacks.sorted.filter { $0.source?.previewOf == name }.map(\.name)
            stored = source
        }
        for preview in outdatedPreviews {
            try await changeSource(preview) { source, _ in
                source?.noteRemoval(ofVariables: removedOfPreviews)
                source?.requestPoll(deploys: true, now: cluster.now())
            }
        }
    }

    fileprivate func unfollow(_ name: String) async throws {
        try await changeSource(name) { stored, _ in
            guard let source = stored else { throw ClusterAPI.noSource(name) }
            guard source.previewOf.isEmpty else {
                throw Failure(
                    .failedPrecondition,
                    "stack \(name) is a preview of \(source.previewOf): it ends with its branch \(source.branch)")
            }
            stored = nil
        }
        try await cancelUnattendedDeployments(ofStack: name)
    }

    /// - Parameter former: the deployed push, if this one takes the lease to repeat it.
    func notePush(_ name: String, _ push: PushUpdate, repeating former: SourceDeployment? = nil) async throws
        -> PushAnswer
    {
        let before = try await managerTables()
        func settled(_ stored: StackSource?, _ tables: ClusterTables) -> StackSource {
            let source = stored ?? StackSource()
            return source.attempt?.runID == push.ID ? source : source.settled(in: tables, now: cluster.now())
        }
        let known = settled(before.stack(named: name)?.source, before)
        try known.check(push, in: before, now: cluster.now())
        // A revision in the middle of a deployment would be one to which nobody wants to return.
        let isRenewal = known.attempt?.runID == push.ID && push.Report == nil
        let isSkipped = isRenewal || push.Report?.Outcome == .interrupted
        let revision = isSkipped ? nil : try await rememberRevision(ofStack: name)
        var answer = PushAnswer()
        try await changeSource(name) { stored, tables in
            var source = settled(stored, tables)
            if let former, !source.awaitsRepeat || source.deployed?.runID != former.runID {
                throw Failure(.alreadyExists, "another push has begun")
            }
            // A failure of this push undoes an interrupted one too, but not what a user has made of the stack since.
            if source.attempt?.runID != push.ID, source.returnRevision != nil, wasChangedByHand(name, tables) {
                source.returnRevision = nil
            }
            try source.apply(
                push, by: former?.runner ?? caller.author.name, revision: revision, in: tables, now: cluster.now())
            answer = PushAnswer(DeployedCommit: source.deployed?.commit, ReturnTo: source.returnRevision)
            answer.Baseline = source.baseline
            stored = source
        }
        return answer
    }

    /// Whether the stack has been removed, or its last change is a user's and comes from no commit.
    private func wasChangedByHand(_ name: String, _ tables: ClusterTables) -> Bool {
        guard let last = RevisionHistory(ofStack: name, in: tables, now: cluster.now()).entries.last else {
            return true
        }
        return last.author.map { $0.commit.isEmpty && $0 != .automaticRollback } ?? false
    }

    /// Pauses following after a rollback by hand. Otherwise the next commit would bring back what the user has undone.
    func pauseFollowing(_ name: String, afterRollbackTo revision: UInt64) async throws {
        guard caller.author.commit.isEmpty else { return }
        try await changeSource(name) { source, _ in
            guard source?.isFollowed == true else { return }
            source?.noteRollback(to: revision, by: caller.author.name, now: cluster.now())
        }
    }
}

extension FollowedRepository {
    fileprivate static let scheme = "Basic "

    /// The parts of the `Authorization` header; nil without a token.
    fileprivate var account: (user: String, token: String)? {
        guard let bytes = Data(base64Encoded: String(authorization.dropFirst(Self.scheme.count))) else { return nil }
        let text = String(decoding: bytes, as: UTF8.self)
        return text.firstIndex(of: ":").map { (String(text[..<$0]), String(text[$0...].dropFirst())) }
    }
}
