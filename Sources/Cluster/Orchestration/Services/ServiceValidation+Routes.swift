import ClusterModel
import ClusterState
import Primitives
import SettingParsers

extension ServiceValidation {
    /// Checks the service's routes against its other settings, its secrets and the other services.
    static func checkRoutes(_ spec: ServiceSpec, _ existing: Service?, _ tables: ClusterTables) throws(Failure) {
        if let conflict = tables.httpConflict(of: spec, id: existing?.id) { throw Failure(.alreadyExists, conflict) }
        let routes = spec.httpRoutes
        if routes.isEmpty { return }
        if spec.mode.isJob { throw refuse("a job cannot have a host name: it takes no clients") }
        guard spec.task.hasInterfaces else {
            throw refuse("the reverse proxy cannot reach tasks in the network host or none: use an overlay network")
        }
        if let port = spec.port(ofDoor: tables.doorPorts) {
            throw refuse("the reverse proxy takes port \(port) for this service's host name: do not publish it as well")
        }
        guard tables.ingressNetwork != nil else {
            throw Failure(
                .failedPrecondition,
                "the reverse proxy reaches tasks through the ingress network, and there is none: "
                    + "create it with \(Remedy.createIngress)")
        }
        let claims = spec.httpClaims
        for (index, claim) in claims.enumerated() {
            let conflicts = claims[..<index].lazy.compactMap { claim.conflict(with: $0, of: "this service") }
            if let conflict = conflicts.first { throw refuse(conflict) }
        }
        for route in routes { try checkSecrets(of: route, tables) }
    }

    /// Labels that an older version stored on a service without routes are accepted, since they have no effect there.
    static func checkTrafficRules(_ spec: ServiceSpec, _ existing: Service?) throws(Failure) {
        let own = spec.labels.filter { CanaryRule.isLabel($0.key) || $0.key == Sleep.label }
        guard let first = own.keys.min() else { return }
        guard spec.hasRoutes else {
            if let former = existing?.spec, !former.hasRoutes, own.allSatisfy({ former.labels[$0.key] == $0.value }) {
                return
            }
            throw needsRoute(first)
        }
        if try Sleep.idleTime(in: own) != nil {
            if spec.mode.kind != .replicated { throw refuse("only a replicated service can sleep") }
            if let port = spec.ports.first {
                throw refuse(
                    "a service that sleeps cannot publish a port, because clients of port \(port.targetPort) would not wake it"
                )
            }
        }
        guard try CanaryRule(labels: own) != nil else { return }
        if spec.ports.contains(where: { $0.mode == .host && $0.publishedPort != 0 }) {
            throw refuse("a canary runs beside the old task, so the service cannot publish a port in host mode")
        }
        let hasVolume = spec.task.container.mounts.contains { $0.folderName != nil }
        let isTied = spec.isSticky || spec.volumeTie == .firm && !isOnlyScaled(spec, existing)
        if isTied || spec.mode == .global && spec.handsOnVolumes && hasVolume {
            throw refuse(
                "a canary runs beside the old task, and both would write to its volume: "
                    + "remove the canary, or set the label \(SlotHomes.label)=false if tasks can start with an empty volume"
            )
        }
    }

    /// Whether only its replica count ties a service with a canary to its volume: it has no task, rebalances, or has had
    /// both before. Users and the autoscaler can then scale it freely, and an update with a single task pauses before its trial.
    private static func isOnlyScaled(_ spec: ServiceSpec, _ existing: Service?) -> Bool {
        spec.mode == .replicated(0) || spec.labels[Rebalance.label] != nil
            || [existing?.spec, existing?.previousSpec].contains { former in
                guard var former, former.canary != nil else { return false }
                former.mode = spec.mode
                return former.volumeTie == .firm
            }
    }

    static func needsRoute(_ label: String) -> Failure {
        refuse(
            "the label \(label) acts on the reverse proxy's requests: give the service a host name with x-http or --http"
        )
    }

    private static func checkSecrets(of route: HTTPRoute, _ tables: ClusterTables) throws(Failure) {
        for name in route.secrets {
            guard let secret = tables.secret(named: name) else {
                throw refuse("the route for \(route.hosts[0]) needs the secret \(name), which does not exist")
            }
            guard secret.data.count <= ModelLimits.routeSecretBytes else {
                throw refuse(
                    "the secret \(name) is larger than a route's limit of \(ModelLimits.routeSecretBytes) bytes")
            }
            guard name == route.auth else { continue }
            do throws(Failure) { _ = try PasswordFile(secret.data) } catch {
                throw refuse("the secret \(name) is no password file: \(error.message)")
            }
        }
    }
}
