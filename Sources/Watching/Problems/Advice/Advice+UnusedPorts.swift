import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension Advice {
    /// Services whose programs listen elsewhere than their clients are led. A port may be unused on purpose.
    static func unusedPorts(in tables: ClusterTables) -> [Advice] {
        tables.services.sorted.compactMap { service -> Advice? in
            guard service.spec.hasRoutes || !service.spec.ports.isEmpty else { return nil }
            let serving = tables.tasks(of: service.id, desiring: .running).filter(\.status.isServing)
            guard serving.allSatisfy({ $0.status.statedCause == Cause(TaskCause.portUnused) }),
                let message = serving.map(\.status.message).min()
            else { return nil }
            let name = service.spec.name
            return Advice(
                kind: .unusedPort, subject: name, summary: "Service \(name) does not listen where its clients are led",
                details: [message],
                remedies: [Docker.Remedy("Read its log", .showLastLines, name)],
                stack: service.spec.stack)
        }
    }
}
