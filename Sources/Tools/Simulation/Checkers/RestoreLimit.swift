import ClusterModel

/// Recognizes the one limit of a restore: the managers cannot know where a database has gone since their backup, unless
/// a node tells them. It goes by the disks and the operators' commands, and not by the product's records.
struct RestoreLimit {
    /// The nodes that joined after a restored backup, of which the managers have no trace. Also those that were removed
    /// before they had reported, if the managers have recorded that for the advice `unheard-node`.
    var unseen: Set<NodeID> = []
    /// For each database: the last of its moves that restored managers know of, until they have started a task of it.
    private var knownMoves: [String: Int] = [:]
    private var restoredAt: Microseconds = 0
    /// The databases whose data the managers have looked for while no node could tell where it had gone.
    private var blind: Set<String> = []

    /// - Parameter backup: this value at the time of the backup, whose managers may have been restored themselves.
    mutating func noteRestore(of database: String, moves: Int, _ backup: RestoreLimit, at time: Microseconds) {
        knownMoves[database] = backup.knownMoves[database] ?? moves
        restoredAt = time
        if !backup.blind.contains(database) { blind.remove(database) }
    }

    /// - Parameter holders: the nodes that the managers must wait for, and whose disks have all the database's writes.
    mutating func noteSearch(for database: String, moves: Int, holders: [NodeID]) {
        guard let known = knownMoves[database], moves != known, holders.allSatisfy(unseen.contains) else { return }
        blind.insert(database)
    }

    mutating func noteStart(of database: String, placedAt time: Microseconds) {
        guard time >= restoredAt else { return }
        knownMoves[database] = nil
        blind.remove(database)
    }

    func covers(startOf writer: DataChecker.Writer) -> Bool { blind.contains(writer.database) }

    func covers(_ writer: DataChecker.Writer, nextTo other: DataChecker.Writer) -> Bool {
        writer.node != other.node && (covers(startOf: writer) || !unseen.isDisjoint(with: [writer.node, other.node]))
    }
}
