package import ClusterModel
package import ClusterState
package import DockerSchema
package import Primitives

/// A risk that only a user can remove, while nothing is broken. It changes no exit code and notifies nobody.
///
/// Advice is derived from the state on request. Only its dismissal is stored.
package struct Advice: Hashable, Sendable {
    /// The names are part of the API and of stored dismissals.
    enum Kind: String, Sendable {
        case localRepository = "local-repository"
        case localSocket = "local-socket"
        case mailClients = "mail-clients"
        case newerImage = "newer-image"
        case newerTag = "newer-tag"
        case uncheckedImage = "unchecked-image"
        case noBackup = "no-backup"
        case noFailover = "no-failover"
        case nodeShortfall = "node-shortfall"
        case taskShortfall = "task-shortfall"
        case oneNode = "one-node"
        case crashedTask = "crashed-task"
        case leftFolder = "left-folder"
        case otherFolder = "other-folder"
        case flawedBackup = "flawed-backup"
        case openPort = "open-port"
        case memoryKill = "memory-kill"
        case redirectLoop = "redirect-loop"
        case refusedFork = "refused-fork"
        case refusedHost = "refused-host"
        case takenPort = "taken-port"
        case removedDashboard = "removed-dashboard"
        case renamedNode = "renamed-node"
        case repeatedWork = "repeated-work"
        case sharedAccount = "shared-account"
        case skippedRuns = "skipped-runs"
        case joinedWriter = "joined-writer"
        case twinWriters = "twin-writers"
        case twoManagers = "two-managers"
        case unheardNode = "unheard-node"
        case unusedPort = "unused-port"
    }

    var kind: Kind
    /// Tells the items of a kind apart, such as `shop_data`. Users type it, and a dismissal lasts while it stays the
    /// same, so it consists of names and has no task, time or count.
    var subject: String
    /// Viewers get all texts as they are, so they never quote an error or a secret setting.
    var summary: String
    var details: [String] = []
    var remedies: [Docker.Remedy] = []
    /// The stack whose users see the advice.
    package var stack: String?

    var id: String { "\(kind.rawValue)/\(subject)" }

    /// All advice, also the dismissed, sorted by id.
    ///
    /// - Parameter hasSharedPassword: whether the manager that is asked has the file ``sharedPasswordPath``.
    package static func all(in tables: ClusterTables, now: Timestamp, hasSharedPassword: Bool = false) -> [Advice] {
        let lists: [[Advice]] = [
            localRepositories(in: tables), shortfalls(in: tables), severalNodes(in: tables),
            noBackup(in: tables), newerImages(in: tables),
            skippedRuns(in: tables, now: now), unusedPorts(in: tables), lostMachine(in: tables, now: now),
            otherFolders(in: tables), flawedBackups(in: tables),
            findings(in: tables), refusedHosts(in: tables), takenPorts(in: tables),
            crashes(in: tables, now: now), renamedNodes(in: tables), leftFolders(in: tables, now: now),
            openPorts(in: tables), repeatedWork(in: tables), sharedAccounts(in: tables), twinWriters(in: tables),
            unheardNodes(in: tables, now: now), hasSharedPassword ? removedDashboard(in: tables) : [],
        ]
        return lists.joined().sorted { $0.id < $1.id }
    }
}

extension Docker.ClusterAdvice {
    package init(_ advice: Advice, in tables: ClusterTables) {
        self.init(ID: advice.id, Kind: advice.kind.rawValue, Summary: advice.summary)
        (Stack, Details, Remedies) = (advice.stack, advice.details, advice.remedies)
        Dismissed = tables.cluster?.dismissedAdvice.contains(advice.id) == true
    }
}

extension ClusterModel.Cluster {
    /// Hides the advice with this id, or shows it again. A dismissal outlasts its advice, which may return with a node.
    package mutating func setDismissal(_ isDismissed: Bool, of id: String, among current: [Advice]) throws(Failure) {
        let wasDismissed = dismissedAdvice.contains(id)
        guard wasDismissed || current.contains(where: { $0.id == id }) else {
            throw Failure(
                .invalidArgument, "there is no advice \(id.debugDescription): \(Remedy.statusWithAdvice) shows the IDs")
        }
        guard isDismissed != wasDismissed else { return }
        let ids = isDismissed ? dismissedAdvice + [id] : dismissedAdvice.filter { $0 != id }
        dismissedAdvice = Array(ids.suffix(ProblemLimits.dismissals))
    }
}
