import ClusterModel
import Primitives

/// Checks the four rules of volumes against its own record of writes:
///
/// 1. A database starts only on all that it has written, unless an operator or a takeover has offered other data.
/// 2. It has one writer.
/// 3. Nothing removes its newest copy, or the last but one.
/// 4. An orderly end of its node loses nothing without saying so.
///
/// A database is what operators regard as one set of data, whatever its services and volumes are called.
///
/// What the managers knew excuses no start. It only tells a ``KnownFault``, which is counted, from a violation.
struct DataChecker {
    /// A running container and its volume.
    struct Writer {
        var task: TaskID
        var database: String
        /// Other programs may work on the volume next to the server.
        var isServer: Bool
        var node: NodeID
        /// The name in the task's spec; nil for an anonymous volume.
        var volume: String?
        var content: WriteHistory
        /// What the managers last asked of the task; nil if they no longer assign it.
        var desiredState: TaskState? = .running
    }

    /// Data that a database may continue with, although it lacks some of its writes. An offer holds for one
    /// start, and expires when a task that was placed after it starts on other data.
    enum Offer: Equatable {
        /// A standby copy that has taken over, or the choice of `volume use`. A copy may still grow.
        case copy(WriteHistory)
        case restored(WriteHistory)
        case empty

        var content: WriteHistory? {
            switch self {
            case .copy(let content), .restored(let content): content
            case .empty: nil
            }
        }

        fileprivate var interest: Interest {
            switch self {
            case .copy: .startedOnOlderCopy
            case .restored: .startedOnRestoredData
            case .empty: .startedEmptyOnRequest
            }
        }
    }

    private struct OpenOffer {
        var offer: Offer
        var time: Microseconds
        /// What a start on it counts as; nil while it is an operator's choice or a takeover.
        var fault: KnownFault?

        func isTaken(by content: WriteHistory) -> Bool {
            switch offer {
            case .copy(let offered): content.contains(offered)
            case .restored(let offered): content == offered
            case .empty: content.writes.isEmpty && content.origin.time >= time
            }
        }
    }

    enum Handover {
        case move(of: WriteHistory)
        case takeover(dataTime: Microseconds)
        /// A takeover from a node that has told the managers of its shutdown, its leaving, or the end of its drain.
        case afterOrderlyEnd(at: Microseconds)
        /// A takeover that an operator has asked for.
        case requested
    }

    /// The state in which the leader gave a task its node.
    struct Placement {
        var time: Microseconds
        /// The origins of all data that nodes had ever reported.
        var reported: Set<WriteHistory.Write>
        /// The origins of data of which nothing was left after `node rm` or `service rm`.
        var removed: Set<WriteHistory.Write> = []
        /// The origins of data that has had a record as a protected volume. No removal excuses a start without it.
        var protected: Set<WriteHistory.Write> = []
    }

    private struct Database {
        /// The node of the last task that has started.
        var node: NodeID
        var placedAt: Microseconds
        /// The data that its tasks last had on each node.
        var contents: [NodeID: WriteHistory] = [:]
        var volume: String?
        /// The data that it had when its spec last named each of the other volumes.
        var left: [String?: WriteHistory] = [:]
        /// Its data at the time of the cluster's backup, from a restore until its next start.
        var atBackup: WriteHistory?
        /// The data of a task whose successor was placed before its first report. The one that writes last counts.
        var parallel: WriteHistory?
    }

    private var databases: [String: Database] = [:]
    private var offers: [String: [OpenOffer]] = [:]
    private var placements: [TaskID: Placement] = [:]
    /// For each database: when an operator last went on without a node, and so vouched that its tasks have ended.
    private var overruled: [String: [NodeID: Microseconds]] = [:]
    var gaps = BackupGaps()

    /// The data that counts; nil before the database's first start.
    func content(of database: String) -> WriteHistory? { databases[database].flatMap { $0.contents[$0.node] } }

    mutating func note(_ placement: Placement, of task: TaskID) { placements[task] = placement }

    /// - Parameter fault: for data that the product is known to continue with, although no operator has chosen it.
    mutating func note(_ offer: Offer, to database: String, at time: Microseconds, as fault: KnownFault? = nil) {
        offers[database, default: []].append(OpenOffer(offer: offer, time: time, fault: fault))
    }

    mutating func noteOverruling(of node: NodeID, for database: String, at time: Microseconds) {
        overruled[database, default: [:]][node] = time
    }

    /// Notes a restore of the cluster. The tasks in its backup are their databases' latest again.
    ///
    /// - Parameter backup: the checker at the time of the backup.
    mutating func noteRestore(to backup: DataChecker) {
        for name in databases.keys {
            databases[name]?.placedAt = 0
            databases[name]?.atBackup = backup.content(of: name)
        }
    }

