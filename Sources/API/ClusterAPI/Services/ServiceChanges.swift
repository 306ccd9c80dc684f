import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import Orchestration
import Primitives

/// Applies requests to services. The functions are pure, so that they can be retried on a newer state.
enum ServiceChanges {
    /// Reads and validates the spec of an update, including the settings that its client does not know.
    static func asked(
        by body: RequestBody<Docker.ServiceSpec>, from client: SpecClient, of current: ServiceSpec,
        resolving references: References, warnings: inout [String]
    ) throws(Failure) -> ServiceSpec {
        var spec = try ServiceSpec(body.value, resolving: references)
        let update = try SpecUpdate(body, from: client, current: current, resolving: references)
        warnings += update.warnings
        if !update.kept.isEmpty {
            do { spec = try ServiceSpec(update.spec, resolving: references) } catch { throw update.explain(error) }
        }
        try ServiceValidation.validateAlone(spec)
        return spec
    }

    /// - Parameter revision: `previous`, or a number.
    /// - Returns: the service with that spec. The current spec becomes its previous one, as in Docker.
    static func rolledBack(
        _ service: Service, to revision: String, in tables: ClusterTables, now: Timestamp
    ) throws(Failure) -> Service {
        let now = tables.startOfRun(of: service.spec, at: now)
        var number = UInt64(revision)
        if revision == "previous" {
            number = try RevisionHistory.substitute(forPreviousSpecOf: service, in: tables, now: now)
        }
        guard let number else {
            guard revision == "previous" else {
                throw Failure(
                    .invalidArgument, "rollback: \"\(revision)\" is neither \"previous\" nor the number of a revision")
            }
            guard let previous = service.previousSpec else {
                throw Failure(.failedPrecondition, "service \(service.spec.name) does not have a previous spec")
            }
            return ServiceUpdates.returned(service, to: try previous.withReferences(in: tables), now: now)
                .withRuns(of: service, in: tables, now: now)
        }
        let target = try RevisionHistory(of: service, in: tables).target(number, of: "service \(service.spec.name)")
        guard let spec = target.services.first else {
            throw Failure(.notFound, "service \(service.spec.name) has no revision \(number)")
        }
        let former = try spec.withReferences(in: tables).keepingWhatIsNoRevision(of: service.spec)
        return ServiceUpdates.returned(service, to: former, now: now, message: "rolled back to revision \(number)")
            .withRuns(of: service, in: tables, now: now)
    }

    /// Versions before 0.5.0 stored a disabled AppArmor only as a spelling, which Docker's clients send back with every
    /// update. Storing it replaces the tasks, so that waits until they change anyway, or until it has an effect.
    static func deferDisabledProfile(of service: Service, in spec: inout ServiceSpec, _ tables: ClusterTables) {
        guard spec.task.container.host.appArmorProfile == HostSettings.noAppArmorProfile,
            tables.cluster?.spec.protections.usesAppArmor != true
        else { return }
        var shown = Docker.Service(service, status: nil, update: nil) { tables.networks[$0] }
        shown.restoreSpelling(of: service)
        guard shown.Spec.TaskTemplate?.ContainerSpec?.Privileges?.AppArmor?.Mode == "disabled" else { return }
        var without = spec
        without.task.container.host.appArmorProfile = ""
        ServiceUpdates.nameSlots(in: &without, of: service.spec)
        if service.spec.task.makesSameTask(as: without.task) { spec.task.container.host.appArmorProfile = "" }
    }

    /// Drops the old image's platforms, which clients leave in a spec when they change the image. A client that has
    /// looked up the new image in a registry adds a digest, and its platforms are kept.
    static func dropPlatforms(ofFormer current: ServiceSpec, from spec: inout ServiceSpec) {
        let image = spec.task.container.image
        guard image != current.task.container.image, !image.contains("@"),
            spec.task.placement.platforms == current.task.placement.platforms
        else { return }
        spec.task.placement.platforms = []
    }

    /// Keeps the platforms of an unchanged image: `docker stack deploy` sends them only when the image changes.
    static func keepPlatforms(of current: ServiceSpec, in spec: inout ServiceSpec) {
        guard spec.task.placement.platforms.isEmpty, spec.task.container.image == current.task.container.image else {
            return
        }
        spec.task.placement.platforms = current.task.placement.platforms
    }

    /// - Returns: Docker's warning for published ports in the host network.
    static func discardedPorts(of spec: ServiceSpec) -> [String] {
        guard spec.task.predefinedNetwork == .host, spec.ports.contains(where: { $0.mode == .host }) else { return [] }
        return ["Published ports are discarded when using host network mode"]
    }

    /// - Parameter locals: this node's networks. Services can use only the predefined ones among them.
    static func references(in tables: ClusterTables, by api: ClusterAPI, locals: [Docker.Network]) -> References {
        References(
            network: { text throws(Failure) in
                if let predefined = Lookup.predefinedNetwork(text, in: tables) { return predefined.id }
                do throws(Failure) {
                    return try Lookup.network(text, in: tables).id
                } catch {
                    guard let local = locals.first(where: { $0.Id == text || $0.Name == text }) else {
                        throw Failure(error.code == .notFound ? .invalidArgument : error.code, error.message)
                    }
                    if let predefined = PredefinedNetwork(rawValue: local.Name) { return predefined.id }
                    throw Failure(
                        .permissionDenied,
                        "The network \(local.Name) cannot be used with services. Only networks scoped to the swarm can be used, such as "
                            + "those created with the overlay driver.")
                }
            },
            secret: { text throws(Failure) in try Secret.referenced(text, by: api, tables) },
            config: { text throws(Failure) in try ClusterModel.Config.referenced(text, by: api, tables) })
    }
}
