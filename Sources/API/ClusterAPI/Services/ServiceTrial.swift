import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import Orchestration
import Placing
import Primitives

extension ClusterAPI {
    /// Predicts the outcome of deploying the given services, without changing anything. With `refusals`, answers only
    /// for those that would be refused, and places no tasks.
    func servicePlacement(_ exchange: Exchange) async throws -> Response {
        let request = try await exchange.body(Docker.PlacementTrial.self).value
        let locals = try await localNetworks(of: networks)
        let tables = try await managerTables()
        // A trial tells whether a spec differs from the stored one, which would let a caller guess at its environment.
        let replaced = (request.Services ?? []).compactMap { $0.Name.flatMap(tables.service(named:)) }
        for service in replaced + (request.Removed ?? []).compactMap({ try? Lookup.service($0, in: tables) }) {
            try require(.whole, of: service.spec.stack, "a trial with the service \(service.spec.name)")
        }
        var trial = ServiceTrial(tables, now: cluster.now(), id: { cluster.freshID() })
        trial.caller = caller
        let isCheck = exchange.query.flag("refusals")
        for name in request.Removed ?? [] {
            // A concurrent deployment may have removed the service already.
            do { try trial.remove(name) } catch { if !isCheck || error.code != .notFound { throw error } }
        }
        let services = request.Services ?? []
        for service in services {
            do {
                try trial.deploy(service, among: services, locals: locals, by: self, check: check)
            } catch {
                guard isCheck else { throw error }
                trial.refuse(service.Name ?? "", because: error.message)
            }
        }
        return try Reply.json(isCheck ? trial.refusals : try trial.outcomes())
    }
}

/// Deploys services one after the other on a copy of the state that is never stored.
struct ServiceTrial {
    private enum Result {
        case deployed(ServiceID)
        case refused(String)
    }

    /// The content of placeholders for secrets, which passes as a route's password file.
    private static let placeholder = Array("a:$5$a$a".utf8)

    /// Decides whether the services are confined, which keeps their tasks off the managers.
    var caller = Caller.root
    private var tables: ClusterTables
    private let now: Timestamp
    private let id: () -> UInt128
    /// The networks that are yet to be created.
    private var expectedNetworks: Set<NetworkID> = []
    private var results: [(name: String, result: Result)] = []

    init(_ tables: ClusterTables, now: Timestamp, id: @escaping () -> UInt128) {
        self.tables = tables
        self.now = now
        self.id = id
    }

    mutating func remove(_ name: String) throws(Failure) {
        try apply(.delete(.service(try Lookup.service(name, in: tables).id), version: nil))
    }

    /// - Parameter services: all services of the deployment; published ports may move between them.
    /// - Throws: ``Failure`` for a malformed spec. A spec that the managers would reject is reported in the outcome.
    mutating func deploy(
        _ docker: Docker.ServiceSpec, among services: [Docker.ServiceSpec], locals: [Docker.Network],
        by api: ClusterAPI, check: ServiceCheck
    ) throws(Failure) {
        do { try api.refuseGuesses(inFilesOf: docker, tables) } catch {
            return refuse(docker.Name ?? "", because: error.message)
        }
        let docker = try withObjectsToBeMade(docker)
        var spec = try ServiceSpec(docker, resolving: ServiceChanges.references(in: tables, by: api, locals: locals))
        do {
            try ServiceValidation.validateAlone(spec)
            _ = try ServiceChanges.settleUserNamespace(of: &spec)
            try api.refuseGuesses(inRoutesOf: spec, tables)
            try expectRepositories(of: spec)
            try expectSecrets(ofRoutes: spec)
            tables = try PortRelease(for: spec, among: services, in: tables).applied(for: spec, to: tables, now: now)
            _ = try check(spec, tables)
            guard let service = tables.service(named: spec.name) else {
                try ServiceName.checkIsFree(spec.name, in: tables)
                let service = ServiceUpdates.created(ServiceID(value: id()), spec, now: now)
                try apply(.create(.service(Confinement.stamped(service, by: caller, in: tables))))
                results.append((spec.name, .deployed(service.id)))
                return
            }
            if let updated = try ServiceUpdates.accepted(spec, for: service, in: tables, now: now) {
                let signed = tables.signed(updated, by: caller, now: now)
                try apply(.update(.service(Confinement.stamped(signed, by: caller, in: tables)), bySpec: true))
            }
            results.append((spec.name, .deployed(service.id)))
        } catch {
            results.append((spec.name, .refused((error as? Failure)?.message ?? "\(error)")))
        }
    }

    mutating func refuse(_ name: String, because reason: String) { results.append((name, .refused(reason))) }

    var refusals: [Docker.TrialOutcome] {
        results.compactMap { name, result in
            if case .refused(let reason) = result { Docker.TrialOutcome(Name: name, Refusal: reason) } else { nil }
        }
    }

    func outcomes() throws(Failure) -> [Docker.TrialOutcome] {
        let services = results.compactMap { entry -> ServiceID? in
            if case .deployed(let id) = entry.result { id } else { nil }
        }
        var placement = TrialPlacement(tables, now: now)
        let found = Dictionary(try placement.outcomes(of: services).map { ($0.service, $0) }) { first, _ in first }
        return results.map { name, result in
            switch result {
            case .refused(let reason): Docker.TrialOutcome(Name: name, Refusal: reason)
            case .deployed(let id):
                found[id].map { Docker.TrialOutcome(name, $0, tables) } ?? Docker.TrialOutcome(Name: name)
            }
        }
    }