    /// Restored managers cannot learn of later data that no disk has any more. They continue with what they know.
    mutating func noteSurvivors(_ contents: [WriteHistory], of database: String, at time: Microseconds) {
        guard let known = databases[database]?.atBackup, let due = content(of: database),
            !contents.contains(where: { $0.contains(due) })
        else { return }
        databases[database]?.atBackup = nil
        note(.copy(known), to: database, at: time, as: .startOnDataOfBackup)
    }

    /// A volume that a task creates in place of removed data is the same fault if only its successor starts.
    mutating func noteCreation(by task: TaskID, of database: String, at time: Microseconds) {
        guard let due = content(of: database), placements[task]?.removed.contains(due.origin) == true else { return }
        note(.empty, to: database, at: time, as: .startAfterRemoval)
    }

    mutating func noteWrite(of writer: Writer) {
        if databases[writer.database]?.parallel?.origin == writer.content.origin {
            databases[writer.database]?.parallel = writer.content
        }
        // A stopping task may still write to the volume that its database has left.
        guard let last = databases[writer.database]?.contents[writer.node], writer.content.contains(last) else {
            return
        }
        databases[writer.database]?.contents[writer.node] = writer.content
    }

    // MARK: Rule 1

    mutating func checkStart(of writer: Writer, _ coverage: CoverageCounter) throws(Violation) {
        let placement = try placement(of: writer)
        var database = databases[writer.database] ?? Database(node: writer.node, placedAt: placement.time)
        // A node that has not heard of a task's successor starts the task on what it has. Rule 2 judges that.
        let isUninformed = content(of: writer.database).map { !placement.reported.contains($0.origin) } ?? false
        let isSuperseded =
            placement.time < database.placedAt
            && (isUninformed || isOverruled(writer, placement) || gaps.joined.contains(writer.node))
        if let due = database.contents[isSuperseded ? writer.node : database.node], !due.writes.isEmpty {
            if let left = database.left[writer.volume], writer.content.contains(left) {
                // A rollback names the former volume again, and gets it as it was left.
            } else if database.parallel == writer.content, writer.content.lastWrite.time >= due.lastWrite.time {
                database.parallel = nil
                coverage.note(.startBeforeReport)
            } else if !writer.content.contains(due) {
                try judge(writer, lacking: due, of: database, placement, coverage)
            } else if !isSuperseded, writer.node != database.node {
                coverage.note(.startedOnHandedOverData)
                // A copy that lacks nothing uses up its offer too.
                offers[writer.database]?.removeAll { $0.offer == .copy(writer.content) }
            }
        }
        expireOffers(to: writer.database, until: placement.time)
        var isBesideSuccessor = false
        if isUninformed, let due = content(of: writer.database), due.origin != writer.content.origin {
            database.parallel = isSuperseded ? writer.content : due
            if isSuperseded, !due.writes.isEmpty, database.contents[writer.node]?.writes.isEmpty != false {
                coverage.note(.startBeforeReport)
            }
            isBesideSuccessor = isSuperseded && writer.node == database.node
        }
        if !isSuperseded, database.volume != writer.volume {
            database.left[database.volume] = database.contents[database.node]
            (database.volume, database.left[writer.volume]) = (writer.volume, nil)
        }
        if !isSuperseded { (database.node, database.placedAt) = (writer.node, placement.time) }
        database.atBackup = nil
        if !isBesideSuccessor { database.contents[writer.node] = writer.content }
        databases[writer.database] = database
    }

    private mutating func expireOffers(to database: String, until time: Microseconds) {
        offers[database] = offers[database]?.compactMap { open in
            guard open.time <= time else { return open }
            if open.fault == .startOnAnnouncedData { return nil }
            return OpenOffer(offer: open.offer, time: open.time, fault: open.fault ?? .startOnExpiredOffer)
        }
    }

    private mutating func takeOffer(for writer: Writer, where fits: (KnownFault?) -> Bool) -> OpenOffer? {
        let index = offers[writer.database]?.lastIndex { fits($0.fault) && $0.isTaken(by: writer.content) }
        return index.flatMap { offers[writer.database]?.remove(at: $0) }
    }

