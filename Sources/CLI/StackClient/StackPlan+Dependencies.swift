import ClusterModel
package import Compose
import Deploying

extension StackPlan {
    /// The label that lists a service's dependencies. The managers read it to roll back in dependency order.
    static let dependenciesLabel = StackLabels.dependencies

    /// Uses binary search: the services are ordered by name.
    func service(named name: String) -> ServicePlan? {
        var range: Range<Int> = services.indices
        while !range.isEmpty {
            let middle: Int = range.lowerBound + range.count / 2
            let found: String = services[middle].spec.name
            if found == name { return services[middle] }
            range = found < name ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return nil
    }

    package mutating func labelDependencies() {
        for index in services.indices where !services[index].dependencies.isEmpty {
            services[index].spec.labels[StackPlan.dependenciesLabel] =
                services[index].dependencies.map(\.service).joined(separator: ",")
        }
        let waiting = services.filter { $0.preDeploy != nil || $0.spec.isSetUp }
        let awaited = Set(waiting.flatMap(\.dependencies).map(\.service))
        for (index, service) in services.enumerated()
        where awaited.contains(service.key) && !service.exposedPorts.isEmpty {
            services[index].spec.labels[ExposedPorts.label] = ExposedPorts.text(of: service.exposedPorts)
        }
    }

    /// Disables restarts for services that others wait for to complete, so that they run once as with Compose. They
    /// would otherwise restart forever.
    mutating func runAwaitedServicesOnce() {
        let awaited = Set(services.flatMap(\.dependencies).filter { $0.condition == .completed }.map(\.service))
        for index in services.indices
        where awaited.contains(services[index].key) && services[index].spec.task.restart.condition == .any {
            services[index].spec.task.restart.condition = .none
        }
    }
}
