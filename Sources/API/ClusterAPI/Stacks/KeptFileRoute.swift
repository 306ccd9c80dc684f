import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives

/// Routes for the files that a stack keeps. They arrive with a deployment's plan.
package enum KeptFileRoute: SubjectRoute {
    /// It is a POST, which read-only proxies of the socket refuse.
    case read(String)
    case remove(String)
    case origins

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, Array(path.dropFirst(2))) {
        case (.post, ["files", "read"]): self = .read(path[1])
        case (.delete, ["files"]): self = .remove(path[1])
        case (.get, []) where path.dropFirst() == ["origins"]: self = .origins
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .origins:
            return try Reply.json(try api.origins(ofStack: exchange.query["stack"], in: try await api.managerTables()))
        case .read(let name):
            let number = try exchange.revisionNumber("revision")
            return try Reply.json(try api.files(ofStack: name, at: number, in: try await api.managerTables()))
        case .remove(let name) where exchange.query.flag("current"):
            try await api.write { api.changes(forgettingFilesOf: name, in: $0) }
            return Reply.empty(.noContent)
        case .remove(let name):
            try await api.write { tables in
                guard let last = tables.lastFiles(ofStack: name) else {
                    throw Failure(.notFound, "no removed stack \(name) has left files")
                }
                return [.delete(.revision(last.id), version: last.meta.version)]
            }
            return Reply.empty(.noContent)
        }
    }
}

extension ClusterAPI {
    fileprivate func files(ofStack name: String, at number: UInt64?, in tables: ClusterTables) throws -> KeptFilesView {
        let history = RevisionHistory(ofStack: name, in: tables, now: cluster.now())
        let entry = try number.map { try history.target($0, of: "stack \(name)") } ?? history.entries.last
        var view = KeptFilesView()
        view.Revision = entry?.number ?? 0
        view.Version = "\(view.Revision)"
        guard let files = entry == nil ? tables.lastFiles(ofStack: name)?.files : entry?.files,
            number == nil || files.standing != .outdated, var written = tables.revisions[files.id]?.written
        else { return view }
        (view.Author, view.Outdated) = (files.author, number == nil && files.standing != .current)
        let allowed = Set(tables.policy(ofStack: name).allowances)
        view.Withheld = !caller.isAdministrator && files.needs.map { allowed.isSuperset(of: $0.allowances) } != true
        if view.Withheld { return view }
        for key in files.replacedValues where number == nil { written.values[key] = nil }
        let since: [String] = view.Outdated ? [view.Version] : []
        view.Version = ([files.id.description] + since + files.replacedValues).joined(separator: " ")
        view.Files = KeptFiles(written)
        return view
    }

    /// - Parameter wanted: nil for all stacks whose current files the caller may read.
    fileprivate func origins(ofStack wanted: String?, in tables: ClusterTables) throws -> [StackOriginView] {
        var names: Set<String> = []
        tables.revisions.forEachUnordered { revision in
            guard case .files(let stack) = revision.subject, stack == wanted ?? stack else { return }
            if caller.rights.mayDeploy(stack) { names.insert(stack) }
        }
        return try names.sorted().compactMap { name -> StackOriginView? in
            let view: KeptFilesView = try files(ofStack: name, at: nil, in: tables)
            guard let files = view.Files, !view.Outdated else { return nil }
            var item = StackOriginView(Stack: name)
            item.HasServices = view.Revision != 0
            item.Foreign = files.Untrusted == true && (caller.isAdministrator || view.Author != caller.author.name)
            item.Origin = (try? DockerJSON.decode(JSONValue.self, from: Array((files.Settings ?? "").utf8)))?["origin"]
            return item
        }
    }

    /// The changes by which the stack's revisions lose its current files. Files of an earlier deployment stay, and so
    /// do those that a later deployment than the caller's may have brought.
    fileprivate func changes(forgettingFilesOf stack: String, in tables: ClusterTables) -> [Change] {
        let history = RevisionHistory(ofStack: stack, in: tables, now: cluster.now())
        guard let current = history.entries.last?.files, current.standing != .outdated else { return [] }
        let later = tables.deployments(ofStack: stack).drop { $0.id.description != deploymentID }
        if later.contains(where: { $0.files?.id == current.id }) { return [] }
        return tables.revisions(of: .stack(stack)).filter { $0.files?.id == current.id }.map { revision in
            var revision = revision
            revision.files = nil
            return .update(.revision(revision), bySpec: false)
        }
    }

