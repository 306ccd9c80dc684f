import CommandSupport
import DockerSchema
import Glibc
import SwarmClient

/// A temporary container of a command. It is also removed if a signal terminates the command.
struct TemporaryContainer {
    /// The container's API path.
    let path: [String]
    private let engine: EngineClient

    init(_ definition: Docker.ContainerCreate, _ engine: EngineClient) async throws {
        // Catch signals first, so that none can terminate the process between creation and removal.
        let signals = ProcessSignals([SIGHUP, SIGINT, SIGTERM])
        let created = try await engine.post(
            ["containers", "create"], [], definition, as: Docker.ContainerCreated.self)
        let path = ["containers", created.Id]
        self.path = path
        self.engine = engine
        // Runs until the process exits.
        Task {
            var isLeaving = false
            for await number in signals.numbers {
                // A second signal exits without waiting for the daemon.
                if isLeaving { ProcessEnd.leave(128 + number) }
                isLeaving = true
                Task<Void, Never> {
                    _ = try? await TemporaryContainer.remove(path, engine)
                    ProcessEnd.leave(128 + number)
                }
            }
        }
    }

    func remove() async throws { try await TemporaryContainer.remove(path, engine) }

    private static func remove(_ path: [String], _ engine: EngineClient) async throws {
        try await engine.send("DELETE", path, [("v", "1")])
    }
}
