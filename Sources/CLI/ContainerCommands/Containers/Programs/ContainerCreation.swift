import AsyncHTTPClient
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import StackClient
import SwarmClient

/// Creates a container from the options, and pulls its image if needed.
struct ContainerCreation {
    var engine: EngineClient
    var options: CreateOptions

    /// - Returns: the new container's id.
    func create(_ definition: Docker.ContainerCreate) async throws -> String {
        warn(definition)
        let image = definition.config.Image ?? ""
        let file = try IDFile(options.cidfile)
        do {
            if options.pull == .always { try await pull(image) }
            let created = try await createPulling(definition, image)
            for warning in created.Warnings ?? [] { Console.error("WARNING: \(warning)") }
            try file?.write(created.Id)
            return created.Id
        } catch {
            file?.remove()
            throw error
        }
    }

    private func createPulling(_ definition: Docker.ContainerCreate, _ image: String) async throws
        -> Docker.ContainerCreated
    {
        let query =
            (options.name.map { [("name", $0)] } ?? []) + (options.platform.map { [("platform", $0)] } ?? [])
        do {
            return try await engine.post(["containers", "create"], query, definition)
        } catch let failure as CommandFailure where failure.httpStatus == 404 && options.pull == .missing {
            // The 404 may also mean a missing network or container.
            guard try await isMissing(image) else { throw failure }
            if !options.quiet { Console.error("Unable to find image '\(image)' locally") }
            try await pull(image)
            return try await engine.post(["containers", "create"], query, definition)
        }
    }

    private func isMissing(_ image: String) async throws -> Bool {
        do {
            try await engine.send("GET", ["images", image, "json"])
            return false
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            return true
        }
    }

    /// Pulls the image. Progress goes to standard error, because standard output is for the program or the container
    /// ID.
    private func pull(_ image: String) async throws {
        let platform = options.platform.map { [("platform", $0)] } ?? []
        let body = try await engine.stream(
            "POST", ["images", "create"], EngineClient.pullQuery(of: image) + platform,
            headers: try options.credentials.choice.ownHeaders(for: image))
        try await ProgressLines.print(body, isQuiet: options.quiet, toError: true)
    }

    private func warn(_ definition: Docker.ContainerCreate) {
        let host = definition.HostConfig
        if host?.OomKillDisable == true, host?.Memory == nil {
            Console.error(
                "WARNING: with --oom-kill-disable and without --memory, the container can use up the machine's memory")
        }
        for server in host?.Dns ?? [] where server.hasPrefix("127.") || server == "::1" {
            Console.error("WARNING: --dns \(server): this address is the container itself, not this machine")
        }
    }
}

/// The file of `--cidfile`, created exclusively.
private struct IDFile {
    let path: String

    /// - Throws: ``CommandFailure`` if the file exists, because it may belong to another container.
    init?(_ path: String?) throws {
        guard let path, !path.isEmpty else { return nil }
        self.path = path
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o644)
        guard descriptor != -1 else {
            let reason = String(cString: strerror(errno))
            throw CommandFailure(
                errno == EEXIST
                    ? "\(path) exists and may belong to another container: remove the file if that container is gone"
                    : "cannot create \(path): \(reason)")
        }
        close(descriptor)
    }

    func write(_ id: String) throws {
        do {
            try Data(id.utf8).write(to: URL(fileURLWithPath: path))
        } catch {
            throw CommandFailure("container \(id) is created, but its ID cannot be written to \(path): \(error)")
        }
    }

    func remove() { unlink(path) }
}
