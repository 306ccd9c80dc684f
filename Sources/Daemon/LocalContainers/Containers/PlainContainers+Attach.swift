import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import EnginePorts
import Glibc
import LinuxSystem
import Logging
import Primitives
import WorkerNode

extension PlainContainers {
    /// Attaches to a running container or to one that has yet to start: clients attach first, so that they miss no
    /// output.
    func attach(_ id: ContainerID, _ request: AttachRequest) async throws -> ProgramStreams {
        let isTerminal = kept[id]?.definition.config.Tty ?? false
        guard let container = await attachable(id) else {
            // The start request that follows reports the error.
            return .socket(try PlainContainers.closedStream(), isTerminal: isTerminal)
        }
        publish("attach", of: id)
        return .socket(
            try await container.attach(input: request.input, output: request.output, error: request.error),
            isTerminal: isTerminal)
    }

    /// Returns the running container, or creates one that waits to be started. Returns nil if creation fails.
    private func attachable(_ id: ContainerID) async -> Container? {
        await noteEnd(of: id)
        if let process = running[id] { return process }
        do {
            let made = try await made(id).value
            expectStart(id)
            return made.container
        } catch {
            making[id] = nil
            return nil
        }
    }

    /// Kills a container that was created for an attach if the client does not start it in time.
    private func expectStart(_ id: ContainerID) {
        guard let task = making[id] else { return }
        Task { await self.giveUp(task, of: id) }
    }

    private func giveUp(_ task: Task<ContainerHost.Made, any Error>, of id: ContainerID) async {
        do {
            try await Clock.sleep(for: .seconds(ContainerLimits.startSeconds))
            guard making[id] == task else { return }
            making[id] = nil
            let made = try await task.value
            try await made.container.kill()
        } catch { log.debug("container \(id) was not started, and not ended: \(error)") }
    }

    private static func closedStream() throws(Failure) -> SharedDescriptor {
        var ends: [Int32] = [-1, -1]
        guard socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0, &ends) == 0 else {
            throw Failure(.resourceExhausted, "cannot make a socket: \(Errno.current)")
        }
        close(ends[1])
        return SharedDescriptor(OwnedDescriptor(adopting: ends[0]))
    }

    /// - Parameter request: nil if the exec has exited.
    func publishExec(
        _ action: String, in container: String, _ exec: String, _ request: APIExecRequest?, exitCode: Int32? = nil
    ) {
        guard let id = ContainerID(container) else { return }
        var attributes = ["execID": exec]
        if let exitCode { attributes["exitCode"] = "\(exitCode)" }
        let command = request.map { ": " + $0.arguments.joined(separator: " ") } ?? ""
        publish(action + command, of: id, attributes)
    }
}
