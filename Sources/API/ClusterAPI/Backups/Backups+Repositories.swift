import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import Primitives
import Problems
import Recovering

extension BackupRequests {
    func repositories() throws -> Response {
        try Reply.json(
            (tables.cluster?.repositories ?? []).map {
                var entry = Docker.Repository(
                    Name: $0.name, AddedAt: $0.addedAt.rfc3339, Services: tables.users(ofRepository: $0.name))
                (entry.CheckedAt, entry.Problem) = ($0.check?.time.rfc3339, $0.problem?.text)
                if $0.name == tables.cluster?.kitRepository?.name { entry.IsOfKit = true }
                if !api.caller.isAdministrator {
                    entry.Services = entry.Services.filter { api.mayView(service: $0, in: tables) }
                    entry.Problem = nil
                }
                return entry
            })
    }

    func repository(at location: String) throws -> BackupRepository { try tables.repository(at: location) }

    /// Stores a repository once its credentials have opened it. The client chooses a new repository's password, so that
    /// a lost answer cannot lose it.
    func add(_ request: Docker.RepositoryCreate, isOfKit: Bool = false, hints: [String] = []) async throws -> Response {
        let known = tables.cluster?.repository(at: request.Location)
        let password = request.Password.flatMap { $0.isEmpty ? nil : $0 } ?? known?.password
        // Without a password, a random one tells whether the location has a repository.
        var repository = BackupRepository(request, addedAt: known?.addedAt ?? api.cluster.now())
        repository.password = password ?? String(api.cluster.freshID(), radix: 36)
        repository.isReadOnly = tables.cluster?.isDrill == true
        let name = repository.name
        guard tables.cluster?.kit?.stateRepository?.name != name else {
            throw Failure(.conflict, "\(name) keeps the cluster's state away from workers: use another repository")
        }
        _ = try tables.clusterAdding(repository)
        var outcome = Docker.RepositoryAdded.Outcome.opened
        do {
            try await port.open(repository, usesMachineRole: request.MachineRole ?? false, isForKit: false)
        } catch let failure as Failure where failure.code == .unauthenticated && password == nil {
            throw Failure(.invalidArgument, "\(name) is an existing repository: give its password in RESTIC_PASSWORD")
        } catch let failure as Failure where failure.code == .notFound {
            // An unmounted folder must not become a second repository.
            guard known == nil else {
                throw Failure(
                    .failedPrecondition,
                    "\(failure.message); to begin anew, run \(Remedy.removeRepository(name)) first")
            }
            if password == nil { return try Reply.json(Docker.RepositoryAdded(Name: name, Status: .missing)) }
            try await port.create(repository)
            outcome = .created
        }
        var added = Docker.RepositoryAdded(Name: name, Status: outcome)
        if try await port.sharesDisk(repository) {
            added.Hint =
                "\(name) is on the same disk as this node's volumes, so its backups would be lost with them: mount "
                + "another disk or a share there, or use a repository on another machine"
        }
        if !isOfKit, let old = tables.cluster?.kitRepository, old.name == name,
            Docker.RepositoryCreate(old) != Docker.RepositoryCreate(repository)
        {
            added.Hint =
                "the recovery kit has the earlier credentials: renew it with \(Remedy.createKitTo(name))"
        }
        var hints = [added.Hint].compactMap { $0 } + hints
        // Any other repository may be added only to restore from it.
        if outcome == .created || isOfKit && known == nil { hints += await deletionHints(of: repository) }
        try await api.write { [.update(.cluster(try $0.clusterAdding(repository)), bySpec: false)] }
        if known == nil, outcome == .opened { hints += try await FormerBackups.awaitKitData(in: repository, self) }
        if !hints.isEmpty { added.Hint = hints.joined(separator: "; ") }
        return try Reply.json(added)
    }

    /// Tries whether a server lets old backups be removed. New ones can be made either way.
    func deletionHints(of repository: BackupRepository) async -> [String] {
        if StorageBackend(location: repository.location) == .local { return [] }
        do {
            try await port.tryDeletion(in: repository)
            return []
        } catch let failure as Failure where failure.code == .permissionDenied {
            return [failure.message]
        } catch { return ["it is unknown whether old backups can be removed: \(error)"] }
    }

    func removeRepository() async throws -> Response {
        let name = BackupRepository.name(of: try query.required("repository"))
        try await api.write { try $0.changes(removingRepository: name) }
        return Reply.empty(.noContent)
    }
}
