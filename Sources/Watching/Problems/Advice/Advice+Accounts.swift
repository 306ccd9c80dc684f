import ClusterModel
import ClusterState
import LoopCore
import Primitives

extension Advice {
    /// Stacks and single services that have used an account at several registries. Versions before 0.7.0 let it follow the
    /// image, which cannot be told from an account that is valid at both.
    ///
    /// Stacks are not compared with each other, because a deployer could then check guessed passwords.
    static func sharedAccounts(in tables: ClusterTables) -> [Advice] {
        let services = tables.services.sorted.filter { !$0.isCommand && $0.spec.task.container.registryAuth != nil }
        let groups: [String: [Service]] = Dictionary(grouping: services) { service in
            service.spec.stack.map { "stack \($0)" } ?? "service \(service.spec.name)"
        }
        return groups.compactMap { (title: String, services: [Service]) -> Advice? in
            let containers = services.flatMap { tables.containers(everOf: $0) }
            for account in services.compactMap({ $0.spec.task.container.registryAuth }) {
                let images = containers.filter { $0.registryAuth == account }.map(\.image)
                let registries = Set(images.map { RegistryLogin.registry(ofImage: $0) }).sorted()
                guard registries.count > 1, let spec = services.first?.spec else { continue }
                return Advice(
                    kind: .sharedAccount, subject: spec.stack ?? spec.name,
                    summary: "\(title) has used one password for \(registries.joined(separator: " and "))",
                    details: [
                        "If it belongs to only one of these registries, change it there: the others may have received it."
                    ],
                    stack: spec.stack)
            }
            return nil
        }
    }
}
