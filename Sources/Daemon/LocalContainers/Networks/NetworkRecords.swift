import ClusterModel
import DockerSchema
import LinuxSystem
import Primitives

/// Persists local networks and their members. These files are the only copy.
struct NetworkRecords: Sendable {
    /// A file's content.
    private struct Stored: Codable {
        var version: Int
        var network: Docker.Network
    }

    private static let version = 1
    private static let suffix = ".json"

    let folder: String
    private var containers: String { folder + "/containers" }

    init(folder: String) throws(Failure) {
        self.folder = folder
        do throws(Errno) { try File.createFolders(folder + "/containers", mode: 0o700) } catch {
            throw Failure(.unavailable, "cannot make \(folder)/containers", cause: error)
        }
    }

    func save(_ network: NetworkDefinition) throws(Failure) {
        let stored = Stored(version: NetworkRecords.version, network: network.docker)
        try write(stored, to: folder, network.id, isDurable: true)
    }

    func remove(_ network: NetworkDefinition) throws(Failure) { try remove(folder, network.id) }

    /// - Parameter isDurable: false for a running container's addresses, which need not survive a reboot.
    func save(_ member: NetworkMember, of container: TaskID, isDurable: Bool) throws(Failure) {
        try write(member, to: containers, container.description, isDurable: isDurable)
    }

    func removeMember(_ container: TaskID) throws(Failure) { try remove(containers, container.description) }

    /// - Parameter onProblem: called for each unusable file. The other files are still loaded.
    func load(onProblem: (Failure) -> Void) throws(Failure) -> NetworkTable {
        var networks: [NetworkDefinition] = []
        for (_, file) in try files(folder) {
            do throws(Failure) {
                let stored = try read(file, as: Stored.self)
                try check(stored.version, NetworkRecords.version, file)
                networks.append(try NetworkDefinition(stored: stored.network))
            } catch { onProblem(error) }
        }
        var members: [TaskID: NetworkMember] = [:]
        for (name, file) in try files(containers) {
            do throws(Failure) {
                guard let container = TaskID(name) else { continue }
                let member = try read(file, as: NetworkMember.self)
                try check(member.version, NetworkMember.version, file)
                members[container] = member
            } catch { onProblem(error) }
        }
        return NetworkTable(networks, members: members)
    }

    private func check(_ found: Int, _ known: Int, _ file: String) throws(Failure) {
        guard found <= known else {
            throw Failure(
                .failedPrecondition,
                "\(file) is of version \(found), this swarmd reads up to \(known): start the newer one again")
        }
    }

    private func files(_ folder: String) throws(Failure) -> [(name: String, path: String)] {
        do throws(Errno) {
            return try File.names(in: folder).filter { $0.hasSuffix(NetworkRecords.suffix) }
                .map { (String($0.dropLast(NetworkRecords.suffix.count)), "\(folder)/\($0)") }
        } catch { throw Failure(.unavailable, "cannot read \(folder)", cause: error) }
    }

    private func read<Value: Codable>(_ path: String, as type: Value.Type) throws(Failure) -> Value {
        do {
            return try DockerJSON.decode(
                type, from: try File.read(path, maximumBytes: LocalNetworkLimits.recordBytes))
        } catch {
            throw Failure(
                .dataLoss, "\(path) cannot be read: move it away, and make what it described anew", cause: error)
        }
    }

    private func write(
        _ value: some Encodable, to folder: String, _ name: String, isDurable: Bool
    ) throws(Failure) {
        let path = "\(folder)/\(name)\(NetworkRecords.suffix)"
        do {
            try File.replace(path, with: try DockerJSON.encode(value), mode: 0o600, isDurable: isDurable)
        } catch { throw Failure(.unavailable, "cannot write \(path)", cause: error) }
    }

    private func remove(_ folder: String, _ name: String) throws(Failure) {
        let path = "\(folder)/\(name)\(NetworkRecords.suffix)"
        do throws(Errno) { try File.remove(path) } catch {
            throw Failure(.unavailable, "cannot remove \(path)", cause: error)
        }
    }
}
