import AgentCore
import DockerSchema
import LinuxSystem
import Primitives
import Synchronization

/// A container as the user of volumes.
public struct VolumeUser: Hashable, Sendable, Codable {
    public enum Kind: String, Hashable, Sendable, Codable {
        /// A service's container: it runs once, and its volumes are free after it exits.
        case task
        /// A plain container: it may be restarted, and keeps its volumes until it is removed.
        case container
    }

    public var kind: Kind
    /// The container's id.
    public var id: String
    /// The name shown in messages.
    public var name: String
    /// Set for a command, which leaves its service's slot on record as the last user.
    package var isGuest: Bool?

    public init(_ kind: Kind, id: String, name: String) {
        self.kind = kind
        self.id = id
        self.name = name
    }
}

/// One volume of a container.
package struct VolumeClaim: Hashable, Codable {
    package var volume: String
    /// The mount point in the container.
    package var target: String
    var copiesImageContent: Bool
    /// The volume is removed with the container.
    var isAnonymous: Bool
    /// The mount's id for a plugin, or the volume's name for a `local` mount; nil for a plain directory, or while not
    /// mounted for this container. Set before mounting, and cleared after unmounting.
    package var mount: String?
    /// The plugin's mount point while it is mounted.
    package var folder: String?
    /// See ``VolumeRequest/filledSubpath``.
    var filledSubpath: String?
    /// Nil in the claims of a daemon before 0.6.0.
    package var isReadOnly: Bool?
}

/// An unmount that has not reached its plugin.
struct PendingUnmount: Hashable, Codable {
    var driver: String
    var volume: String
    var mount: String
}

package struct ContainerVolumes: Hashable, Codable {
    package var version = 1
    package var user: VolumeUser
    package var claims: [VolumeClaim] = []
    var owed: [PendingUnmount] = []
    /// Set for an exited task, which then holds only its anonymous volumes.
    var hasEnded = false

    /// Whether the claim keeps the volume from being removed.
    func holds(_ claim: VolumeClaim) -> Bool { !hasEnded || claim.isAnonymous || claim.mount != nil }
}

