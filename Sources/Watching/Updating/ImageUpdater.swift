public import ClusterModel
public import ClusterState
public import NodeExchange
public import Primitives

/// A message for the receivers of notifications. Viewers may read its texts.
public struct ImageNotice: Hashable, Sendable {
    /// The names are part of the API.
    public enum Kind: String, Sendable {
        case available = "image-available"
        case updated = "image-updated"
        case failed = "image-update-failed"
    }

    public var kind: Kind
    /// Empty outside of stacks.
    public var stack: String
    public var image: String
    public var summary: String
    public var lines: [String] = []
}

/// The latest jobs whose node could not pull their image. A failed hook's job is removed at once, with its tasks.
public struct FailedPulls: Sendable {
    private(set) var jobs: [ServiceID] = []

    public init() {}

    public mutating func observe(_ changes: [StateChange]) {
        for case .task(let task)? in changes.lazy.map(\.after) where task.isOfJob {
            guard task.status.cause == .imageUnavailable, !jobs.contains(task.serviceID) else { continue }
            jobs = jobs.suffix(ImageUpdateLimits.rememberedPulls - 1) + [task.serviceID]
        }
    }
}

/// Decides when the leader checks images, and which it skips, saves the data for, and deploys.
///
/// Each decision is one transaction, together with its message. The machine itself holds only answers and finished
/// backups, which another leader repeats.
public struct ImageUpdater: Sendable {
    public enum Step: Sendable {
        case wait
        case ask(Inquiry)
        case save(Save)
        case store(Write)
    }

    public struct Inquiry: Sendable {
        public var questions: [RegistryQuestion]
        var images: [WatchedImage]
        /// The newest run that the answers serve; nil for the regular check.
        var run: UInt64?
    }

    public struct Save: Sendable {
        public var order: BackupOrder
        public var node: Node
    }

    /// The shell adds the notices to the cluster's notifications, and proposes it with the other changes.
    public struct Write: Sendable {
        public var cluster: Cluster
        public var changes: [Change] = []
        public var notices: [ImageNotice] = []
    }

    /// The answers about one service. They are void once it has another image, which may be newer than they are.
    struct Lookup: Sendable {
        var image: String
        var answers: [RegistryQuestion: RegistryAnswer]
        var run: UInt64
        /// When an unavailable registry is asked again.
        var retryAt: Timestamp?
    }

    /// By the names of services.
    var checked: [String: Lookup] = [:]
    var lookups: [String: Lookup] = [:]
    /// The backups for the next deployment, and the run and image that it is for.
    var saved: [(node: NodeID, name: String, result: Result<String, Failure>)] = []
    var savedFor: (run: UInt64, image: String)?
    /// The shell sets it before each step. A new leader lacks it, and takes a failed hook for one that has run.
    public var failedPulls = FailedPulls()

    public init() {}

    /// Whether ``step(_:now:random:)`` has anything to decide. It is cheap, and needs no fresh state.
    public func hasWork(_ tables: ClusterTables, now: Timestamp) -> Bool {
        guard tables.cluster?.isDrill == false else { return false }
        let stored = tables.imageUpdates
        return !stored.runs.isEmpty || !stored.watched.isEmpty || stored.isCheckDue(at: now)
            || !scheduled(tables, now).isEmpty
    }

    public mutating func step(_ tables: ClusterTables, now: Timestamp, random: inout SeededRandom) -> Step {
        if !tables.imageUpdates.isCheckDue(at: now) { checked = [:] }
        guard var cluster = tables.cluster, hasWork(tables, now: now) else { return .wait }
        if case let due = scheduled(tables, now), !due.isEmpty {
            cluster.imageUpdates.schedule(due, now: now)
            return .store(Write(cluster: cluster))
        }
        for (index, run) in cluster.imageUpdates.watched.enumerated() {
            var draft = RunDraft(run: run, write: Write(cluster: cluster), tables: tables, now: now, watchIndex: index)
            if let step = run.deployment == nil ? draft.watch(&random) : draft.settle(failedPulls, &random) {
                return step
            }
        }
        for run in cluster.imageUpdates.runs {
            if let step = advance(run, cluster, tables, now: now, random: &random) { return step }
        }
        return cluster.imageUpdates.isCheckDue(at: now) ? check(cluster, tables, now: now) : .wait
    }

    public mutating func onAnswers(_ answers: [RegistryQuestion: RegistryAnswer], to inquiry: Inquiry, now: Timestamp) {
        for image in inquiry.images {
            var lookup = Lookup(image: image.record.image, answers: [:], run: inquiry.run ?? 0)
            for question in image.questions { lookup.answers[question] = answers[question] }
            guard inquiry.run != nil else {
                checked[image.name] = lookup
                continue
            }
            if let question = image.question(.platforms), let answer = answers[question] {
                lookup = lookups[image.name] ?? lookup
                lookup.answers[question] = answer
            }
            let delay = lookup.answers.values.compactMap { $0.delay(atLeast: ImageUpdateLimits.runRetry) }.max()
            lookup.retryAt = delay.map { now + $0 }
            lookups[image.name] = lookup
        }
    }

    /// The result is the backup's ID. Its companions are the other volumes of the container, which the node has saved too.
    public mutating func onSaved(_ save: Save, _ result: Result<String, Failure>, companions: [String] = []) {
        saved += ([save.order.volume] + companions).map { (save.node.id, $0, result) }
    }

    /// The sorted names of the services whose time has come, by stack.
    private func scheduled(_ tables: ClusterTables, _ now: Timestamp) -> [String: [String]] {
        let (window, until) = (ImageUpdateLimits.startWindow, tables.imageUpdates.scheduledUntil)
        // A time far in the future is from a wrong clock.
        let start = until > now + window ? now - window : max(until, now - window)
        var due: [String: [String]] = [:]
        tables.services.forEachUnordered { service in
            guard let next = service.spec.updateSchedule?.next(after: start, in: .utc), next <= now else { return }
            if let stack = service.spec.stack { due[stack, default: []].append(service.spec.name) }
        }
        return due.mapValues { $0.sorted() }
    }
}

extension ImageUpdates {
    fileprivate func isCheckDue(at now: Timestamp) -> Bool {
        checkInterval > .zero && (nextCheck <= now || nextCheck > now + checkInterval + ImageUpdateLimits.startWindow)
    }

    /// A stack has at most one unfinished run of schedules.
    fileprivate mutating func schedule(_ due: [String: [String]], now: Timestamp) {
        scheduledUntil = now
        for (stack, names) in due.sorted(by: { $0.key < $1.key }) {
            if let index = runs.firstIndex(where: { $0.stack == stack && $0.isScheduled }) {
                runs[index].services = Set(runs[index].services + names).sorted()
            } else {
                add(ImageUpdateRun(stack: stack, services: names, author: .automaticUpdate), now: now)
            }
        }
    }
}
