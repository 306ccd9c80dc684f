import Archives
import AsyncHTTPClient
import ClusterModel
import DockerSchema
import NIOCore
import Operations
import StackClient
import SwarmClient
import Synchronization

/// Temporary containers through which a migration reads and writes a node's volumes.
struct MigrationHelpers {
    /// On every temporary container and service. The next command removes those that a killed one has left.
    static let label = OwnLabel.migrationHelper.name
    /// On a volume or holding container that a migration has created: its journal's ID. No other volume is ever removed.
    static let ownerLabel = OwnLabel.migration.name
    /// An image without files, for containers that never start: the archive routes need no program.
    private static let emptyImage = (repository: "swarm-migration", tag: "empty")
    private static var emptyImageName: String { "\(emptyImage.repository):\(emptyImage.tag)" }
    private static let mountPoint = "/volume"

    let engine: EngineClient

    /// Removing a container also ends a copy or a deletion that a killed command has left running in it.
    func removeLeftovers() async throws {
        for container in try await containers(labelled: Self.label) { try await remove(container.Id) }
    }

    private func containers(labelled filter: String) async throws -> [Docker.ContainerSummary] {
        try await engine.get(["containers", "json"], try EngineClient.filters([("label", filter)]) + [("all", "1")])
    }

    /// Fails silently while a holding container still uses the image.
    func removeEmptyImage() async { _ = try? await engine.send("DELETE", ["images", Self.emptyImageName]) }

    func addEmptyImage() async throws {
        guard try await engine.ifPresent(["images", Self.emptyImageName, "json"], as: Docker.Empty.self) == nil else {
            return
        }
        let archive = TarEntry(path: "volume/", kind: .folder, mode: 0o755).header + TarEntry.end
        let progress = try await engine.stream(
            "POST", ["images", "create"],
            [("fromSrc", "-"), ("repo", Self.emptyImage.repository), ("tag", Self.emptyImage.tag)],
            headers: [("Content-Type", "application/x-tar")], body: .bytes(ByteBuffer(bytes: archive)))
        try await ProgressLines.print(progress, isQuiet: true)
    }

    /// - Parameter volume: empty for an anonymous one.
    private func create(
        image: String, command: [String], volume: String, labels: [String: String] = [MigrationHelpers.label: "true"]
    ) async throws -> String {
        var config = Docker.ContainerConfig()
        (config.Image, config.Entrypoint, config.User, config.Labels) = (image, Docker.Words(command), "0:0", labels)
        config.Healthcheck = Self.noHealthCheck
        var host = Docker.HostConfig()
        host.NetworkMode = "none"
        // With `userns-remap`, only volumes without shifted owners move, and a remapped root could not empty them.
        if engine.isDocker { host.UsernsMode = "host" }
        host.LogConfig = Docker.LogConfig(driver: "none")
        var mount = Docker.Mount(mountType: "volume", Source: volume, Target: Self.mountPoint)
        mount.VolumeOptions = Docker.VolumeOptions(NoCopy: true)
        host.Mounts = [mount]
        let request = Docker.ContainerCreate(config: config, HostConfig: host)
        return try await engine.post(["containers", "create"], [], request, as: Docker.ContainerCreated.self).Id
    }

    static var noHealthCheck: Docker.HealthConfig {
        var check = Docker.HealthConfig()
        check.Test = ["NONE"]
        return check
    }

    /// `v` only removes the anonymous volumes that the helper's image declares, never one that is mounted by name.
    private func remove(_ container: String) async throws {
        try await engine.removeIfPresent(["containers", container], [("force", "1"), ("v", "1")])
    }

    /// Keeps Docker from deleting an anonymous volume with its task, by a container that uses it.
    func hold(_ volume: String, owner: String) async throws {
        let holders = try await containers(labelled: "\(Self.ownerLabel)=\(owner)")
        if holders.contains(where: { $0.mounts(volume: volume) }) { return }
        try await require(volume)
        try await addEmptyImage()
        _ = try await create(
            image: Self.emptyImageName, command: ["none"], volume: volume, labels: [Self.ownerLabel: owner])
    }

    /// Removes the holding containers, but not their volumes.
    func releaseHeldVolumes(owner: String) async throws {
        for holder in try await containers(labelled: "\(Self.ownerLabel)=\(owner)") {
            try await engine.removeIfPresent(["containers", holder.Id])
        }
    }

    /// Mounting a missing volume would create an empty one.
    private func require(_ volume: String) async throws {
        guard try await engine.ifPresent(["volumes", volume], as: Docker.Empty.self) == nil else { return }
        throw CommandFailure("volume \(volume) no longer exists at \(engine.address)")
    }

    // MARK: Volumes

    /// Removes a volume if this migration has created it.
    ///
    /// - Returns: false if another volume has the name.
    @discardableResult
    func removeOwn(_ volume: String, owner: String) async throws -> Bool {
        guard let present = try await engine.ifPresent(["volumes", volume], as: Docker.Volume.self) else { return true }
        guard present.Labels?[Self.ownerLabel] == owner else { return false }
        try await engine.removeIfPresent(["volumes", volume])
        return true
    }

    /// Creates an empty volume, in place of a partial copy that an interrupted command has left.
    func createAnew(_ volume: String, labels: [String: String], owner: String) async throws {
        guard try await removeOwn(volume, owner: owner) else {
            throw CommandFailure("volume \(volume) exists at \(engine.address), and is not overwritten: remove it")
        }
        let labels = labels.merging([Self.ownerLabel: owner]) { $1 }
        try await engine.send("POST", ["volumes", "create"], [], Docker.VolumeCreate(Name: volume, Labels: labels))
    }

