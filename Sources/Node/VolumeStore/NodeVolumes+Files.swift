import ClusterModel
import Primitives
import Synchronization

/// Access to a volume's files for users, without a container.
extension NodeVolumes {
    /// Calls `body` with the volume's directory, which is mounted meanwhile if necessary.
    ///
    /// - Parameters:
    ///   - isConfined: see ``ConfinedBind``.
    ///   - writes: `body` must make its changes visible inside ``committing(to:_:)``.
    public func withFiles<Result: Sendable>(
        of name: String, isConfined: Bool, writes: Bool, _ body: @Sendable (String) async throws -> Result
    ) async throws -> Result {
        try VolumeName.check(name)
        guard let volume = try folders.find(name) else { throw Failure(.notFound, "the node has no volume \(name)") }
        if writes { try checkWritable(name) } else if catalog.copy(of: name) != nil { try checkUsable(name) }
        guard volume.definition.isFolder else {
            if volume.definition.options["type"] == "tmpfs", !claims.isMounted(name) {
                throw Failure(.failedPrecondition, "the volume \(name) is a tmpfs, and has files only while it is used")
            }
            return try await withMounts(of: [name], for: "a copy of files", isConfined: isConfined) { mounted in
                guard let folder = mounted[name] else { throw Failure(.notFound, "the volume \(name) is gone") }
                return try await body(folder)
            }
        }
        try checkData(of: name)
        guard writes else { return try await body(folders.data(name)) }
        // As for a container, so that neither a backup nor the check of the data takes the volume for unchanged.
        let writer: String = VolumeName.random()
        identities.noteMount(of: name, by: writer)
        defer {
            identities.noteUnmount(by: writer)
            onChange()
        }
        try await unusedReads.interrupt(name)
        return try await body(folders.data(name))
    }

    /// Runs a change while no move can lock the volume, so that the move's last pass includes it.
    public func committing<Result: Sendable>(
        to name: String, _ change: @Sendable () async throws -> Result
    ) async throws -> Result {
        try await turns.take(name) {
            try checkWritable(name)
            return try await change()
        }
    }

    private func checkWritable(_ name: String) throws(Failure) {
        try checkUsable(name)
        let isMoving: Bool = transfers.withLock { all in
            all.contains { $0.transfer.phase.isMoving && $0.transfer.volumes.contains(name) }
        }
        if isMoving || isTakenOver(name) {
            throw Failure(.conflict, "the volume \(name) is moving to another node: write to it after the move")
        }
    }
}
