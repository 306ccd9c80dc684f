import ClusterModel
import Deploying
package import DockerSchema
package import SwarmClient

/// The spec that a command gave a service, used to detect concurrent changes by other commands.
package struct RequestedSpec: Hashable {
    /// The service's version after the change. User changes and automatic rollbacks increase it, the managers' status
    /// updates do not. If the daemon did not return it, nil until the service is fetched.
    package private(set) var version: UInt64?
    private(set) var spec: Docker.ServiceSpec
    /// The previous spec if the command changes only some fields, so that the others may change freely; nil if it sets
    /// all fields.
    package var former: Docker.ServiceSpec?

    package enum Standing: Hashable {
        /// The service is as the command asked.
        case requested
        /// The managers rolled back automatically.
        case rolledBack
        /// Another command overwrote the change. The old values are the requested ones, the new values the current
        /// ones.
        case replaced([FieldChange])
    }

    /// - Parameter version: the version in the daemon's response.
    package init(_ spec: Docker.ServiceSpec, version: Docker.ObjectVersion? = nil, former: Docker.ServiceSpec? = nil) {
        self.spec = spec
        self.version = version?.Index
        self.former = former
    }

    /// The service's present spec is the requested one.
    package init(_ service: Docker.Service) { self.init(service.Spec, version: service.Version) }

    /// Whether the command changes the number of replicas.
    package var scales: Bool {
        former.map { $0.Mode?.Replicated?.Replicas != spec.Mode?.Replicated?.Replicas } ?? false
    }

    /// Whether the command changes the number of replicas, and nothing else.
    package var onlyScales: Bool {
        var scaled = former
        scaled?.Mode = spec.Mode
        return scales && scaled == spec
    }

    /// Adopts the spec as the managers stored it, for example with the image's digest, unless the service has changed
    /// since.
    package mutating func note(_ service: Docker.Service) {
        guard version ?? service.Version.Index == service.Version.Index else { return }
        version = service.Version.Index
        spec = service.Spec
    }

    /// - Parameter networks: names by ids.
    package func standing(of service: Docker.Service, networks: [String: String] = [:]) -> Standing {
        if service.Version.Index == version || service.Spec == spec { return .requested }
        if service.hasRolledBackByItself { return .rolledBack }
        func fields(_ spec: Docker.ServiceSpec) -> SpecFields { SpecFields(spec) { networks[$0] ?? $0 } }
        let requested = fields(spec)
        let own = former.map { Set(fields($0).changes(to: requested).map(\.field)) }
        let changes = requested.changes(to: fields(service.Spec)).filter { change in
            if let own, !own.contains(change.field) { return false }
            // Autoscaling sets the replica count.
            if change.field == "deploy.replicas", service.AutoscaleStatus != nil { return false }
            // The managers have added the digest.
            if change.field == "image", let old = change.old, let new = change.new {
                return !TaggedImage(new).isMeant(by: TaggedImage(old))
            }
            return true
        }
        return changes.isEmpty ? .requested : .replaced(changes)
    }
}

extension Docker.Service {
    /// A manual rollback leaves a previous spec; an automatic one does not.
    var hasRolledBackByItself: Bool {
        UpdateStatus?.State?.hasPrefix("rollback") == true && PreviousSpec == nil
    }
}

/// Services that other commands have changed while this one was under way.
package struct ReplacedSpecs {
    private let services: [(service: Docker.Service, requested: RequestedSpec)]

    /// - Parameter requested: by the services' ids.
    package init(among services: [Docker.Service], _ requested: [String: RequestedSpec]) {
        self.services = services.compactMap { service in
            guard let own = requested[service.ID], case .replaced = own.standing(of: service) else { return nil }
            return (service, own)
        }
    }

    package var isEmpty: Bool { services.isEmpty }

    /// - Parameter networks: names by ids.
    package func failure(networks: [String: String]) -> CommandFailure {
        let lines = services.compactMap { service, requested -> String? in
            guard case .replaced(let changes) = requested.standing(of: service, networks: networks) else { return nil }
            return "\(service.Spec.Name ?? service.ID) was changed by another command meanwhile: "
                + changes.map(\.replacement).joined(separator: ", ")
        }
        let isRolledBack = services.contains { $0.service.UpdateStatus?.State?.hasPrefix("rollback") == true }
        let remedy = DeploymentMachine.remedy(afterRollback: isRolledBack)
        var failure = CommandFailure((lines.sorted() + [remedy]).joined(separator: "\n"), status: .notReached)
        failure.isOvertaken = true
        return failure
    }
}

extension FieldChange {
    /// `image is web:2 instead of web:1`
    var replacement: String {
        switch (old, new) {
        case (let old?, let new?): "\(field) is \(new) instead of \(old)"
        case (nil, let new?): new.isEmpty ? "\(field) was added" : "\(field) is \(new), and was not set"
        default: "\(field) was removed" + (old.map { $0.isEmpty ? "" : " (\($0))" } ?? "")
        }
    }
}

extension EngineClient {
    /// Names of the cluster's networks by their ids.
    package func networkNames() async throws -> [String: String] {
        let networks = try await get(
            ["networks"], try EngineClient.filters([("scope", "swarm")]), as: [Docker.Network].self)
        return Dictionary(networks.map { ($0.Id, $0.Name) }) { first, _ in first }
    }
}
