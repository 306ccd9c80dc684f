import ClusterModel
public import Primitives

/// A state of the cluster that was saved for a recovery kit.
public struct StateSnapshot: Hashable, Sendable {
    /// restic's id; empty until it is stored.
    public var id = ""
    public var time = Timestamp.zero
    public var kit: String
    /// Greater than that of the kit's earlier states, so that their order depends on no clock.
    public var sequence: UInt64
    public var lineage: UInt64
    /// The size of its files, with the images.
    public var bytes: UInt64

    public init(kit: String, sequence: UInt64, lineage: UInt64, bytes: UInt64) {
        (self.kit, self.sequence, self.lineage, self.bytes) = (kit, sequence, lineage, bytes)
    }

    /// Nil for a snapshot of something else.
    init?(id: String, time: String, tags: [String]) {
        func value(_ name: String) -> String? {
            tags.first { $0.hasPrefix(name) }.map { String($0.dropFirst(name.count)) }
        }
        let numbers = ["sequence=", "lineage=", "bytes="].compactMap { value($0).flatMap { UInt64($0) } }
        guard let kit = value("kit="), let time = Timestamp(rfc3339: time), numbers.count == 3 else { return nil }
        self.init(kit: kit, sequence: numbers[0], lineage: numbers[1], bytes: numbers[2])
        (self.id, self.time) = (id, time)
    }

    var tags: [String] { ["kit=\(kit)", "sequence=\(sequence)", "lineage=\(lineage)", "bytes=\(bytes)"] }
}

extension [StateSnapshot] {
    /// The ids of the states that no rule keeps. Another lineage's stay, because its cluster may still run.
    func expired(of lineage: UInt64, now: Timestamp) -> [String] {
        let own = filter { $0.lineage == lineage && $0.time <= now }
        let kept = ResticLimits.keptStates.flatMap { period, count in
            Retention.kept(of: own.map { ($0.id, $0.time) }, count, period)
        }
        return own.map(\.id).filter { !kept.contains($0) }
    }
}

extension Restic {
    /// The states of a kit, oldest first.
    public func states(of kit: String) async throws -> [StateSnapshot] {
        try await listing().states.filter { $0.kit == kit }.sorted { ($0.sequence, $0.time) < ($1.sequence, $1.time) }
    }

    /// Stores `folder`/_data, and returns the snapshot's id.
    public func save(_ state: StateSnapshot, from folder: String, host: String) async throws -> String {
        let arguments = ["backup", "--json", "--host=" + host] + state.tags.map { "--tag=" + $0 }
        let outcome = try await run(arguments + [Self.dataFolder], accepting: [0, Self.incompleteCode]) {
            ($0.folder, $0.isBackground) = (folder, true)
        }
        let id = try snapshot(in: outcome)
        if outcome.exitCode == 0 { return id }
        try await forget(id)
        throw Failure(
            .dataLoss, "some files in \(folder) cannot be read: \(ResticFault.quote(outcome.errors, of: repository))")
    }

    /// Writes a state's files to `folder`/_data, except for those below the names in `omitted`.
    public func restore(
        state: String, into folder: String, omitted: [String], progress: @escaping @Sendable (ResticProgress) -> Void
    ) async throws {
        let options = omitted.map { "--exclude=/\(Self.dataFolder)/\($0)" }
        try await run(["restore", "--json", "--no-lock", "--target", folder] + options + ["--", state]) {
            $0.progress = progress
        }
    }

    /// Removes the expired ones of a kit's states, in batches, because a prune locks out all backups.
    public func thinOut(_ states: [StateSnapshot], of lineage: UInt64, now: Timestamp) async throws {
        let ids = states.expired(of: lineage, now: now).prefix(ResticLimits.forgottenSnapshots)
        if ids.count >= ResticLimits.expiredStates { try await prune(Array(ids)) }
    }
}
