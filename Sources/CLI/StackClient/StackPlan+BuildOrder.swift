import ClusterModel
package import Compose
import DockerSchema
import SwarmClient

/// Builds that use the image of another service.
extension StackPlan {
    /// The indices of the services with a build. Each follows those that its contexts name and, if possible, those of its
    /// `depends_on`, whose image its `FROM` may name. Of services that share an image, the first stays the first.
    package var buildOrder: [Int] {
        var pending = services.indices.filter { services[$0].build != nil }
        var order: [Int] = []
        while let first = pending.first {
            let keys = Set(pending.map { services[$0].key })
            var images: Set<String> = []
            let ready = pending.filter { index in
                let bases: [String: String] = services[index].build?.serviceContexts ?? [:]
                return images.insert(services[index].spec.task.container.image).inserted
                    && keys.isDisjoint(with: bases.values)
            }
            let free = ready.first { keys.isDisjoint(with: services[$0].dependencies.map(\.service)) }
            let next = free ?? ready.first ?? first
            order.append(next)
            pending.removeAll { $0 == next }
        }
        return order
    }

    /// Replaces each context `service:NAME` by that service's image.
    ///
    /// - Parameter finished: the services whose builds have had their turn.
    func resolvingServices(in build: BuildDefinition, finished: Set<String>) throws -> BuildDefinition {
        var resolved = build
        for (name, key) in build.serviceContexts.sorted(by: { $0.key < $1.key }) {
            let start = "\(build.place): build.additional_contexts names service:\(key)"
            guard let base = services.first(where: { $0.key == key }) else {
                throw CommandFailure(
                    "\(start), which the files lack or a profile leaves out: a service with scale: 0 is only built")
            }
            guard base.build == nil || finished.contains(key) else {
                throw CommandFailure("\(start), and the builds need each other in a circle: remove one of the contexts")
            }
            resolved.contexts[name] = Docker.BuildPreface.imageScheme + base.spec.task.container.image
        }
        return resolved
    }
}
