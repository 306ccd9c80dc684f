import ClusterModel
import Primitives

/// Checks the four rules of volumes against its own record of writes:
///
/// 1. A database starts only on all that it has written, unless an operator or a takeover has offered other data.
/// 2. It has one writer.
/// 3. The leader gives up neither its newest copy nor the last but one, and a node with room keeps what it gives up.
/// 4. An orderly end of its node loses nothing without saying so.
///
/// A database is what operators regard as one set of data, whatever its services and volumes are called.
///
/// What the managers knew excuses no start. Rule 1 has one exception, an unprotected volume whose loss `status` names.
/// Rules 1 and 2 share one limit, of which `restore` warns: see ``RestoreLimit``.
struct DataChecker {
    /// A running container and its volume.
    struct Writer {
        var task: TaskID
        var service = ServiceID(value: 0)
        var database: String
        /// Other programs may work on the volume next to the server.
        var isServer: Bool
        var node: NodeID
        /// The name in the task's spec; nil for an anonymous volume.
        var volume: String?
        var content: WriteHistory
        /// Its node is stopping it, because the managers no longer assign it.
        var isForgotten = false
    }

    /// Data that a database may continue with, although it lacks some of its writes. An offer holds for one
    /// start, and expires when a task that was placed after it starts on other data.
    enum Offer: Equatable {
        /// A standby copy that has taken over, or the choice of `volume use`. A copy may still grow.
        case copy(WriteHistory)
        case restored(WriteHistory)
        case empty
        /// Any data, because `status` says that an unprotected volume has lost its own.
        case namedLoss

        var content: WriteHistory? {
            switch self {
            case .copy(let content), .restored(let content): content
            case .empty, .namedLoss: nil
            }
        }

        fileprivate var interest: Interest {
            switch self {
            case .copy: .startedOnOlderCopy
            case .restored: .startedOnRestoredData
            case .empty: .startedEmptyOnRequest
            case .namedLoss: .startedAfterNamedLoss
            }
        }
    }

    private struct OpenOffer {
        var offer: Offer
        var time: Microseconds
        /// The service for which an operator has chosen the data. The starts of others leave the offer open.
        var service: ServiceID?

