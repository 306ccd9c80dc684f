package import ClusterModel
package import Compose
import Deploying
package import DockerSchema
import Primitives

/// The part of a service that `migrate compose` has taken from Compose's containers, and that its files do not say.
///
/// It is stored in a label of the service, and each deployment applies it to the files again. So the unchanged files
/// change nothing.
package struct TakenOver: Codable, Hashable, Sendable {
    package static let label = OwnLabel.migrationOrigin.name

    /// The names of the containers, such as `shop-web-1`, which Compose makes host names.
    package var aliases: [String] = []
    /// The names that its anonymous volumes have here, by target.
    package var volumes: [String: String] = [:]
    /// The name that the container's image has here.
    package var image: String
    /// Whether it stays on the node of its binds. Read-only ones count, because another node may have an outdated copy.
    package var isSticky = false
    /// Whether its container had ended, so that it has no replicas until it changes.
    package var isIdle = false
    /// Whether its container had exited with 0. Without `restart` in the files, it then runs once after each change.
    package var runsOnce = false

    package init(image: String) { self.image = image }

    package init?(of spec: Docker.ServiceSpec) { self.init(labels: spec.Labels ?? [:]) }

    init?(labels: [String: String]) {
        guard let text = labels[Self.label],
            let stored = try? DockerJSON.decode(Self.self, from: Array(text.utf8))
        else { return nil }
        self = stored
    }

    /// The files come first: a mount or an `x-sticky` that they state stays.
    package func apply(to service: inout ServicePlan, inStack stack: String, keepsImage: Bool) throws {
        service.spec.labels[Self.label] = try DockerJSON.text(self)
        for (index, use) in service.networks.enumerated() where PredefinedNetwork(rawValue: use.network) == nil {
            // The last alias may be the `container_name`.
            service.networks[index].aliases = aliases.filter { !use.aliases.contains($0) } + use.aliases
        }
        var mounts = service.spec.task.container.mounts
        for (target, name) in volumes {
            let definition = VolumeDefinition(labels: [StackLabels.namespace: stack])
            guard let index = mounts.firstIndex(where: { $0.target == target }) else {
                let source = Mount.Source.volume(name: name, copiesImageContent: true, definition: definition)
                mounts.append(Mount(source: source, target: target))
                mounts.sort { $0.target < $1.target }
                continue
            }
            if case .volume("", let copies, _) = mounts[index].source {
                mounts[index].source = .volume(name: name, copiesImageContent: copies, definition: definition)
            }
        }
        service.spec.task.container.mounts = mounts
        if isSticky, service.spec.labels[OwnLabel.sticky.name] == nil, mounts.contains(where: { $0.dataPath != nil }) {
            service.spec.labels[OwnLabel.sticky.name] = "true"
        }
        if keepsImage { (service.spec.task.container.image, service.build, service.looksUpImage) = (image, nil, false) }
        if runsOnce, !service.statesRestart { service.spec.task.restart.condition = .none }
        if isIdle { service.spec.mode = .replicated(0) }
    }
}

extension StackPlan {
    /// Applies the labels of the services that were taken over. Their images stay unless the deployment looks for newer
    /// ones.
    ///
    /// - Returns: a hint for each service whose image is therefore not built.
    mutating func keepTakenOver(_ objects: StackObjects, _ policy: DeploymentPolicy) throws -> [ComposeWarning] {
        var hints: [ComposeWarning] = []
        for (index, service) in services.enumerated() where service.spec.labels[TakenOver.label] == nil {
            guard let present = objects.service(named: service.spec.name)?.Spec, var taken = TakenOver(of: present)
            else { continue }
            let keepsImage =
                present.TaskTemplate?.ContainerSpec?.Image == taken.image
                && present.Labels?[StackLabels.image] == service.spec.task.container.image
                && (policy.resolution != .always || policy.keepsTakenImages && !service.looksUpImage)
                && !(policy.buildsAll && service.build != nil)
            if keepsImage, let build = service.build {
                let text = "service \(service.key) keeps the image that Compose has built: --build builds it again"
                hints.append(ComposeWarning(text, at: build.place, cause: .hint))
            }
            taken.isIdle = false
            try taken.apply(to: &services[index], inStack: name, keepsImage: keepsImage)
        }
        return hints
    }
}

extension StackObjects {
    /// Returns the service without replicas if it has been idle since its take-over, and nothing else would change.
    func keepingIdle(_ files: WantedService, _ defaults: FilledDefaults?) -> WantedService {
        let wanted: WantedService = withDueDefaults(files, defaults)
        guard let existing = service(named: wanted.spec.name), TakenOver(of: existing.Spec)?.isIdle == true,
            existing.Spec.Mode?.Replicated?.Replicas == 0,
            // An exported text has the label itself, and states the replicas that it wants.
            wanted.spec.labels[TakenOver.label] != existing.Spec.Labels?[TakenOver.label]
        else { return wanted }
        var idle = files
        (idle.spec.mode, idle.spec.labels[TakenOver.label]) = (.replicated(0), existing.Spec.Labels?[TakenOver.label])
        idle = withDueDefaults(idle, defaults)
        return comparison.compare(idle, with: present(existing), restarts: false).isChange ? wanted : idle
    }
}

extension Mount {
    /// Whether it is a writable bind of a path that may hold data.
    package var bindsData: Bool { dataPath != nil && !readOnly }
}

extension ServicePlan {
    /// Whether it has the image that its container had.
    var hasTakenImage: Bool { TakenOver(labels: spec.labels)?.image == spec.task.container.image }
}