    /// Judges a start that lacks some of the database's writes.
    private mutating func judge(
        _ writer: Writer, lacking due: WriteHistory, of database: Database, _ placement: Placement,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        if let open = takeOffer(for: writer, where: { $0 == nil }) { return coverage.note(open.offer.interest) }
        let barred: [KnownFault?] =
            placement.protected.contains(due.origin) ? [.startAfterRemoval, .startOnAnnouncedData] : []
        let expected = takeOffer(for: writer) { $0 != .startOnExpiredOffer && !barred.contains($0) }?.fault
        if let fault = gaps.fault(ofStart: writer, leaving: database.volume, on: database.node) {
            return coverage.note(fault)
        }
        if gaps.stranded.contains(due) { return coverage.note(.nodeUnknownToBackup) }
        if let expected { return coverage.note(expected) }
        if barred.isEmpty, placement.removed.contains(due.origin) { return coverage.note(.startAfterRemoval) }
        if !placement.reported.contains(due.origin) {
            // When the report arrives, the managers may return to that data, and lose the writes in between.
            note(.copy(due), to: writer.database, at: placement.time, as: .startBeforeReport)
            return coverage.note(.startBeforeReport)
        }
        if takeOffer(for: writer, where: { !barred.contains($0) }) != nil { return coverage.note(.startOnExpiredOffer) }
        throw .safety(
            "\(writer.database) had \(due), and starts unasked on \(writer.content): task \(writer.task) on node \(writer.node)"
        )
    }

    // MARK: Handovers, and rule 4

    /// Checks that a move and an orderly end lose no write, and a takeover none up to the time that it names.
    mutating func check(
        _ handover: Handover, of database: String, to copy: WriteHistory, at now: Microseconds,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        let (time, interest): (Microseconds, Interest)
        switch handover {
        case .move(let original):
            guard copy.contains(original) else {
                throw .safety("\(database) is moved with \(copy) instead of \(original)")
            }
            return coverage.note(.volumeMoved)
        case .takeover(let dataTime): (time, interest) = (dataTime, .standbyTookOver)
        case .afterOrderlyEnd(let end): (time, interest) = (end, .tookOverAfterOrderlyEnd)
        case .requested: return note(.copy(copy), to: database, at: now)
        }
        // Other data than the database's may change nodes, but no task may start on it.
        let offered = (offers[database] ?? []).compactMap(\.offer.content)
        let originals = ([content(of: database)].compactMap { $0 } + offered).filter { $0.contains(copy) }
        guard let original = originals.first else { return }
        guard originals.contains(where: { copy.contains($0.at(time)) }) else {
            throw .safety("\(database) loses writes (\(handover)): the copy has \(copy) of \(original)")
        }
        coverage.note(interest)
        note(.copy(copy), to: database, at: now)
    }

    // MARK: Rule 2

    /// Only the start of a container adds a writer, so a check at each start covers all events.
    func checkAlone(_ writer: Writer, among running: [Writer], _ coverage: CoverageCounter) throws(Violation) {
        for other in running where other.database == writer.database && other.task != writer.task {
            if other.node == writer.node, !(other.isServer && writer.isServer) { continue }
            if other.node != writer.node {
                let (own, others) = (try placement(of: writer), try placement(of: other))
                if isOverruled(writer, own) || isOverruled(other, others) { continue }
            }
            let isUnrelated = other.content.origin != writer.content.origin
            if let fault = gaps.fault(of: writer, nextTo: other) ?? (isUnrelated ? .writersOfUnrelatedData : nil) {
                coverage.note(fault)
                continue
            }
            throw .safety(
                "\(writer.database) has two writers: task \(writer.task) starts on node \(writer.node), and "
                    + "\(other.task) runs on node \(other.node)")
        }
        if let last = databases[writer.database], last.node != writer.node { coverage.note(.fencingChecked) }
    }

    private func isOverruled(_ writer: Writer, _ placement: Placement) -> Bool {
        overruled[writer.database]?[writer.node].map { placement.time <= $0 } ?? false
    }

    private func placement(of writer: Writer) throws(Violation) -> Placement {
        guard let placement = placements[writer.task] else { throw .safety("no leader has placed task \(writer.task)") }
        return placement
    }

    // MARK: Rule 3

    /// Checks the deletion or overwriting of complete data.
    ///
    /// - Parameters:
    ///   - others: the complete data that each node has afterwards, under whatever name.
    ///   - needsCopy: whether a service asks for a standby copy of it.
    func checkRemoval(
        of content: WriteHistory, at place: String, others: [[WriteHistory]], needsCopy: Bool,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        guard others.joined().contains(where: { $0.contains(content) }) else {
            throw .safety("the newest copy is removed: \(place), \(content)")
        }
        coverage.note(.completeDataDeleted)
        guard needsCopy else { return }
        guard others.count(where: { $0.contains { $0.origin == content.origin } }) >= 2 else {
            throw .safety("the last copy but one is removed: \(place), \(content)")
        }
        coverage.note(.copyOutlivedBySuccessor)
    }
}
