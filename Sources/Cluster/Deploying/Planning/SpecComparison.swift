public import ClusterModel
import Primitives
import SettingParsers

/// Decides whether a service already is as the files describe it.
public struct SpecComparison {
    /// The AppArmor profiles that would have no effect in the cluster as it is now.
    public var idleProfiles: Set<String> = []
    private let stored: (ServiceSpec) -> ServiceSpec?

    /// - Parameter stored: gives a spec the defaults that the API gives it; nil if the API would refuse it.
    public init(stored: @escaping (ServiceSpec) -> ServiceSpec? = { $0 }) { self.stored = stored }

    /// - Parameter restarts: whether to replace its tasks even if nothing has changed.
    /// - Returns: the spec to send, and whether it is an update.
    public func compare(_ wanted: WantedService, with present: PresentService, restarts: Bool)
        -> (spec: ServiceSpec, isChange: Bool)
    {
        let former = present.spec
        var desired = wanted.spec(continuing: former)
        if restarts { desired.task.forceUpdate += 1 }
        var kept = withoutMinorChanges(desired, of: wanted, from: former)
        let hasLateSteps =
            !wanted.procedure.appliesStartSteps && former.task.container.startSteps.isEmpty
            && !kept.task.container.startSteps.isEmpty
        if hasLateSteps { kept.task.container.startSteps = [] }
        // Labels that older versions did not store for the same file wait until the containers are replaced anyway.
        var labels = [ServiceSpec.encryptedLabel, OwnHostLines.domainLabel, EgressRule.optionalLabel]
        if kept.task.container.userNamespace == .auto, !wanted.procedure.appliesUserNamespace {
            labels.append(UserNamespace.label)
        }
        let late = labels.filter {
            !restarts && former.task.container.labels[$0] == nil && kept.task.container.labels[$0] != nil
        }
        for label in late { kept.task.container.labels[label] = nil }
        if !late.isEmpty, let task = stored(kept)?.task, former.task.container == task.container {
            for label in late where label != UserNamespace.label || former.task.makesSameTask(as: task) {
                desired.task.container.labels[label] = nil
            }
        }
        if hasLateSteps, keepsTasks(of: present, with: kept) { desired.task.container.startSteps = [] }
        return present.isPaused || !present.isWhole || !holds(former, kept) ? (desired, true) : (kept, false)
    }

    /// Whether an update to the spec would leave the service's tasks as they are.
    func keepsTasks(of present: PresentService, with spec: ServiceSpec) -> Bool {
        stored(spec).map { present.spec.task.makesSameTask(as: $0.task) } ?? false
    }

    /// Takes back the differences that alone cause no update, which would run jobs and hooks again.
    private func withoutMinorChanges(_ spec: ServiceSpec, of wanted: WantedService, from former: ServiceSpec)
        -> ServiceSpec
    {
        var kept = spec
        // The group's label only places new tasks.
        for label in [ServiceSpec.folderLabel, SharingGroup.label] { kept.labels[label] = former.labels[label] }
        // Older versions and Docker's client do not mark relative binds.
        kept.labels[ServiceSpec.relativeBindsLabel] = former.labels[ServiceSpec.relativeBindsLabel]
        // The client records an opt-out from image updates after the deployment's steps.
        kept.labels[ServiceSpec.manualUpdatesLabel] = former.labels[ServiceSpec.manualUpdatesLabel]
        // Exposed ports matter only when a task starts.
        kept.labels[ExposedPorts.label] = former.labels[ExposedPorts.label]
        // The edition of 0.8.0 and 0.9.0 stored this label, which has no effect.
        kept.labels[OwnLabel.keepVisitors.name] = former.labels[OwnLabel.keepVisitors.name]
        // Running tasks get a new `container_name` without an update.
        kept.labels[ServiceSpec.containerNameLabel] = former.labels[ServiceSpec.containerNameLabel]
        for (index, place) in spec.task.networks.enumerated() where wanted.containerNameNetworks.contains(place.network)
        {
            let known = former.task.networks.first { $0.network == place.network }
            if let name = place.aliases.last, known?.aliases.contains(name) == false {
                kept.task.networks[index].aliases.removeLast()
            }
        }
        // Other inputs of a build have led to the same image.
        if kept.task.container.image == former.task.container.image {
            kept.labels[ServiceSpec.buildLabel] = former.labels[ServiceSpec.buildLabel]
        }
        // The first versions stored any log driver, without effect.
        if kept.task.logDriver == nil, former.task.logDriver?.isKnown == false {
            kept.task.logDriver = former.task.logDriver
        }
        // Older versions did not store a profile without effect.
        if former.task.container.host.appArmorProfile.isEmpty,
            idleProfiles.contains(kept.task.container.host.appArmorProfile)
        {
            kept.task.container.host.appArmorProfile = ""
        }
        return kept
    }