/// The containers' volume claims, persisted as one file per container, because containers outlive the daemon.
package final class VolumeClaims: Sendable {
    private let folder: String
    private let known = Mutex<[String: ContainerVolumes]>([:])
    /// The containers that wait for a predecessor; see ``SlotVolumes/Use/prepared``. They do not outlive the daemon.
    /// This lock is taken before that of `known`.
    private let prepared = Mutex<Set<String>>([])

    init(folder: String) {
        self.folder = folder
    }

    /// Loads the claims of an earlier run of the daemon.
    ///
    /// - Returns: the unreadable files, which are dropped. A power failure can damage those of tasks, whose containers
    ///   it also ends.
    func load() throws(Failure) -> [String] {
        var faults: [String] = []
        var found: [String: ContainerVolumes] = [:]
        do throws(Errno) {
            try File.createFolders(folder, mode: 0o700)
            for name in try File.names(in: folder) {
                let path = "\(folder)/\(name)"
                // Left by a daemon that was killed while writing; the previous file is still valid.
                if name.hasSuffix(".new") {
                    try File.remove(path)
                    continue
                }
                let bytes = try File.read(path, maximumBytes: VolumeLimits.recordBytes)
                if let record = try? DockerJSON.decode(ContainerVolumes.self, from: bytes), record.version == 1 {
                    found[record.user.id] = record
                } else {
                    faults.append(path)
                    try File.remove(path)
                }
            }
        } catch { throw Failure(.internal, "cannot read \(folder): \(error)") }
        known.withLock { $0 = found }
        return faults
    }

    package subscript(container: String) -> ContainerVolumes? { known.withLock { $0[container] } }

    /// Ordered by the containers' ids.
    var all: [ContainerVolumes] { known.withLock { $0.sorted { $0.key < $1.key }.map(\.value) } }

    /// Updates a container's record in memory and on disk; an empty record is removed.
    ///
    /// - Parameter isDurable: whether the change must survive a power failure.
    func change(
        _ user: VolumeUser, isDurable: Bool, _ body: (inout ContainerVolumes) -> Void
    ) throws(Failure) {
        // Written under the lock: two volumes of one container may change at once.
        let fault = known.withLock { known -> Failure? in
            var record = known[user.id] ?? ContainerVolumes(user: user)
            body(&record)
            guard record != known[user.id] else { return nil }
            let isEmpty = record.claims.isEmpty && record.owed.isEmpty
            let path = "\(folder)/\(user.id)"
            do {
                if isEmpty {
                    try File.remove(path)
                } else {
                    try File.replace(path, with: try DockerJSON.encode(record), isDurable: isDurable)
                }
            } catch { return Failure(.internal, "cannot write \(path): \(error)") }
            known[user.id] = isEmpty ? nil : record
            known.assertSound()
            return nil
        }
        if let fault { throw fault }
    }

    /// Records that a task has exited. That holds even if the write fails, or else its volumes could not leave a full
    /// disk; the next daemon learns it from the container.
    func noteEnd(of user: VolumeUser) throws(Failure) {
        defer {
            known.withLock { $0[user.id]?.hasEnded = true }
            setPrepared(false, user.id)
        }
        try change(user, isDurable: false) { $0.hasEnded = true }
    }

    /// The containers that keep a volume from being removed, sorted by name.
    func users(of volume: String) -> [VolumeUser] {
        all.filter { record in record.claims.contains { $0.volume == volume && record.holds($0) } }.map(\.user)
            .sorted { ($0.name, $0.id) < ($1.name, $1.id) }
    }

    /// The containers that use a volume or may still start with it, sorted by id.
    package func activeUsers(of volume: String) -> [VolumeUser] {
        all.filter { !$0.hasEnded && $0.claims.contains { $0.volume == volume } }.map(\.user)
    }

    /// The number of containers that have a volume. Exited tasks count for as long as the managers keep them.
    func holders(of volume: String) -> Int {
        known.withLock { $0.values.count { record in record.claims.contains { $0.volume == volume } } }
    }

    func setPrepared(_ isPrepared: Bool, _ container: String) {
        prepared.withLock { if isPrepared { $0.insert(container) } else { $0.remove(container) } }
    }

    /// The claim that tasks besides `container` have on a volume of their slot.
    func use(of volume: String, besides container: String) -> SlotVolumes.Use {
        let waiting = prepared.withLock { $0 }
        let others = tasks(with: volume, besides: container)
        if others.isEmpty { return .unused }
        return others.allSatisfy { waiting.contains($0.id) } ? .prepared : .writer
    }

    /// Makes the container the writer of all its anonymous volumes in one step, so that only one of two prepared
    /// containers starts.
    ///
    /// - Returns: nil if it has succeeded; otherwise the task that writes to one of them, and that volume's target.
    func beginWriting(_ container: String) -> (writer: VolumeUser, target: String)? {
        let own = (self[container]?.claims ?? []).filter(\.isAnonymous)
        return prepared.withLock { prepared -> (writer: VolumeUser, target: String)? in
            for claim in own {
                for other in tasks(with: claim.volume, besides: container) where !prepared.contains(other.id) {
                    return (writer: other, target: claim.target)
                }
            }
            prepared.remove(container)
            return nil
        }
    }

    /// The other tasks that have the anonymous volume and have not ended.
    private func tasks(with volume: String, besides container: String) -> [VolumeUser] {
        all.filter { record in
            record.user.kind == .task && record.user.id != container && !record.hasEnded
                && record.claims.contains { $0.volume == volume && $0.isAnonymous }
        }.map(\.user)
    }

    /// Whether the volume has any mount except for that of `container` at `target`.
    func isMounted(_ volume: String, besides container: String = "", _ target: String = "") -> Bool {
        all.contains { record in
            record.claims.contains { claim in
                claim.volume == volume && claim.mount != nil
                    && !(record.user.id == container && claim.target == target)
            }
        }
    }
}

extension [String: ContainerVolumes] {
    /// Checks the invariants after every change. Does nothing unless ``Invariants`` are checked.
    fileprivate func assertSound() {
        invariant(contradiction == nil, "the claims of volumes contradict each other: \(contradiction ?? "")")
    }

    /// Describes a violated invariant of the claims; nil if all hold.
    var contradiction: String? {
        for (container, record) in self {
            let name = record.user.name
            if record.user.id != container { return "container \(record.user.id) is found as \(container)" }
            if record.claims.isEmpty, record.owed.isEmpty { return "container \(name) is kept without a volume" }
            if Set(record.claims.map(\.target)).count < record.claims.count {
                return "container \(name) has two volumes in one place"
            }
            if let claim = record.claims.first(where: { $0.folder != nil && $0.mount == nil }) {
                return "container \(name) has volume \(claim.volume) in a folder, and it is not mounted"
            }
            if record.hasEnded, record.user.kind == .container {
                return "container \(name) may be started again, and its volumes are given up"
            }
        }
        return nil
    }
}
