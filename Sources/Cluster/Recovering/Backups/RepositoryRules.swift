public import ClusterModel
public import ClusterState
public import Primitives

/// Which repositories and which kit a cluster may have.
extension ClusterTables {
    public func repository(at location: String) throws -> BackupRepository {
        if let repository = cluster?.repository(at: location) { return repository }
        let name = BackupRepository.name(of: location)
        throw Failure(.notFound, "the cluster has no repository \(name): run \(Remedy.addRepository(name))")
    }

    public func onlyRepository(option: String = "--to") throws -> BackupRepository {
        let all = try allRepositories()
        guard all.count == 1 else {
            let names = all.map(\.name).joined(separator: ", ")
            throw Failure(.invalidArgument, "the cluster has several repositories: name one of \(names) with \(option)")
        }
        return all[0]
    }

    /// Never empty.
    public func allRepositories() throws -> [BackupRepository] {
        if let all = cluster?.repositories, !all.isEmpty { return all }
        throw Failure(
            .failedPrecondition, "the cluster has no repository: run \(Remedy.addRepository("LOCATION"))")
    }

    public func clusterAdding(_ repository: BackupRepository) throws -> Cluster {
        guard var stored = cluster else { throw Failure(.unavailable, "This node is not part of a swarm") }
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

    public func changes(removingRepository name: String) throws -> [Change] {
        guard var stored = cluster, stored.repository(at: name) != nil else {
            throw Failure(.notFound, "the cluster has no repository \(name)")
        }
        guard stored.kit?.repository != name else {
            throw Failure(
                .conflict, "the repository \(name) is in use by the recovery kit: run \(Remedy.disableKit) first")
        }
        let users = users(ofRepository: name).joined(separator: ", ")
        guard users.isEmpty else {
            throw Failure(
                .conflict, "the repository \(name) is in use by \(users): remove x-backup from their volumes first")
        }
        stored.repositories.removeAll { $0.name == name }
        if stored.repositories.isEmpty { stored.awaited = AwaitedData() }
        return [.update(.cluster(stored), bySpec: false)]
    }

    /// The sorted names of the services that name the repository.
    public func users(ofRepository name: String) -> [String] {
        services.sorted.filter { service in
            service.spec.backupLabels.values.contains {
                $0[BackupPolicy.Label.repository.rawValue].map(BackupRepository.name(of:)) == name
            }
        }.map(\.spec.name).sorted()
    }

    /// - Parameter id: that of the cluster in the kit's file.
    public func clusterAdding(_ kit: RecoveryKit, with repository: BackupRepository, madeFor id: String) throws
        -> Cluster
    {
        try refuseInDrill("has no recovery kit of its own")
        guard id == cluster?.id.description else {
            throw Failure(
                .conflict,
                "the file is the kit of another cluster, which \(Remedy.restoreFromKit) brings back: name another file")
        }
        _ = try clusterAdding(kit.stateRepository ?? repository)
        var (stored, kit) = (try clusterAdding(repository), kit)
        if let own = kit.stateRepository, stored.repository(at: own.name) != nil {
            throw Failure(
                .invalidArgument,
                "workers can reach \(own.name), as it is for volumes: name another one with --state-to")
        }
        if var present = stored.kit {
            guard present.id == kit.id, present.key == kit.key, present.places == kit.places else {
                throw Failure(
                    .conflict,
                    "the cluster has another recovery kit, for \(present.places): to replace it, run "
                        + "\(Remedy.disableKit) first")
            }
            present.stateRepository = kit.stateRepository
            kit = present
        }
        stored.kit = kit
        return stored
    }

    /// - Parameter omission: continues "a drill, which".
    public func refuseInDrill(_ omission: String) throws(Failure) {
        guard cluster?.isDrill == true else { return }
        throw Failure(.failedPrecondition, "this cluster is a drill, which \(omission): do that in the real cluster")
    }
}

extension RecoveryKit {
    public var places: String { repository + (stateRepository.map { " and \($0.name)" } ?? "") }
}
