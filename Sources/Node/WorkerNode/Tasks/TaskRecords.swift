package import AgentCore
import ClusterMessages
import ClusterModel
import ImageStore
import LinuxSystem
import Primitives
import Synchronization

/// The agent's task records, persisted as one file per task so that they survive a daemon restart.
package final class TaskRecords: Sendable {
    private let folder: String
    /// Keyed by the id of the task's current or future container.
    private let known = Mutex<[String: TaskRecord]>([:])

    init(folder: String) throws {
        self.folder = folder
        do {
            try File.createFolders(folder, mode: 0o700)
        } catch { throw Failure(.unavailable, "cannot make \(folder): \(error)") }
    }

    var byContainer: [String: TaskRecord] { known.withLock { $0 } }
    package var all: [TaskRecord] { Array(byContainer.values) }

    subscript(task: TaskID) -> TaskRecord? { record(ofContainer: ContainerTasks.containerID(of: task)) }
    func record(ofContainer id: String) -> TaskRecord? { known.withLock { $0[id] } }

    func note(_ record: TaskRecord) {
        let id = ContainerTasks.containerID(of: record.task.id)
        known.withLock { $0[id] = record }
    }

    func write(_ record: TaskRecord) throws {
        do {
            // Most need no fsync: a power failure ends the container, and the managers know the task's last state.
            try File.replace("\(folder)/\(record.task.id)", with: record.encoded, isDurable: record.isDurable)
        } catch { throw Failure(.internal, "cannot write the task's record: \(error)") }
    }

    func remove(_ task: TaskID) throws {
        let id = ContainerTasks.containerID(of: task)
        known.withLock { _ = $0.removeValue(forKey: id) }
        do throws(Errno) {
            try File.remove("\(folder)/\(task)")
            try File.remove(imageFile(task))
            try File.remove(mountedFile(task))
            try File.remove(stepsFile(task))
        } catch { throw Failure(.internal, "cannot remove \(folder)/\(task): \(error)") }
    }

    /// Tasks that have, or are about to have, a container that has not exited.
    var unended: [TaskRecord] {
        all.filter { record in
            switch record.phase {
            case .preparing, .prepared, .starting, .running, .draining, .stopping: true
            case .accepted, .ended, .removing: false
            }
        }
    }

    /// For each service, the task with a recorded image that finished last.
    var lastEnded: [TaskRecord] {
        var newest: [ServiceID: TaskRecord] = [:]
        for record in all where record.phase == .ended && image(of: record.task.id) != nil {
            let service = record.task.serviceID
            if let known = newest[service], known.status.timestamp >= record.status.timestamp { continue }
            newest[service] = record
        }
        return Array(newest.values)
    }

    // MARK: Images

    private func imageFile(_ task: TaskID) -> String { "\(folder)/\(task).image" }
    private func mountedFile(_ task: TaskID) -> String { "\(folder)/\(task).mounted" }
    /// The file that says for which version and volumes the pre_start steps have completed.
    func stepsFile(_ task: TaskID) -> String { "\(folder)/\(task).steps" }

    /// Records the ids of the container's image and of its mounted images, because their names may later refer to
    /// others.
    func save(image: ContentDigest, mounted: [ContentDigest], of task: TaskID) throws {
        do {
            try File.replace(imageFile(task), with: Array(image.description.utf8), isDurable: false)
            if mounted.isEmpty { return }
            let lines = mounted.map { "\($0)\n" }.joined()
            try File.replace(mountedFile(task), with: Array(lines.utf8), isDurable: false)
        } catch { throw Failure(.internal, "cannot write the task's record: \(error)") }
    }

    func image(of task: TaskID) -> ContentDigest? {
        (try? File.readText(imageFile(task))).flatMap { ContentDigest($0) }
    }

    /// The container's image and the images that it mounts.
    func images(of task: TaskID) -> [ContentDigest] {
        let mounted = (try? File.readText(mountedFile(task))) ?? ""
        return [image(of: task)].compactMap { $0 }
            + mounted.split(separator: "\n").compactMap { ContentDigest(String($0)) }
    }

    /// Loads all records. An unreadable one is dropped, because the managers know what should run here.
    func load() throws -> [TaskRecord] {
        let records: [TaskRecord]
        do {
            let names = try File.names(in: folder)
            records = names.sorted().compactMap { name in
                guard TaskID(name) != nil else { return nil }
                return try? TaskRecord(
                    encoded: try File.read("\(folder)/\(name)", maximumBytes: WorkerLimits.recordBytes))
            }
            // Files that belong to no record are left over from a crash.
            let kept = Set(
                records.flatMap { record in ["", ".image", ".mounted", ".steps"].map { "\(record.task.id)\($0)" } })
            for name in names where !kept.contains(name) { try File.remove("\(folder)/\(name)") }
        } catch { throw Failure(.internal, "cannot read \(folder): \(error)") }
        for record in records { note(record) }
        return records
    }
}

