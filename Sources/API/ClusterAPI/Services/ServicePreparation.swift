import Access
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import ImageAPI
import Orchestration
import Placing
import Primitives
import Problems

/// Turns the request for a service into a ``ServiceWrite``: reads and validates its spec, resolves its image, and collects
/// the warnings. It changes no service, so the plan of a deployment is prepared in the same way.
extension ClusterAPI {
    typealias ServiceBody = DockerSchema.RequestBody<Docker.ServiceSpec>

    func prepareCreation(of id: ServiceID, _ body: ServiceBody, _ exchange: Exchange, in tables: ClusterTables)
        async throws -> (write: ServiceWrite, warnings: [String])
    {
        var warnings = try body.warnings()
        var spec = try ServiceSpec(
            body.value,
            resolving: ServiceChanges.references(in: tables, by: self, locals: try await localNetworks(of: networks)))
        if spec.name.isEmpty { spec.name = ServiceName.free(for: spec.task.container.image, in: tables) }
        try ServiceValidation.validateAlone(spec)
        ServiceChanges.beginWithLeastReplicas(&spec, asked: body.value)
        let protection = KeptProtection(spec, replacing: nil, isWhole: body.value.isWhole, in: tables)
        spec = protection.spec
        warnings += protection.warnings
        try refuseGuesses(inRoutesOf: spec, tables)
        warnings += try ServiceChanges.settleUserNamespace(of: &spec)
        ServiceUpdates.nameSlots(in: &spec)
        warnings += ServiceChanges.discardedPorts(of: spec) + Jobs.warnings(body.value, spec)
        try Jobs.checkTimeZone(spec)
        spec.task.container.registryAuth = try exchange.account(for: spec, of: nil, in: tables, warnings: &warnings)
        try await imageAPI.checkLocalImages(of: spec)
        try await imageAPI.pinImage(of: &spec, exchange, warnings: &warnings)
        spec.spelling = exchange.isFromSwarmctl ? nil : SpecSpelling(body.value)
        spec.spellsOutProtection = protection.isSpelledOut
        var write = try checked(spec, replacing: nil, exchange, in: tables, warnings: &warnings)
        var service = write.service(id, in: tables, now: cluster.now())
        if let text = exchange.query["former-volumes"] {
            service.volumeBindings += VolumeUse.proposals(of: text.split(separator: ",").map(String.init), in: tables)
        }
        warnings += await imageAPI.shareImages(of: spec)
        let former = try await FormerBackups(of: spec, replacing: nil, exchange.query, in: tables, api: self)
        service.bind(former.bindings)
        warnings += await openPortWarnings(for: spec, in: tables)
        write.bindings = service.volumeBindings
        return (write, warnings + former.warnings + volumeWarnings(for: service, exchange, in: tables))
    }