        func isTaken(by content: WriteHistory) -> Bool {
            switch offer {
            case .copy(let offered): content.contains(offered)
            case .restored(let offered): content == offered
            case .empty: content.writes.isEmpty && content.origin.time >= time
            case .namedLoss: true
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

    private struct Database {
        /// The node of the last task that has started.
        var node: NodeID
        var placedAt: Microseconds
        /// The data that its tasks last had on each node.
        var contents: [NodeID: WriteHistory] = [:]
        var volume: String?
        /// The data that it had when its spec last named each of the other volumes.
        var left: [String?: WriteHistory] = [:]
        /// Counts its handovers, its first start, and each start on another node, volume or history.
        var lastMove = 0
    }

    private var databases: [String: Database] = [:]
    private var offers: [String: [OpenOffer]] = [:]
    /// When the leader gave each task its node.
    private var placements: [TaskID: Microseconds] = [:]
    /// The tasks that were placed between a backup and its restore. The managers cannot wait for their end.
    private var undone: Set<TaskID> = []
    /// For each database: when an operator last went on without a node, and so vouched that its tasks have ended.
    private var overruled: [String: [NodeID: Microseconds]] = [:]
    /// The origins of the data that databases have started on by an offer.
    private var accepted: Set<WriteHistory.Write> = []
    /// The names that operators have given to aside volumes. Services that mount other names keep their own files.
    var revived: Set<String?> = []
    var limit = RestoreLimit()

    /// The data that counts; nil before the database's first start.
    func content(of database: String) -> WriteHistory? { databases[database].flatMap { $0.contents[$0.node] } }

    mutating func notePlacement(of task: TaskID, at time: Microseconds) { placements[task] = time }

    /// Notes a moment at which the managers or a node look for the database's data.
    ///
    /// - Parameter disks: the complete data on each node that the managers must wait for.
    mutating func noteSearch(for database: String, on disks: [NodeID: [WriteHistory]]) {
        guard let due = content(of: database) else { return }
        let holders = disks.filter { $0.value.contains { $0.contains(due) } }.map(\.key)
        limit.noteSearch(for: database, moves: databases[database]?.lastMove ?? 0, holders: holders)
    }

    mutating func note(_ offer: Offer, to database: String, at time: Microseconds, for service: ServiceID? = nil) {
        offers[database, default: []].append(OpenOffer(offer: offer, time: time, service: service))
    }

    mutating func noteOverruling(of node: NodeID, for database: String, at time: Microseconds) {
        overruled[database, default: [:]][node] = time
    }

    /// Notes a restore of the cluster. The tasks in its backup are their databases' latest again.
    ///
    /// - Parameter backup: the checker at the time of the backup.
    mutating func noteRestore(to backup: DataChecker, at time: Microseconds) {
        for name in databases.keys {
            databases[name]?.placedAt = 0
            limit.noteRestore(of: name, moves: backup.databases[name]?.lastMove ?? 0, backup.limit, at: time)
        }
        undone.formUnion(placements.keys.filter { backup.placements[$0] == nil })
        // The backup has the choices that were open at its time.
        offers.merge(backup.offers, uniquingKeysWith: +)
    }

    mutating func noteWrite(of writer: Writer) {
        // A stopping task may still write to the volume that its database has left.
        guard let last = databases[writer.database]?.contents[writer.node], writer.content.contains(last) else {
            return
        }
        databases[writer.database]?.contents[writer.node] = writer.content
    }

    // MARK: Rule 1

    mutating func checkStart(of writer: Writer, _ coverage: CoverageCounter) throws(Violation) {
        let placedAt = try placement(of: writer)
        if isOffered(writer) { accepted.insert(writer.content.origin) }
        var database = databases[writer.database] ?? Database(node: writer.node, placedAt: placedAt)
        // A node that has not heard of a task's successor starts the task on what it has. Rule 2 judges that.
        let isSuperseded =
            placedAt < database.placedAt && (isOverruled(writer, placedAt) || limit.unseen.contains(writer.node))
        if let due = database.contents[isSuperseded ? writer.node : database.node], !due.writes.isEmpty {
            if let left = database.left[writer.volume], writer.content.contains(left) {
                // A rollback names the former volume again, and gets it as it was left.
            } else if !writer.content.contains(due) {
                try judge(writer, lacking: due, coverage)
            } else if !isSuperseded, writer.node != database.node {
                coverage.note(.startedOnHandedOverData)
                // A copy that lacks nothing uses up its offer too.
                offers[writer.database]?.removeAll { $0.offer == .copy(writer.content) }
            }
        }
        offers[writer.database]?.removeAll { $0.time <= placedAt && $0.service ?? writer.service == writer.service }
        let isInPlace =
            (database.node, database.volume) == (writer.node, writer.volume)
            && database.contents[writer.node].map(writer.content.contains) == true
        if !isSuperseded, !isInPlace { database.lastMove += 1 }
        if !isSuperseded, database.volume != writer.volume {
            database.left[database.volume] = database.contents[database.node]
            (database.volume, database.left[writer.volume]) = (writer.volume, nil)
        }
        if !isSuperseded { (database.node, database.placedAt) = (writer.node, placedAt) }
        limit.noteStart(of: writer.database, placedAt: placedAt)
        database.contents[writer.node] = writer.content
        databases[writer.database] = database
    }

    /// Judges a start that lacks some of the database's writes.
    private mutating func judge(_ writer: Writer, lacking due: WriteHistory, _ coverage: CoverageCounter)
        throws(Violation)
    {
        // An offer from after the task's placement may be meant for its successor.
        let (all, placedAt) = (offers[writer.database] ?? [], try placement(of: writer))
        let taken = all.indices.filter { all[$0].isTaken(by: writer.content) }
        if let index = taken.last(where: { all[$0].time <= placedAt }) ?? taken.last,
            let open = offers[writer.database]?.remove(at: index)
        {
            return coverage.note(open.offer.interest)
        }
        guard limit.covers(startOf: writer) else {
            throw .safety(
                "\(writer.database) had \(due), and starts unasked on \(writer.content): task \(writer.task) on node \(writer.node)"
            )
        }
        coverage.note(.metLimitOfRestore)
    }

    // MARK: Handovers, and rule 4

    /// Checks that a move and an orderly end lose no write, and a takeover none up to the time that it names.
    mutating func check(
        _ handover: Handover, of database: String, to copy: WriteHistory, at now: Microseconds,
        _ coverage: CoverageCounter
    ) throws(Violation) {
        databases[database]?.lastMove += 1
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
            // An operator has given other data to one of two services, or to the successor of a task that a restore has
            // undone. They share no files any more.
            let isUndone = other.isForgotten && undone.contains(other.task) && other.node != writer.node
            if other.service != writer.service || isUndone, other.content.origin != writer.content.origin,
                isOffered(writer) || !accepted.isDisjoint(with: [writer.content.origin, other.content.origin])
            {
                continue
            }
            if other.service != writer.service, areApart(writer.volume, other.volume) { continue }
            if limit.covers(writer, nextTo: other) {
                coverage.note(.metLimitOfRestore)
                continue
            }
            throw .safety(
                "\(writer.database) has two writers: task \(writer.task) starts on node \(writer.node), and "
                    + "\(other.task) runs on node \(other.node)")
        }
        if let last = databases[writer.database], last.node != writer.node { coverage.note(.fencingChecked) }
    }

    /// Whether an operator has given the database's last task other files than the writer's.
    func isApart(_ writer: Writer) -> Bool { areApart(writer.volume, databases[writer.database]?.volume) }

    private func areApart(_ one: String?, _ other: String?) -> Bool {
        one != other && !revived.isDisjoint(with: [one, other])
    }

    private func isOffered(_ writer: Writer) -> Bool {
        offers[writer.database]?.contains { $0.isTaken(by: writer.content) } == true
    }

    private func isOverruled(_ writer: Writer, _ placedAt: Microseconds) -> Bool {
        overruled[writer.database]?[writer.node].map { placedAt <= $0 } ?? false
    }

    private func placement(of writer: Writer) throws(Violation) -> Microseconds {
        guard let placement = placements[writer.task] else { throw .safety("no leader has placed task \(writer.task)") }
        return placement
    }

    // MARK: Rule 3

    /// - Parameter kept: the old copies of the node that was told to do without the content.
    func checkOldCopy(of content: WriteHistory, at place: String, among kept: [WriteHistory]) throws(Violation) {
        guard kept.contains(content) else { throw .safety("written data is deleted at once: \(place), \(content)") }
    }

    /// Checks the decision to give up or overwrite complete data.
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