    private mutating func apply(_ change: Change) throws(Failure) {
        if case .failure(let refusal) = tables.apply(Transaction([change], time: now), at: tables.index + 1) {
            throw Failure(refusal)
        }
    }

    /// Creates placeholders for missing backup repositories, which `stack deploy` adds before its services.
    private mutating func expectRepositories(of spec: ServiceSpec) throws(Failure) {
        for location in spec.backupLabels.values.compactMap({ $0[BackupPolicy.Label.repository.rawValue] }).sorted() {
            guard var cluster = tables.cluster, cluster.repository(at: location) == nil else { continue }
            cluster.repositories.append(BackupRepository(location: location, password: ""))
            try apply(.update(.cluster(cluster), bySpec: false))
        }
    }

    /// Creates placeholders for the missing secrets of routes.
    private mutating func expectSecrets(ofRoutes spec: ServiceSpec) throws(Failure) {
        for name in spec.httpRoutes.flatMap(\.secrets) where tables.secret(named: name) == nil {
            try apply(.create(.secret(Secret(id: SecretID(value: id()), name: name, data: Self.placeholder))))
        }
    }

    /// Creates placeholders for the networks, secrets and configs that the spec references by ids that do not exist
    /// yet.
    private mutating func withObjectsToBeMade(_ docker: Docker.ServiceSpec) throws(Failure) -> Docker.ServiceSpec {
        var docker = docker
        for (index, attachment) in (docker.TaskTemplate?.Networks ?? []).enumerated() {
            guard let id = NetworkID(attachment.Target ?? ""), PredefinedNetwork(id) == nil else { continue }
            if tables.networks[id] == nil {
                try apply(.create(.network(ClusterModel.Network(id: id, spec: NetworkSpec(name: id.description)))))
                expectedNetworks.insert(id)
            }
            // The placeholder's subnet is unknown, so drop the fixed address.
            if expectedNetworks.contains(id) { docker.TaskTemplate?.Networks?[index].IPv4Address = nil }
        }
        for (index, reference) in (docker.TaskTemplate?.ContainerSpec?.Secrets ?? []).enumerated() {
            guard let id = SecretID(reference.SecretID ?? ""), tables.secrets[id] == nil else { continue }
            // An earlier service's route may have left a placeholder with this name, or a concurrent deployment has
            // created the secret.
            if let other = reference.SecretName.flatMap(tables.secret(named:)) {
                docker.TaskTemplate?.ContainerSpec?.Secrets?[index].SecretID = other.id.description
                continue
            }
            try apply(
                .create(.secret(Secret(id: id, name: reference.SecretName ?? id.description, data: Self.placeholder))))
        }
        for (index, reference) in (docker.TaskTemplate?.ContainerSpec?.Configs ?? []).enumerated() {
            guard let id = ConfigID(reference.ConfigID ?? ""), tables.configs[id] == nil else { continue }
            if let other = reference.ConfigName.flatMap(tables.config(named:)) {
                docker.TaskTemplate?.ContainerSpec?.Configs?[index].ConfigID = other.id.description
                continue
            }
            let config = ClusterModel.Config(id: id, name: reference.ConfigName ?? id.description, data: [])
            try apply(.create(.config(config)))
        }
        return docker
    }
}

extension Docker.TrialOutcome {
    fileprivate init(_ name: String, _ outcome: TrialPlacement.Outcome, _ tables: ClusterTables) {
        let nodes = outcome.placed.map { id, count in
            (tables.nodes[id].map { $0.hostname.isEmpty ? id.description : $0.hostname } ?? id.description, count)
        }
        self.init(
            Name: name, Tasks: outcome.wanted, Kept: outcome.kept, Replaced: outcome.replaced,
            Nodes: Dictionary(nodes, uniquingKeysWith: +),
            Obstacles: outcome.obstacles.map(Docker.PlacementObstacle.init),
            ObstaclesBesideOldTasks: outcome.obstaclesBesideOldTasks.map(Docker.PlacementObstacle.init))
    }
}

extension Docker.PlacementObstacle {
    fileprivate init(_ obstacle: TrialPlacement.Obstacle) {
        self.init(Filter: obstacle.filter, Nodes: obstacle.nodes, Explanation: obstacle.explanation)
    }
}

extension PortRelease {
    /// Takes ports from all other services of a deployment that do not ask for the same ports themselves.
    fileprivate init(for spec: ServiceSpec, among services: [Docker.ServiceSpec], in tables: ClusterTables) {
        let doorPorts: [UInt16] = tables.doorPorts
        let claims: [HTTPClaim] = spec.httpClaims
        let holders: [Service] = tables.services.filter { other in
            guard other.spec.name != spec.name else { return false }
            return other.claimedPorts.contains { held in spec.ports.contains { $0.conflicts(with: held) } }
                || spec.httpConflict(with: other.spec, doorPorts: doorPorts, claims: claims) != nil
        }
        guard !holders.isEmpty else {
            self.init(givers: [])
            return
        }
        let others = services.filter { other in
            guard holders.contains(where: { $0.spec.name == other.Name }),
                spec.httpConflict(with: ServiceSpec(routesOf: other), doorPorts: doorPorts) == nil
            else { return false }
            let asked = other.EndpointSpec?.Ports ?? []
            return !spec.ports.contains { port in
                asked.contains {
                    $0.PublishedPort == port.publishedPort && $0.portProtocol ?? "tcp" == "\(port.protocol)"
                }
            }
        }
        self.init(givers: others.compactMap { $0.Name.flatMap(tables.service(named:))?.id })
    }
}