    /// Stores a plan's files, unless the stack has them already. Files that cannot be stored fail no deployment.
    ///
    /// - Parameter specs: those that the stack would have after the plan, and its hooks.
    /// - Returns: the reference for the deployment, with which the files stay stored.
    func keep(_ request: KeptFiles?, deploying specs: [ServiceSpec], for deployment: StoredDeployment) async throws
        -> FilesReference?
    {
        guard var written = try request?.written(), written.byteCount <= DeploymentLimits.keptFileBytes else {
            return nil
        }
        if !caller.isAdministrator { written.isUntrusted = true }
        // Outside of the write: for a large stack this takes longer than the client's interval between two renewals.
        let confinement = Confinement(of: deployment.stack, in: try await managerTables())
        let policy: StackPolicy? = needs(of: written, deploying: specs, confinement)
        var files: FilesReference?
        try await write { tables in
            files = nil
            let known = tables.revisions(of: .files(deployment.stack)).first { $0.written == written }
            guard known != nil || hasRoom(for: written, in: tables) else { return [] }
            var reference = FilesReference(id: known?.id ?? freshRevisionID())
            reference.author = caller.author.name
            reference.needs = policy
            files = reference
            guard known == nil else { return [] }
            var holder = try tables.deployment(deployment.id.description, ofStack: deployment.stack)
            holder.files = reference
            var revision = Revision(
                id: reference.id, subject: .files(holder.stack), number: 0, since: cluster.now(), services: [])
            revision.written = written
            return [.create(.revision(revision)), .update(.deployment(holder), bySpec: false)]
        }
        return files
    }

    private func hasRoom(for written: WrittenFiles, in tables: ClusterTables) -> Bool {
        if caller.isAdministrator { return true }
        var bytes = written.byteCount
        tables.revisions.forEachUnordered { revision in
            guard case .files(let stack) = revision.subject, caller.rights.mayDeploy(stack) else { return }
            bytes += DeploymentLimits.lineBytes + (revision.written?.byteCount ?? 0)
        }
        return bytes <= DeploymentLimits.keptFileBytesPerDeployer
    }

    /// See ``FilesReference/needs``. It is decided now, because a deployer could change the services later.
    private func needs(of written: WrittenFiles, deploying specs: [ServiceSpec], _ confinement: Confinement)
        -> StackPolicy?
    {
        var needs = StackPolicy()
        guard caller.isAdministrator else { return needs }
        // A file from elsewhere may serve other stacks too.
        let folder = written.folder.split(separator: "/")
        let paths = written.files.map { $0.path.split(separator: "/") }
        guard paths.allSatisfy({ $0.starts(with: folder) && !$0.contains("..") }) else { return nil }
        for refusal in specs.flatMap(confinement.refusals(of:)) {
            guard let lift = refusal.lift else { return nil }
            needs.add(lift)
        }
        return needs
    }

    /// The changes that keep a stack's files if `service` is its last one.
    func lastFiles(goingWith service: Service, in tables: ClusterTables) -> [Change] {
        guard let stack = service.spec.stack, !tables.revisions(of: .files(stack)).isEmpty,
            tables.services(ofStack: stack).allSatisfy({ $0.id == service.id }),
            let files = RevisionHistory(ofStack: stack, in: tables, now: cluster.now()).entries.last?.files
        else { return [] }
        var last = Revision(
            id: freshRevisionID(), subject: .files(stack), number: 0, since: cluster.now(), services: [])
        last.files = files
        let former = tables.lastFiles(ofStack: stack).map { Change.delete(.revision($0.id), version: $0.meta.version) }
        return [former, .create(.revision(last))].compactMap { $0 }
    }

    /// The changes that note a write by `docker stack deploy`, which has no deployment and brings no files. A client that
    /// changes a single setting returns the whole spec that it has read.
    func supersedeFiles(by spec: Docker.ServiceSpec, _ exchange: Exchange, in tables: ClusterTables) -> [Change] {
        guard deploymentID == nil, !exchange.isFromSwarmctl, !spec.isWhole, spec.Labels?[ServiceSpec.imageLabel] != nil,
            let stack = spec.Labels?[ClusterTask.stackLabel]
        else { return [] }
        return tables.changes(ofFilesOf: stack) { if $0.standing == .current { $0.standing = .superseded } }
    }
}

extension ClusterTables {
    /// The changes by which stored variables replace the kept values of their names.
    func changes(replacingKeptValues names: [String], ofStack stack: String) -> [Change] {
        changes(ofFilesOf: stack) { files in
            let kept = names.filter { revisions[files.id]?.written?.values[$0] != nil }
            files.replacedValues = Set(files.replacedValues + kept).sorted()
        }
    }
}
