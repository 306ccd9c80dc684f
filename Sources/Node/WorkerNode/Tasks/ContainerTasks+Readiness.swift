import AgentCore
import ClusterModel
import ContainerRuntime
import LinuxSystem
import Logging
import NodeNetwork
import Primitives

/// Readiness probes. Only command probes run a program in the container.
extension ContainerTasks {
    /// Runs a readiness probe: nil if the task is ready, otherwise the reason.
    func fault(of task: TaskID, _ readiness: Readiness) async -> String? {
        guard let container = container(of: task) else { return "there is no container of it here" }
        do {
            try await container.awaitUnpaused()
            switch readiness.probe {
            case .command(let test):
                let result = try await container.exec(
                    Healthcheck.arguments(of: test), timeout: readiness.timeout,
                    outputBytesMax: WorkerLimits.programOutputBytes)
                return result.fault(of: test.dropFirst().joined(separator: " "), within: readiness.timeout)
            case .tcp(let port):
                _ = try await container.ask(port: port, at: addresses(of: task), within: readiness.timeout)
                return nil
            case .http(let http):
                let answer = try await container.ask(
                    port: http.port, at: addresses(of: task), http.request, within: readiness.timeout)
                return http.fault(in: answer)
            }
        } catch let failure as Failure { return failure.message } catch { return "\(error)" }
    }

    /// Returns when the task's program listens on these TCP ports, exits, or times out.
    func awaitListener(of task: TaskID, at ports: [UInt16]) async {
        guard let container = container(of: task) else { return }
        var deadline = Clock.now + WorkerLimits.listenTime
        var pause = WorkerLimits.firstListenerPollInterval
        var isPartlyOpen = false
        while Clock.now < deadline, let open = try? container.listeningPorts() {
            let missing = ports.filter { !open.contains($0) }
            if missing.isEmpty { return }
            if missing.count < ports.count, !isPartlyOpen {
                isPartlyOpen = true
                deadline = min(deadline, Clock.now + WorkerLimits.furtherListenTime)
            }
            do { try await Task.sleep(for: pause) } catch { return }
            pause = min(pause * 2, WorkerLimits.maxListenerPollInterval)
        }
    }

    private func addresses(of task: TaskID) -> [IPv4Address] { records[task]?.task.networks.map(\.address) ?? [] }

    /// Enables or disables forwarding from this node's ports to the task.
    func admit(_ task: TaskID, _ isReady: Bool) async {
        do {
            try await network.admit(task, isReady)
        } catch { log.error("ports of this node that lead to task \(task): \(error)") }
    }
}
