import Access
import ClusterModel
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import LinuxSystem
import Primitives

extension MonitorAPI {
    /// The stats of this node's running task containers in one response. Each is like a non-streaming `GET
    /// /containers/{id}/stats`, with a previous reading unless `one-shot` is set. With `machine`, the first entry is
    /// for the whole machine and has neither id nor name.
    func nodeStats(_ exchange: Exchange) async throws -> Response {
        let filters = try Filters(exchange.query, allowed: ["service"])
        let running = try await node.containers().filter { container in
            let isTask = container.labels["com.docker.swarm.task.id"] != nil
            return container.isRunning && caller.rights.mayView(isTask ? container.labels[ClusterTask.stackLabel] : nil)
                && filters.allows("service") { service in
                    ["id", "name"].contains { container.labels["com.docker.swarm.service." + $0] == service }
                }
        }
        let subjects = running.sorted { $0.name < $1.name }.map { UsageText(id: $0.id, name: $0.name) }
        let isOneShot = exchange.query.flag("one-shot")
        let machine = exchange.query.flag("machine") ? metrics : nil
        let former = isOneShot ? nil : await machine?.machine().usage
        var texts = try await ContainerAPI.usage(of: subjects, containers, isOneShot: isOneShot)
        if let machine {
            // Without containers, `usage` has not waited for the sampling interval.
            if subjects.isEmpty, !isOneShot { try await Clock.sleep(for: EngineLimits.statsPause) }
            let reading = await machine.machine()
            let text = UsageText(id: "", name: "", disk: reading.disk)
                .json(.running(reading.usage), after: former.map { .running($0) })
            texts.insert(contentsOf: text.map { [$0] } ?? [], at: 0)
        }
        return Reply.list(texts: texts)
    }
}
