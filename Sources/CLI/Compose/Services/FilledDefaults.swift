public import ClusterModel

/// The settings that the reader has filled in for a service, as the difference between two specs. A new service gets all
/// of them. A running one gets them with its next change, and loses none that it has. Pure.
public struct FilledDefaults: Hashable, Sendable {
    /// Completes a service that exits with 0. Unlike `no`, it brings a server back after a crash or a reboot.
    static let completingRestart = RestartPolicy(condition: .onFailure)

    public let stated: ServiceSpec
    let filled: ServiceSpec
    /// Whether the service is among ``SetUpServices/undecided``.
    let leavesRestartOpen: Bool

    /// Whether the service is closed because all its networks are internal.
    public var closesNetworks: Bool {
        stated.task.container.labels[EgressRule.label] != filled.task.container.labels[EgressRule.label]
    }

    /// Applies the rules of the defaults that could stop a running service, and that therefore wait for more than a change.
    ///
    /// - Parameter appliesUserNamespace: see ``ServiceProcedure/appliesUserNamespace``.
    public func settled(_ wanted: ServiceSpec, for running: ServiceSpec, appliesUserNamespace: Bool) -> ServiceSpec {
        var spec: ServiceSpec = wanted
        let present: ContainerSpec = running.task.container
        func takeBack(_ label: String) { spec.task.container.labels[label] = stated.task.container.labels[label] }
        if leavesRestartOpen, [stated.task.restart, Self.completingRestart].contains(running.task.restart) {
            spec.task.restart = running.task.restart
        }
        if closesNetworks, present.egress == EgressRule(.nothing) {
            spec.task.container.labels[EgressRule.label] = present.labels[EgressRule.label]
        } else if closesNetworks, present.labels[EgressRule.label] == stated.task.container.labels[EgressRule.label],
            Set(running.task.networks.map(\.network)) == Set(wanted.task.networks.map(\.network)),
            running.joinsIngress || !wanted.joinsIngress
        {
            takeBack(EgressRule.label)
        }
        if present.userNamespace == .auto || !appliesUserNamespace, stated.task.container.userNamespace == .auto {
            takeBack(UserNamespace.label)
        }
        if present.host.appArmorProfile == wanted.task.container.host.appArmorProfile,
            present.labels[HostSettings.appArmorRequiredLabel] == nil
        {
            takeBack(HostSettings.appArmorRequiredLabel)
        }
        return spec
    }

    /// Takes back the defaults that the running service lacks. If it has another value than Docker's, its files have
    /// stated that one before, so the default stays and is a change.
    ///
    /// - Parameter running: nil takes back all.
    public func withheld(from wanted: ServiceSpec, for running: ServiceSpec? = nil) -> ServiceSpec {
        var spec: ServiceSpec = wanted
        let present: ServiceSpec = running ?? stated
        func takeBack<Value: Equatable>(_ field: WritableKeyPath<ServiceSpec, Value>) {
            guard stated[keyPath: field] != filled[keyPath: field], present[keyPath: field] == stated[keyPath: field]
            else { return }
            spec[keyPath: field] = stated[keyPath: field]
        }
        for label in filled.labels.keys { takeBack(\.labels[label]) }
        for label in filled.task.container.labels.keys { takeBack(\.task.container.labels[label]) }
        takeBack(\.update.order)
        takeBack(\.rollback.order)
        takeBack(\.task.restart)
        takeBack(\.task.container.host.deviceRequests)
        return spec
    }
}

extension ServiceSpec {
    /// Whether a route or a published port adds the ingress network, which has a way out.
    public var joinsIngress: Bool { !httpRoutes.isEmpty || ports.contains { $0.mode == .ingress } }
}