extension TaskRecord {
    /// The stored form: the format version, the phase, `isForgotten`, the task as assigned, and the task again with its
    /// reported status and effective health check and log driver. The environment and registry credentials stay in
    /// memory: a lost container is replaced, never recreated from its record.
    var encoded: [UInt8] {
        var task = task
        task.spec.container.registryAuth = nil
        task.logins = []
        task.spec.container.environment = []
        for hooks in [\ContainerSpec.startSteps, \.startHooks, \.stopHooks] {
            for index in task.spec.container[keyPath: hooks].indices {
                task.spec.container[keyPath: hooks][index].environment = []
            }
        }
        var observed = task
        observed.status = status
        observed.spec.container.healthcheck = healthcheck
        observed.spec.logDriver = logDriver
        var writer = ByteWriter()
        writer.write(UInt8(1))
        writer.write(phase.number)
        writer.write(UInt8(isForgotten ? 1 : 0))
        writer.writePrefixed(bytes: ClusterObject.task(task).encoded())
        writer.writePrefixed(bytes: ClusterObject.task(observed).encoded())
        // Versions before 0.8.0 neither write nor read this end.
        if let probeHost { writer.writePrefixed(bytes: Array(probeHost.utf8)) }
        return writer.bytes
    }

    init(encoded: [UInt8]) throws {
        var reader = ByteReader(encoded)
        let version = try reader.readUInt8()
        guard version == 1 else { throw DecodeError("version \(version) of a task record", offset: 0) }
        let phase = try Phase(number: reader.readUInt8())
        let isForgotten = try reader.readUInt8() == 1
        let task = try ClusterObject(encoded: Array(reader.readPrefixedBytes(maximum: encoded.count)))
        let observed = try ClusterObject(encoded: Array(reader.readPrefixedBytes(maximum: encoded.count)))
        guard case .task(let task) = task, case .task(let observed) = observed else {
            throw DecodeError("a record that is not of a task", offset: 0)
        }
        self.init(task: task, phase: phase, status: observed.status, isForgotten: isForgotten)
        healthcheck = observed.spec.container.healthcheck
        logDriver = observed.spec.logDriver
        probeHost = (try? reader.readPrefixedBytes(maximum: encoded.count)).map { String(decoding: $0, as: UTF8.self) }
    }
}

extension TaskRecord.Phase {
    /// The phases by their number in a record. The second `running` stands for `draining`: such a task is restored as
    /// running and then reconciled again.
    private static let numbered: [Self] = [
        .accepted, .preparing, .prepared, .starting, .running, .running, .stopping, .ended, .removing,
    ]

    fileprivate var number: UInt8 {
        if case .draining = self { 5 } else { UInt8(Self.numbered.firstIndex(of: self) ?? 0) }
    }

    fileprivate init(number: UInt8) throws(DecodeError) {
        guard number < Self.numbered.count else { throw DecodeError("phase \(number) of a task record", offset: 1) }
        self = Self.numbered[Int(number)]
    }
}
