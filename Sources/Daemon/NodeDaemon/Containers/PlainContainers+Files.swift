import AgentCore
import ContainerRuntime
import LinuxSystem
import Primitives
import WorkerNode

/// A container's writable overlayfs directory can be mounted only once at a time: by the container's process or, if
/// there is none, by a copy operation.
extension PlainContainers {
    /// Copies files into a container. No new process is started for the container meanwhile.
    ///
    /// - Parameter body: receives the container's process, or nil if it has none.
    func copyFiles(into id: ContainerID, _ body: @Sendable (ProcessIdentity?) async throws -> Void) async throws {
        var process = await process(withFilesOf: id)
        while process == nil, copies[id] != nil {
            try await awaitCopies(into: id)
            process = await self.process(withFilesOf: id)
        }
        copies[id, default: 0] += 1
        defer { copies[id] = copies[id].flatMap { $0 > 1 ? $0 - 1 : nil } }
        try await body(process)
    }

    /// The container's process, including one that is created but not started yet.
    private func process(withFilesOf id: ContainerID) async -> ProcessIdentity? {
        while running[id] == nil, let task = making[id] {
            if let made = try? await task.value { return made.container.process }
            // Creation failed. The caller that requested it has received the error.
            if making[id] == task { making[id] = nil }
        }
        return running[id]?.process
    }

    func awaitCopies(into id: ContainerID) async throws {
        let deadline = Clock.now + .seconds(ContainerLimits.copySeconds)
        while copies[id] != nil {
            guard Clock.now < deadline else {
                throw Failure(
                    .conflict, "files are still being copied into container \(id): try again when that has ended")
            }
            try await Task.sleep(for: ContainerLimits.copyPollInterval)
        }
    }
}