    /// Services from older versions lack the labels of dependencies and volumes, and get them with their next change.
    private func holds(_ current: ServiceSpec, _ desired: ServiceSpec) -> Bool {
        guard var wanted = stored(desired) else { return false }
        if current.labels[ServiceSpec.dependenciesLabel] == nil { wanted.labels[ServiceSpec.dependenciesLabel] = nil }
        if current == wanted { return true }
        let hasLabels = current.task.container.mounts.contains { $0.volume?.labels.isEmpty == false }
        let hasPolicies = wanted.task.container.mounts.contains { $0.volume?.policyLabels.isEmpty == false }
        return !hasLabels && !hasPolicies && wanted.task.removeVolumeLabels() && current == wanted
    }
}

extension WantedService {
    /// The spec with the settings of the running service that the files leave open.
    public func spec(continuing former: ServiceSpec) -> ServiceSpec {
        var spec = spec
        spec.task.forceUpdate = former.task.forceUpdate
        // The file only sets the initial replica count.
        if spec.isAutoscaled, case .replicated(let count) = former.mode, count > 0 { spec.mode = former.mode }
        // Clients may know the virtual IP, or rely on the tasks' addresses.
        if !choosesEndpointMode {
            spec.endpointMode = former.endpointMode
            spec.labels[StableNames.label] = former.labels[StableNames.label]
        }
        spec.task.container.mounts = spec.task.container.mounts.spelled(as: former.task.container.mounts)
        // A bind keeps its mark, or the lack of one: the service may have run on the source before an upgrade.
        let known = former.task.container.mounts.filter { old in
            spec.task.container.mounts.contains { $0.target == old.target && $0.boundPath == old.boundPath }
        }
        let targets = Set(known.map(\.target.plainPath))
        spec.createdBindTargets =
            spec.createdBindTargets.subtracting(targets).union(former.createdBindTargets.intersection(targets))
        // A step keeps its digest while no newer one is known.
        for (index, old) in zip(spec.task.container.startSteps.indices, former.task.container.startSteps)
        where TaggedImage(old.image).isMeant(by: TaggedImage(spec.task.container.startSteps[index].image)) {
            spec.task.container.startSteps[index].image = old.image
        }
        return spec.running(image(continuing: former))
    }

    private func image(continuing former: ServiceSpec) -> PinnedImage {
        var own = PinnedImage(name: spec.task.container.image, platforms: spec.task.placement.platforms)
        let stored = former.task.container.image
        let (current, asked) = (TaggedImage(stored), TaggedImage(own.name))
        guard current.isMeant(by: asked) else {
            // The tag has moved: take the new digest, but keep the stored spelling of the name.
            if current.name == asked.name, let digest = asked.digest {
                own.name = "\(stored.prefix { $0 != "@" })@\(digest)"
            }
            return own
        }
        // Without a lookup, the label must show that the files named the same image last time: another command may have
        // changed the service's image since.
        guard asked.digest != nil || isImageLookedUp || former.labels[ServiceSpec.imageLabel] == own.name else {
            return own
        }
        return PinnedImage(name: stored, platforms: former.task.placement.platforms)
    }
}
