import AgentCore
import ClusterModel
import ContainerFiles
import ContainerRuntime
package import DockerSchema
import Dockerfile
package import ImageBuild
import ImageStore
import LaunchProtocol
import LinuxSystem
package import Logging
import Primitives
import WorkerNode

/// Runs Dockerfile commands. The containers are created like plain containers, but are not registered anywhere. They
/// are removed with their build or, if `swarmd` exits first, at its next start.
package struct BuildContainers: CommandRunner {
    let maker: ContainerMaker
    /// Resource limits and name settings from the build request.
    let host: Docker.HostConfig
    let labels: [String: String]
    /// Whether a deployer has ordered the build.
    let isConfined: Bool
    let log: Logger

    package init(
        maker: ContainerMaker, host: Docker.HostConfig, labels: [String: String], isConfined: Bool, log: Logger
    ) {
        self.maker = maker
        self.host = host
        self.labels = labels
        self.isConfined = isConfined
        self.log = log
    }

    package func run(_ command: BuildStepCommand, said: @escaping @Sendable (String) -> Void) async throws
        -> EndedCommand
    {
        var random = SystemRandomNumberGenerator()
        let id = ContainerID(using: &random)
        let kept = try container(id, command)
        do {
            let end = try await run(kept, command, said)
            let own = maker.runtime.folder(of: kept.id)
            return EndedCommand(
                exitCode: end.exitCode, reason: end.reason,
                tree: ContainerTree(
                    name: kept.name, layers: command.layers, upper: own + "/upper", work: own + "/work"),
                discard: { await remove(id) })
        } catch {
            await remove(id)
            throw error
        }
    }

    /// The container for a command, with Docker's defaults for all unspecified settings.
    private func container(_ id: ContainerID, _ command: BuildStepCommand) throws -> StoredContainer {
        var definition = Docker.ContainerCreate(config: Docker.ContainerConfig(), HostConfig: host)
        definition.config.Image = "a build's step"
        definition.config.Cmd = Docker.Words(command.arguments)
        definition.config.Env = command.environment
        definition.config.User = command.user
        definition.config.WorkingDir = command.workingDirectory
        definition.config.Hostname = command.hostname
        definition.config.Labels = labels
        // Auto-remove marks the container as transient: its files are read once after it exits, and need not survive a
        // power failure.
        definition.HostConfig?.AutoRemove = true
        if command.isPrivileged { definition.HostConfig?.Privileged = true }
        switch command.network {
        case .standard: break
        case .none: definition.HostConfig?.NetworkMode = "none"
        case .host: definition.HostConfig?.NetworkMode = "host"
        }
        let record = try PlainContainer.Record(
            id: id, name: "build-\(id.description.prefix(12))", created: Clock.wallTime, definition: definition)
        return StoredContainer(
            record, image: ContentDigest(hashing: []).description, definition: definition, inheritedMounts: [])
    }

    private func run(
        _ kept: StoredContainer, _ command: BuildStepCommand, _ said: @escaping @Sendable (String) -> Void
    ) async throws -> (exitCode: Int32, reason: String) {
        do {
            let made = try await maker.make(kept, [:], layers: command.layers, isConfined: isConfined) {
                configuration in
                // As in BuildKit, a step sees only the files that its image will have.
                configuration.hasMarkers = false
                configuration.mounts += command.mounts
                configuration.files += command.files
                configuration.outOfMemoryScoreAdjustment = OutOfMemoryPolicy.buildScore
            }
            try await maker.start(made)
            let record = try await withTaskCancellationHandler {
                async let reading: Void = BuildContainers.read(made.container.log, said)
                let record = try await maker.host.awaitEnd(of: made.container, made.task.id, named: kept.name)
                await reading
                return record
            } onCancel: {
                Task { _ = try? await made.container.kill() }
            }
            try Task.checkCancellation()
            let reason =
                record.wasOutOfMemory ? "it was killed because memory ran out" : record.failure.map { "\($0)" } ?? ""
            return (record.exitCode, reason)
        } catch let failure as LaunchFailure {
            // A command that cannot be launched is an error of the Dockerfile.
            return (failure.exitCode, "\(failure)")
        }
    }

    /// Passes on log lines until the container has exited and all its output is read.
    private static func read(_ log: ContainerLog, _ said: @Sendable (String) -> Void) async {
        var pieces: [ContainerLogEntry.Stream: [UInt8]] = [:]
        var entries = log.entries(follow: true).makeAsyncIterator()
        while let entry = try? await entries.next() {
            pieces[entry.stream, default: []] += entry.text
            guard entry.text.last == UInt8(ascii: "\n"), let line = pieces.removeValue(forKey: entry.stream) else {
                continue
            }
            said(text(line.dropLast()))
        }
        for line in pieces.values where !line.isEmpty { said(text(line[...])) }
    }

    /// Returns the text after the last carriage return, which is the final state of a progress bar.
    private static func text(_ line: ArraySlice<UInt8>) -> String {
        let line = line.last == UInt8(ascii: "\r") ? line.dropLast() : line
        let last = line.split(separator: UInt8(ascii: "\r")).last ?? []
        return String(decoding: last, as: UTF8.self)
    }

    /// Removes the container in a new task: the build's task is cancelled when its client disconnects, and would not
    /// wait for the container to exit.
    private func remove(_ id: ContainerID) async { await Task { await removeAll(id) }.value }

    private func removeAll(_ id: ContainerID) async {
        do {
            try await maker.remove(id, withVolumes: true)
        } catch { log.error("cannot remove the temporary container of a build step: \(error)") }
    }
}
