import ClusterModel

/// Finds the hooks that must pass before a service gets a new image, so that no worker runs code whose migration has not.
///
/// A service does not wait for a hook if that one or an earlier one depends on it. So hooks keep their order, and the
/// first open hook can always run.
struct HookPrecedence: Sendable {
    private let services: [PlannedService]
    /// The positions of the services with hooks, in the order of their runs.
    private var hooks: [Int] = []
    /// For each service that a hook depends on, the number of hooks before the first such one.
    private var earlierHooks: [Int: Int] = [:]

    init(_ plan: DeploymentPlan, positions: [String: Int]) {
        services = plan.services
        guard services.contains(where: { $0.hook != nil }) else { return }
        hooks = plan.order.filter { plan.services[$0].hook != nil && plan.services[$0].action.isChange }
        for (rank, owner) in hooks.enumerated() {
            var open = [owner]
            while let index = open.popLast() {
                for name in services[index].dependencies.map(\.service) + services[index].volumeGivers {
                    guard let other = positions[name], earlierHooks[other] == nil else { continue }
                    earlierHooks[other] = rank
                    open.append(other)
                }
            }
        }
    }

    /// The positions of the other services whose hooks the service waits for.
    ///
    /// - Parameter image: the present image of a service; nil if it does not exist.
    func owners(before index: Int, image: (String) -> String?) -> [Int] {
        guard !hooks.isEmpty, let spec = services[index].spec, case let present = image(spec.name),
            present != spec.task.container.image
        else { return [] }
        return hooks.prefix(earlierHooks[index] ?? hooks.count).filter { owner in
            guard owner != index, let other = services[owner].spec,
                spec.sharesImage(with: other)
            else { return false }
            // A new service waits only in a new release of a service that exists.
            return present != nil || image(other.name).map { $0 != other.task.container.image } == true
        }
    }
}

extension ServiceSpec {
    /// Two services with the same `build` have one digest under two names.
    fileprivate func sharesImage(with other: ServiceSpec) -> Bool {
        let (own, theirs) = (TaggedImage(task.container.image), TaggedImage(other.task.container.image))
        return own.name == theirs.name || own.digest != nil && own.digest == theirs.digest
    }
}