    /// Streams a volume into an empty one, with the owner and mode of its root folder.
    ///
    /// - Parameter isLocal: whether both daemons are on this machine.
    /// - Returns: the size in bytes.
    func copy(
        _ volume: String, to other: MigrationHelpers, as name: String, isLocal: Bool, expecting size: Int64? = nil
    )
        async throws -> Int64
    {
        @Sendable func report(_ bytes: Int64) {
            let total = size.map { " of " + Humanize.size(max($0, bytes)) } ?? ""
            Console.error("Copying volume \(volume): \(Humanize.size(bytes))\(total)")
        }
        try await require(volume)
        if isLocal, let folders = try await FolderCopy(volume, at: engine, to: name, at: other.engine) {
            return try await folders.run(report: report)
        }
        try await addEmptyImage()
        try await other.addEmptyImage()
        let source = try await create(image: Self.emptyImageName, command: ["none"], volume: volume)
        let target = try await other.create(image: Self.emptyImageName, command: ["none"], volume: name)
        let archive = try await engine.stream("GET", ["containers", source, "archive"], [("path", Self.mountPoint)])
        let survey = ArchiveSurvey(archive)
        // Docker locks the container until its archive is read or abandoned.
        defer { survey.close() }
        let checked = AsyncThrowingStream { try await survey.next(report: report) }
        let answer = try await other.engine.stream(
            "PUT", ["containers", target, "archive"], [("path", "/")], headers: [("Content-Type", "application/x-tar")],
            body: .stream(checked, length: .unknown))
        for try await _ in answer {}
        // Daemons accept an archive that breaks off between two files.
        guard let bytes = survey.completeBytes else {
            throw CommandFailure("the archive of volume \(volume) from \(engine.address) is incomplete")
        }
        try await remove(source)
        try await other.remove(target)
        return bytes
    }

    // MARK: Programs

    /// Fails if a file is left. BusyBox's `find` may lack `-delete`.
    private static let emptying =
        "find \(mountPoint) -mindepth 1 -maxdepth 1 -exec rm -rf {} + && test -z \"$(find \(mountPoint) -mindepth 1)\""

    /// Returns an image of the node in which all helpers' commands work; nil if there is none.
    ///
    /// - Parameter names: the images to try, in this order.
    func shellImage(among names: [String]) async throws -> String? {
        let test = ["sh", "-c", "cat /dev/null >\(Self.mountPoint)/file && sleep 0 && \(Self.emptying)"]
        for name in names.prefix(MigrationLimits.helperImageAttempts) {
            do {
                if try await run(test, image: name, volume: "", within: .seconds(MigrationLimits.answerSeconds)) == 0 {
                    return name
                }
            } catch let failure as CommandFailure where failure.httpStatus != nil {
                continue
            }
        }
        return nil
    }

    /// Deletes a volume's files. The volume itself stays, with its labels.
    func empty(_ volume: String, image: String, within limit: Duration?) async throws {
        let status = try await run(["sh", "-c", Self.emptying], image: image, volume: volume, within: limit)
        guard status == 0 else {
            throw CommandFailure(
                "cannot empty the volume \(volume) at \(engine.address): its helper exited with \(status)")
        }
    }

    private func run(_ command: [String], image: String, volume: String, within limit: Duration?) async throws -> Int {
        let container = try await create(image: image, command: command, volume: volume)
        do {
            try await engine.send("POST", ["containers", container, "start"])
            var status: Int?
            try await MigrationWait(limit: limit).until("a helper container has not ended") {
                let state = try await engine.get(["containers", container, "json"], as: JSONValue.self)["State"]
                if state?["Running"] == .bool(false), case .integer(let code)? = state?["ExitCode"] {
                    status = Int(code)
                }
                return status == nil ? [engine.address] : []
            }
            try await remove(container)
            return status ?? -1
        } catch {
            try? await remove(container)
            throw error
        }
    }
}

/// Passes a tar archive on, and tells whether it was complete.
private final class ArchiveSurvey: Sendable {
    /// Only one task reads at a time. Releasing the iterator ends its request.
    private final class Source: @unchecked Sendable {
        var pieces: HTTPClientResponse.Body.AsyncIterator
        init(_ body: HTTPClientResponse.Body) { pieces = body.makeAsyncIterator() }
    }

    private let source: Mutex<Source?>
    private let state = Mutex((reader: TarReader(), bytes: Int64(0), reportedAt: ContinuousClock.now))

    init(_ body: HTTPClientResponse.Body) { source = Mutex(Source(body)) }

    func close() { source.withLock { $0 = nil } }

    /// - Parameter report: gets the bytes so far, at intervals.
    func next(report: (Int64) -> Void) async throws -> ByteBuffer? {
        guard let piece = try await source.withLock({ $0 })?.pieces.next() else { return nil }
        try state.withLock { state in
            _ = try state.reader.add(piece)
            state.bytes += Int64(piece.readableBytes)
            guard .now - state.reportedAt >= MigrationLimits.progressInterval else { return }
            state.reportedAt = .now
            report(state.bytes)
        }
        return piece
    }

    var completeBytes: Int64? { state.withLock { $0.reader.isComplete ? $0.bytes : nil } }
}

/// Polls for a condition.
struct MigrationWait {
    /// Nil for no limit.
    var limit: Duration?

    /// - Parameter open: returns what is still missing.
    func until(_ failure: String, _ open: () async throws -> [String]) async throws {
        let start = ContinuousClock.now
        while case let missing = try await open(), !missing.isEmpty {
            if let limit, ContinuousClock.now - start >= limit {
                throw CommandFailure(
                    "\(failure) after \(Humanize.seconds(limit)): " + missing.joined(separator: "; "), status: .timedOut
                )
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}
