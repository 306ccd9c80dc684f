import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import Primitives
import Recovering

/// A recovery kit begins in two steps, between which the client writes its file.
extension BackupRequests {
    /// Answers with the content of the file. A cluster that has a kit gives the same keys again.
    func draftKit(_ request: Docker.KitDraft) async throws -> Response {
        guard let cluster = tables.cluster else { throw DockerTexts.notInSwarm }
        if let former = request.Former { _ = try Self.cluster(of: tables, with: former) }
        let former = try request.Former?.kit()
        let known =
            cluster.repositories
            + [cluster.kit?.stateRepository, request.Former?.repository, former?.stateRepository].compactMap(\.self)
        let repository = completed(request.Repository, from: known)
        var kit =
            cluster.kit ?? former
            ?? RecoveryKit(
                id: ClusterID(value: api.cluster.freshID()).description, repository: "",
                key: api.cluster.freshUnlockKey(), createdAt: api.cluster.now())
        kit.repository = repository.name
        if var asked = request.StateRepository {
            // The variables of the volumes' repository must not replace those that the state's has for itself.
            if let own = kit.stateRepository, asked.Env == request.Repository.Env,
                own.environment != known.first(where: { $0.name == repository.name })?.environment
            {
                asked.Env = nil
            }
            kit.stateRepository = completed(asked, from: known)
        }
        if let former, former.places != kit.places {
            throw Failure(
                .conflict, "the file is the kit for \(former.places), and may be the only key to it: name another file")
        }
        var file = KitFile(kit, repository: repository, cluster: cluster.id)
        _ = try Self.cluster(of: tables, with: file)
        for (asked, found) in [(request.Repository, repository), (request.StateRepository, file.stateRepository)] {
            guard let asked else { continue }
            let hasRole = known.contains(found) ? Docker.RepositoryCreate(found).MachineRole : asked.MachineRole
            _ = try await exists(found, usesMachineRole: hasRole == true)
        }
        for used in Set([repository, file.stateRepository]) {
            guard let login = try await port.standalone(used) else { continue }
            file.Logins = (file.Logins ?? [:]).merging([used.name: Docker.RepositoryCreate(login)]) { $1 }
        }
        return try Reply.json(file)
    }

    func password() throws -> Response {
        let name = query["repository"] ?? tables.cluster?.kit?.repository
        let state = tables.cluster?.stateRepository.flatMap { $0.name == name ? $0 : nil }
        let found = try state ?? name.map(repository(at:)) ?? tables.onlyRepository(option: "--repository")
        var answer = Docker.RepositoryCreate(Location: found.name)
        answer.Password = found.password
        return try Reply.json(answer)
    }

    /// A known repository keeps the password and the credentials that the request leaves out.
    private func completed(_ request: Docker.RepositoryCreate, from known: [BackupRepository]) -> BackupRepository {
        var given = BackupRepository(request, addedAt: .zero)
        guard var stored = known.first(where: { $0.name == given.name }) else {
            if given.password.isEmpty { given.password = Hexadecimal.text(of: api.cluster.freshUnlockKey().bytes) }
            return given
        }
        if !given.location.hasPrefix(given.name) { stored.location = given.location }
        if !given.environment.isEmpty || request.MachineRole == true { stored.environment = given.environment }
        for field in [\BackupRepository.password, \.sshKey, \.knownHosts, \.authorities]
        where !given[keyPath: field].isEmpty {
            stored[keyPath: field] = given[keyPath: field]
        }
        return stored
    }

    private func exists(_ repository: BackupRepository, usesMachineRole: Bool) async throws -> Bool {
        let name = repository.name
        do {
            try await port.open(repository, usesMachineRole: usesMachineRole, isForKit: true)
            return true
        } catch let failure as Failure where failure.code == .unauthenticated {
            throw Failure(.invalidArgument, "\(name) is an existing repository: give its password in RESTIC_PASSWORD")
        } catch let failure as Failure where failure.code == .notFound {
            // An unmounted folder must not become a second repository.
            if tables.cluster?.repository(at: name) == nil, tables.cluster?.stateRepository?.name != name {
                return false
            }
            throw failure
        }
    }

    /// Creates the repositories of a kit that its owner has, and begins the backups.
    func beginKit(_ file: KitFile) async throws -> Response {
        _ = try Self.cluster(of: tables, with: file)
        var hints: [String] = []
        if let own = file.StateRepository,
            try await !exists(file.stateRepository, usesMachineRole: own.MachineRole == true)
        {
            try await port.create(file.stateRepository)
            hints = await deletionHints(of: file.stateRepository)
        }
        let added = try await add(file.Repository, isOfKit: true, hints: hints)
        try await api.write { tables in
            var stored = try Self.cluster(of: tables, with: file)
            stored.kitScope = tables.newKitScope
            if tables.cluster?.kit == nil { stored.kit?.status.dueAt = api.cluster.now() }
            return [.update(.cluster(stored), bySpec: false)]
        }
        return added
    }

    private static func cluster(of tables: ClusterTables, with file: KitFile) throws -> Cluster {
        try tables.clusterAdding(file.kit(), with: file.repository, madeFor: file.Cluster)
    }

    func endKit() async throws -> Response {
        try await api.write { tables in
            guard var stored = tables.cluster, stored.kit != nil else { return [] }
            stored.kit = nil
            return [.update(.cluster(stored), bySpec: false)]
        }
        return Reply.empty(.noContent)
    }

    func saveState() throws -> Response {
        try tables.refuseInDrill("saves no state")
        guard let repository = tables.cluster?.stateRepository else {
            throw Failure(.failedPrecondition, "the cluster has no recovery kit: run \(Remedy.createKit)")
        }
        return stream(of: repository) { progress in
            var line = Docker.BackupLine()
            line.Status = "saving it, with its images"
            progress(line)
            let (snapshot, manifest) = try await port.saveState()
            (line.Status, line.Snapshot, line.Total) = (nil, snapshot, manifest.imageBytes)
            var faults = manifest.fileFaults
            if !manifest.missingImages.isEmpty {
                faults.append("no node has given these images: " + manifest.missingImages.joined(separator: ", "))
            }
            if !faults.isEmpty { line.Warning = faults.joined(separator: "; ") }
            return line
        }
    }
}
