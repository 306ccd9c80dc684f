import Access
import ClusterModel
import ClusterState
import DockerSchema
import HTTPTypes
import HummingbirdCore
import Orchestration
import Primitives
import Problems

extension BackupRequests {
    func repositories() throws -> Response {
        try Reply.json(
            (tables.cluster?.repositories ?? []).map {
                var entry = Docker.Repository(
                    Name: $0.name, AddedAt: $0.addedAt.rfc3339, Services: Self.users(of: $0.name, in: tables))
                (entry.CheckedAt, entry.Problem) = ($0.check?.time.rfc3339, $0.problem?.text)
                if $0.name == tables.cluster?.kitRepository?.name { entry.IsOfKit = true }
                if !api.caller.isAdministrator {
                    entry.Services = entry.Services.filter { api.mayView(service: $0, in: tables) }
                    entry.Problem = nil
                }
                return entry
            })
    }

    func repository(at location: String) throws -> BackupRepository {
        if let repository = tables.cluster?.repository(at: location) { return repository }
        let name = BackupRepository.name(of: location)
        throw Failure(.notFound, "the cluster has no repository \(name): run `swarmctl volume repository add \(name)`")
    }

    func onlyRepository() throws -> BackupRepository {
        let all = try allRepositories()
        guard all.count == 1 else {
            let names = all.map(\.name).joined(separator: ", ")
            throw Failure(.invalidArgument, "the cluster has several repositories: name one of \(names) with --to")
        }
        return all[0]
    }

    /// Never empty.
    func allRepositories() throws -> [BackupRepository] {
        if let all = tables.cluster?.repositories, !all.isEmpty { return all }
        throw Failure(
            .failedPrecondition, "the cluster has no repository: run `swarmctl volume repository add LOCATION`")
    }

    /// Stores a repository once its credentials have opened it. The client chooses a new repository's password, so that
    /// a lost answer cannot lose it.
    func add(_ request: Docker.RepositoryCreate, isOfKit: Bool = false) async throws -> Response {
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
        _ = try Self.cluster(of: tables, with: repository)
        var outcome = Docker.RepositoryAdded.Outcome.opened
        do {
            try await port.open(repository, usesMachineRole: request.MachineRole ?? false)
        } catch let failure as Failure where failure.code == .unauthenticated && password == nil {
            throw Failure(.invalidArgument, "\(name) is an existing repository: give its password in RESTIC_PASSWORD")
        } catch let failure as Failure where failure.code == .notFound {
            // An unmounted folder must not become a second repository.
            guard known == nil else {
                throw Failure(
                    .failedPrecondition,
                    "\(failure.message); to begin anew, run `swarmctl volume repository rm \(name)` first")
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
                "the recovery kit has the earlier credentials: renew it with `swarmctl kit create FILE --to \(name)`"
        }
        try await api.write { [.update(.cluster(try Self.cluster(of: $0, with: repository)), bySpec: false)] }
        if known == nil, outcome == .opened {
            let hints = [added.Hint].compactMap { $0 } + (try await FormerBackups.awaitKitData(in: repository, self))
            if !hints.isEmpty { added.Hint = hints.joined(separator: "; ") }
        }
        return try Reply.json(added)
    }

    static func cluster(of tables: ClusterTables, with repository: BackupRepository) throws -> Cluster {
        if let refusal = StoredFeature.refusal(of: [.backupRepository], in: tables) { throw refusal }
        guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
        guard repository.serialized().count <= ModelLimits.repositoryBytes else {
            throw Failure(
                .invalidArgument,
                "the repository's credentials, known hosts and certificates exceed \(ModelLimits.repositoryBytes) bytes: "
                    + "give only those of its server")
        }
        let others = stored.repositories.filter { $0.name != repository.name }
        guard others.count < ModelLimits.repositories else {
            throw Failure(
                .resourceExhausted, "the cluster has \(ModelLimits.repositories) repositories, which is the limit")
        }
        var repository = repository
        repository.check = stored.repository(at: repository.name)?.check
        stored.repositories = (others + [repository]).sorted { $0.name < $1.name }
        return stored
    }

    func removeRepository() async throws -> Response {
        let name = BackupRepository.name(of: try query.required("repository"))
        try await api.write { tables in
            guard var stored = tables.cluster, stored.repository(at: name) != nil else {
                throw Failure(.notFound, "the cluster has no repository \(name)")
            }
            guard stored.kit?.repository != name else {
                throw Failure(
                    .conflict, "the repository \(name) is in use by the recovery kit: run `swarmctl kit disable` first")
            }
            let users = Self.users(of: name, in: tables).joined(separator: ", ")
            guard users.isEmpty else {
                throw Failure(
                    .conflict, "the repository \(name) is in use by \(users): remove x-backup from their volumes first")
            }
            stored.repositories.removeAll { $0.name == name }
            if stored.repositories.isEmpty { stored.awaited = AwaitedData() }
            return [.update(.cluster(stored), bySpec: false)]
        }
        return Reply.empty(.noContent)
    }

    /// The sorted names of the services that name the repository.
    private static func users(of name: String, in tables: ClusterTables) -> [String] {
        tables.services.sorted.filter { service in
            service.spec.backupLabels.values.contains {
                $0[BackupPolicy.Label.repository.rawValue].map(BackupRepository.name(of:)) == name
            }
        }.map(\.spec.name).sorted()
    }
}
