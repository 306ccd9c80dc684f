import DockerSchema
import LinuxSystem
import Logging
import NIOPosix
import Primitives

/// Stores one record file per plain container. It is the only copy, so it must survive a power failure.
struct ContainerRecords: Sendable {
    private let folder: String

    init(folder: String) throws(Failure) {
        self.folder = folder
        do throws(Errno) {
            try File.createFolders(folder, mode: 0o700)
        } catch { throw Failure(.unavailable, "cannot make \(folder): \(error)") }
    }

    private func path(_ id: String) -> String { "\(folder)/\(id).json" }

    func save(_ container: StoredContainer) async throws {
        let path = path(container.id)
        try await NIOThreadPool.singleton.runIfActive {
            let bytes = try DockerJSON.encode(container)
            do throws(Errno) {
                try File.replace(path, with: bytes)
            } catch {
                throw Failure(
                    error == .noSpace ? .resourceExhausted : .internal,
                    "cannot keep the record of container \(container.name) in \(path): \(error)")
            }
        }
    }

    func remove(_ id: String) async throws {
        let path = path(id)
        try await NIOThreadPool.singleton.runIfActive {
            do throws(Errno) {
                try File.remove(path)
                try File.synchronizeFolder(of: path)
            } catch { throw Failure(.internal, "cannot remove \(path): \(error)") }
        }
    }

    /// Loads all records, ordered by id. An unreadable record and its container are left untouched.
    ///
    /// - Returns: the containers, and the ids of the unreadable records.
    func load(_ log: Logger) throws -> (containers: [StoredContainer], unreadable: Set<String>) {
        var containers: [StoredContainer] = []
        var unreadable: Set<String> = []
        let names: [String]
        do throws(Errno) {
            names = try File.names(in: folder)
        } catch { throw Failure(.internal, "cannot read \(folder): \(error)") }
        for name in names where name.hasSuffix(".json") {
            let id = String(name.dropLast(5))
            do {
                containers.append(try read(id))
            } catch {
                log.error("container \(id.prefix(12)) is left alone, its record \(path(id)) cannot be read: \(error)")
                unreadable.insert(id)
            }
        }
        return (containers, unreadable)
    }

    private func read(_ id: String) throws -> StoredContainer {
        let bytes = try File.read(path(id), maximumBytes: ContainerLimits.recordBytes)
        let form = try DockerJSON.decode(Form.self, from: bytes)
        guard form.version <= StoredContainer.currentVersion else {
            throw Failure(
                .failedPrecondition,
                "it has the form \(form.version), this swarmd reads up to \(StoredContainer.currentVersion): start the "
                    + "newer one again")
        }
        let container = try DockerJSON.decode(StoredContainer.self, from: bytes)
        _ = try container.record()
        return container
    }

    private struct Form: Codable { var version: Int }
}
