import ClusterModel
import Primitives

/// Recognizes the one limit of a restore: the managers cannot know where a database has gone since their backup, unless
/// a node tells them. It goes by the disks and the operators' commands, and not by the product's records.
struct RestoreLimit {
    struct Place: Equatable {
        var node: NodeID
        var volume: String?
        var origin: WriteHistory.Write
    }

    /// The nodes that joined after a restored backup, or were removed before they had reported to the restored managers.
    var unseen: Set<NodeID> = []
    /// Where each database was at the last restored backup; nil if it had not started yet.
    private var atBackup: [String: Place?] = [:]
    /// For each database: the tasks that were placed while no node could tell where it had gone.
    private var blind: [String: Set<TaskID>] = [:]

    mutating func noteRestore(of database: String, from place: Place?) { atBackup[database] = .some(place) }

    /// - Parameter holders: the nodes whose disks have all the database's writes.
    mutating func notePlacement(of task: TaskID, for database: String, at place: Place?, holders: [NodeID]) {
        guard let known = atBackup[database] else { return }
        if !holders.allSatisfy(unseen.contains) {
            // The managers can find the data, and from now on they follow it.
            atBackup[database] = place == known ? nil : .some(known)
        } else if place != known {
            blind[database, default: []].insert(task)
        }
    }

    func covers(startOf writer: DataChecker.Writer) -> Bool { blind[writer.database]?.contains(writer.task) == true }

    func covers(_ writer: DataChecker.Writer, nextTo other: DataChecker.Writer) -> Bool {
        writer.node != other.node && !unseen.isDisjoint(with: [writer.node, other.node])
    }
}
