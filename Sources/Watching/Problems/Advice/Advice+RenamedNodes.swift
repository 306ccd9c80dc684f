import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension Advice {
    /// Services that stay on their node only by its former host name.
    static func renamedNodes(in tables: ClusterTables) -> [Advice] {
        var found: [Advice] = []
        for node in tables.nodes.sorted {
            for former in node.description?.formerHostnames ?? [] {
                for service in tables.services.sorted {
                    let pin = service.spec.task.placement.constraints.first { $0.pins(to: former) }
                    guard let pin, !pin.pins(to: node.hostname) else { continue }
                    let (name, present) = (service.spec.name, tables.shownName(of: node.id))
                    var advice = Advice(
                        kind: .renamedNode, subject: "\(name)/\(former)",
                        summary: "Service \(name) is pinned to \(former), which is now called \(present)")
                    advice.details = ["Change its constraint. The former name counts only until another node has it."]
                    advice.stack = service.spec.stack
                    found.append(advice)
                }
            }
        }
        return found
    }
}