    func prepareUpdate(of current: Service, _ body: ServiceBody, _ exchange: Exchange, in tables: ClusterTables)
        async throws -> (write: ServiceWrite, warnings: [String])
    {
        var warnings = try body.warnings(besides: exchange.query.given("version", "registryAuthFrom", "rollback"))
        var spec = try ServiceChanges.asked(
            by: body, from: exchange.specClient, of: current.spec,
            resolving: ServiceChanges.references(in: tables, by: self, locals: try await localNetworks(of: networks)),
            warnings: &warnings)
        try refuseGuesses(inRoutesOf: spec, tables)
        // docker-py sends the mode only to change it. Falling back to the default replica count would stop replicas.
        if body.value.Mode?.chosen.isEmpty ?? true {
            spec.mode = current.spec.mode
            spec.adaptToJob()
        }
        let keepsReplicas = ServiceChanges.keepsReplicas(
            of: current, spec, asked: body.value, isMeant: exchange.query.flag("scale"))
        if keepsReplicas {
            spec.mode = current.spec.mode
        } else if body.value.Mode?.Replicated != nil {
            ServiceChanges.beginWithLeastReplicas(&spec, asked: body.value)
        }
        warnings += ServiceChanges.keepContainerName(of: current, in: &spec, isWhole: body.value.isWhole, tables)
        warnings += ServiceChanges.keepGuards(of: current.spec, in: &spec, isWhole: body.value.isWhole)
        let isReviewed = WriterDeclaration(exchange).isReviewed
        let protection = KeptProtection(
            spec, replacing: current.spec, isWhole: body.value.isWhole, isReviewed: isReviewed, in: tables)
        spec = protection.spec
        warnings += protection.warnings
        warnings += ServiceChanges.keepUserNamespace(
            of: current.spec, in: &spec, from: exchange.specClient, isWhole: body.value.isWhole)
        warnings += try ServiceChanges.settleUserNamespace(of: &spec)
        if body.value.EndpointSpec?.Mode?.isEmpty ?? true {
            spec.endpointMode = current.spec.endpointMode
            if current.spec.hasStableNames { spec.hasStableNames = true }
        }
        warnings += ServiceChanges.discardedPorts(of: spec) + Jobs.warnings(body.value, spec)
        if let warning = spec.startStepWarning { warnings.append(warning) }
        try Jobs.checkTimeZone(spec, current.spec)
        // swarmctl names the losses of a whole stack itself, where a host may only move to another service.
        if !exchange.isFromSwarmctl { warnings += ServiceChanges.lostHosts(from: current.spec, to: spec) }
        if !isReviewed { warnings += ServiceChanges.lostProtection(from: current.spec, to: spec) }
        try await prepareImage(of: &spec, replacing: current, exchange, in: tables, warnings: &warnings)
        if !exchange.isFromSwarmctl { ServiceChanges.deferDisabledProfile(of: current, in: &spec, tables) }
        // A kept spelling would still show AppArmor as disabled, and Docker's next update would make that true.
        let keepsProfile = spec.task.container.host.appArmorProfile == current.spec.task.container.host.appArmorProfile
        let keptSpelling = keepsProfile ? current.spec.spelling : nil
        spec.spelling = exchange.isFromSwarmctl ? keptSpelling : SpecSpelling(body.value)
        spec.spellsOutProtection = protection.isSpelledOut
        var write = try checked(spec, replacing: current.spec, exchange, in: tables, warnings: &warnings)
        if spec.task.container.imageNames != current.spec.task.container.imageNames {
            warnings += await imageAPI.shareImages(of: spec)
        }
        warnings += tables.loginWarnings(updating: current, to: spec)
        var wanted = current
        wanted.spec = spec
        warnings += volumeWarnings(for: wanted, exchange, in: tables)
        let former = try await FormerBackups(of: spec, replacing: current, exchange.query, in: tables, api: self)
        warnings += await openPortWarnings(for: spec, in: tables)
        (write.bindings, write.keepsReplicas) = (former.bindings, keepsReplicas)
        return (write, warnings + former.warnings)
    }

    private func prepareImage(
        of spec: inout ServiceSpec, replacing current: Service, _ exchange: Exchange, in tables: ClusterTables,
        warnings: inout [String]
    ) async throws {
        spec.task.container.registryAuth = try exchange.account(for: spec, of: current, in: tables, warnings: &warnings)
        try await imageAPI.checkLocalImages(of: spec, replacing: current.spec)
        ServiceChanges.dropPlatforms(ofFormer: current.spec, from: &spec)
        if spec.task.container.image != current.spec.task.container.image || exchange.query.flag("resolveImage") {
            try await imageAPI.pinImage(of: &spec, replacing: current.spec, exchange, warnings: &warnings)
        }
        ServiceChanges.keepPlatforms(of: current.spec, in: &spec)
        try tables.checkPlatforms(updating: current, to: spec)
    }

    /// Checks the spec against the cluster, after the services in `portsFrom` have released their ports.
    private func checked(
        _ spec: ServiceSpec, replacing former: ServiceSpec?, _ exchange: Exchange, in tables: ClusterTables,
        warnings: inout [String]
    ) throws -> ServiceWrite {
        let now = cluster.now()
        var write = ServiceWrite(spec)
        write.ports = PortRelease(
            givers: try exchange.query.all("portsFrom").map { try Lookup.service($0, in: tables).id })
        let writers = WriterDeclaration(exchange)
        (write.areWritersReviewed, write.volumeGivers) = (writers.isReviewed, writers.givers)
        warnings += Advice.warnings(aboutNewSettingsOf: spec, in: tables)
        warnings += try check(spec, try write.ports.applied(for: spec, to: tables, now: now))
        warnings += try OwnCertificate.check(spec, in: tables, now: now)
        warnings += Advice.warnings(aboutShortfallsFor: spec, in: tables)
        warnings += Confinement.warnings(ofJoining: spec, former: former, in: tables)
        warnings += Confinement.warnings(ofHiddenReplicasNear: spec, in: tables)
        return write
    }

    private func volumeWarnings(for service: Service, _ exchange: Exchange, in tables: ClusterTables) -> [String] {
        WriterDeclaration(exchange).warnings(for: service, in: tables, now: cluster.now())
            + Confinement.warnings(ofVolumesOf: service, by: caller, in: tables)
    }
}
