import Access
import ClusterAPI
import ClusterModel
import ClusterState
import EngineAPI
import EngineCore
import Following
import LinuxSystem
import Logging
import ManagerNode
import Primitives
import SourceSchema

/// The shell of ``Follower``, for one manager.
actor SourceKeeper {
    /// The pause after a write that has failed.
    private static let writeRetry = Duration.seconds(1)
    /// The user ids of repeated pushes, far above those of the follower's jobs.
    private static let pushUsers = (GitSandbox.firstUser + 500)..<(GitSandbox.firstUser + 516)

    private let manager: Manager
    private let node: NodeID
    private let work: SourceWork
    private let bell = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    /// Nil while another manager follows the repositories.
    private var follower: Follower?
    /// The running children and notices, by a user id that each holds.
    private var jobs: [UInt32: (stack: String?, task: Task<Void, Never>)] = [:]
    /// The repeated pushes, by user id. They do not depend on the follower's duty.
    private var pushes: [UInt32: (stack: String, task: Task<Void, Never>)] = [:]
    /// The records for which this manager has tried to repeat a push.
    private var tried: [StackRecord] = []
    private var alarm: Task<Void, any Error>?

    init(manager: Manager, node: NodeID, work: SourceWork) {
        self.manager = manager
        self.node = node
        self.work = work
    }

    nonisolated func ring() { bell.continuation.yield() }

    func run() async {
        ring()
        for await _ in bell.stream where !Task.isCancelled {
            repeatPushes()
            let isLeader = manager.isLeader
            let isDuty = manager.read { [node] tables in
                (follower != nil || tables.stacks.count > 0)
                    && Follower.isDuty(of: node, isLeader: isLeader, in: tables)
            }
            if isDuty { await pass() } else { await resign() }
        }
        let tasks = pushes.values.map(\.task)
        for task in tasks { task.cancel() }
        await resign()
        for task in tasks { await task.value }
    }

    private func repeatPushes() {
        let due = manager.read { tables in tables.stacks.sorted.filter { $0.source?.awaitsRepeat == true } }
        tried.removeAll { !due.contains($0) }
        for record in due where !tried.contains(record) && !pushes.values.contains(where: { $0.stack == record.name }) {
            guard let user = SourceKeeper.pushUsers.first(where: { pushes[$0] == nil }) else { return }
            tried.append(record)
            let task = Task {
                await work.repeatPush(ofStack: record.name, user: user)
                pushes[user] = nil
                ring()
            }
            pushes[user] = (record.name, task)
        }
    }

    /// Kills the children. Their outcomes are dropped, because the next manager repeats their runs.
    private func resign() async {
        follower = nil
        alarm?.cancel()
        let tasks = jobs.values.map(\.task)
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    private func pass() async {
        let tables = manager.tables
        var instance = follower ?? Follower(runner: tables.nodes[node]?.hostname ?? "", tenure: .random(in: 0 ... .max))
        let pass = instance.pass(tables, now: Clock.wallTime)
        follower = instance
        var pause = pass.wakeUp.map { $0 - Clock.wallTime }
        for directive in pass.directives { start(directive) }
        for case .write(let write) in pass.directives {
            do {
                try await store(write)
            } catch {
                work.log.debug("git: not written yet: \(error)")
                pause = min(pause ?? SourceKeeper.writeRetry, SourceKeeper.writeRetry)
                // Without a leader each further write would wait in vain, and keep the children running meanwhile.
                if [.unavailable, .unknown].contains((error as? Failure)?.code) || Task.isCancelled { break }
            }
        }
        alarm?.cancel()
        alarm = pause.map { pause in
            Task {
                try await Clock.sleep(for: pause)
                ring()
            }
        }
    }

    private func store(_ write: SourceWrite) async throws {
        var revision: UInt64?
        if let stack = write.stackToRemember {
            let caller = Caller(author: Author(name: SourceWork.author), rights: .administrator, origin: "local")
            revision = try await work.api.acting(as: caller).clusterAPI.rememberRevision(ofStack: stack)
        }
        var random = SystemRandomNumberGenerator()
        let id = StackID(using: &random)
        let changes = manager.read { write.changes(revision: revision, newID: id, in: $0) }
        _ = try await manager.propose(Transaction(changes, time: Clock.wallTime))
    }

    private func start(_ directive: Follower.Directive) {
        switch directive {
        case .write: break
        case .poll(let remote):
            launch(stack: nil) { [work] user in
                let (outcome, hosts) = await work.poll(remote, user: user)
                return { $0.onPolled(remote, outcome, knownHosts: hosts, now: Clock.wallTime) }
            }
        case .deploy(let job, let remote):
            work.log.info("stack \(job.Stack): deploying commit \(job.Commit)")
            launch(stack: job.Stack) { [work] user in
                let outcome = await work.deploy(job, from: remote, user: user)
                work.log.info("stack \(job.Stack): commit \(job.Commit): \(outcome.summary)")
                return { $0.onEnded(job.Stack, outcome) }
            }
        case .remove(let stack):
            launch(stack: stack) { [work] user in
                let outcome = await work.remove(stack: stack, user: user)
                work.log.info("removing the preview \(stack): \(outcome.summary)")
                return { $0.onEnded(stack, outcome) }
            }
        case .cancel(let stack): for job in jobs.values where job.stack == stack { job.task.cancel() }
        case .notify(let url, let notice):
            launch(stack: nil) { [work] _ in
                let isDelivered = await work.send(notice, to: url)
                return { $0.onNotified(notice.stack, isDelivered: isDelivered, now: Clock.wallTime) }
            }
        }
    }

    private typealias Event = @Sendable (inout Follower) -> Void

    /// - Parameter body: gets a user id that no other job has, and returns its event.
    private func launch(stack: String?, _ body: @escaping @Sendable (UInt32) async -> Event) {
        var free = GitSandbox.firstUser
        while jobs[free] != nil { free += 1 }
        let user = free
        let task = Task {
            let event = await body(user)
            jobs[user] = nil
            if var instance = follower {
                event(&instance)
                follower = instance
            }
            ring()
        }
        jobs[user] = (stack, task)
    }
}

extension RunOutcome {
    /// For the log: one line, without the output of tasks.
    fileprivate var summary: String {
        switch self {
        case .reported(let report) where report.Outcome == .deployed: "done"
        case .reported(let report): "\(report.Outcome): \(report.Message.prefix { !$0.isNewline }.debugDescription)"
        case .notStarted(let reason): reason
        case .timedOut: "timed out"
        }
    }
}
