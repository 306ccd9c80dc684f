import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Following

/// The stored state, a git server, and a shell around a ``Follower`` that a test moves step by step.
struct FollowWorld {
    static let url = "https://git.example/shop.git"

    var tables = ClusterTables()
    var now = Timestamp(nanoseconds: 1_000_000_000_000)
    var follower = Follower(runner: "m1", tenure: 0)
    var answer = PollOutcome.heads([:])
    /// Directives that the shell has not carried out yet.
    var pending: [Follower.Directive] = []
    /// The commit that each stack runs; "part" during a deployment.
    var running: [String: String] = [:]
    /// What each revision of any stack runs. Revision 0 is a stack without services.
    private(set) var revisions = [""]
    /// Commits that do not deploy.
    var faults: [String: CommitReport.Result] = [:]
    /// The digests of what commits ask of the stack.
    var digests: [String: String] = [:]
    private(set) var jobs: [CommitJob] = []
    private(set) var notices: [FailureNotice] = []
    private(set) var (polls, writes) = (0, 0)
    /// The commit that each child has fetched, once it has begun to deploy it.
    private var fetched: [String: String] = [:]
    private var wakeUp: Timestamp?
    private var tenure: UInt64 = 0

    static func commit(_ number: Int) -> String { String(repeating: "0", count: 40 - "\(number)".count) + "\(number)" }

    subscript(stack: String) -> StackSource? { tables.stack(named: stack)?.source }

    func view(_ stack: String = "shop") throws -> SourceView {
        SourceView(stack: stack, try #require(self[stack]), production: nil, drift: [], now: now)
    }

    /// - Parameter heads: the number of each branch's commit.
    mutating func serve(_ heads: [String: Int]) { answer = .heads(heads.mapValues(FollowWorld.commit)) }

    mutating func apply(_ changes: [Change]) -> Bool {
        (try? tables.apply(Transaction(changes, time: now), at: tables.index + 1).get()) != nil
    }

    mutating func change(_ stack: String = "shop", _ body: (inout StackSource) throws -> Void) throws {
        let stored = tables.stack(named: stack)
        var record = stored ?? StackRecord(id: StackID(value: UInt128(tables.index + 1)), name: stack)
        var source = record.source ?? StackSource()
        try body(&source)
        record.source = source
        let isApplied = apply([stored == nil ? .create(.stack(record)) : .update(.stack(record), bySpec: false)])
        try #require(isApplied)
    }

    mutating func follow(_ stack: String = "shop", _ adjust: (inout SourceSettings) -> Void = { _ in }) throws {
        var settings = SourceSettings(URL: FollowWorld.url, Branch: "main")
        settings.Notify = "https://chat.example/hook"
        adjust(&settings)
        let secrets = SourceSecrets(
            privateKey: "key of \(stack)", publicKey: "public", webhook: stack, authorization: nil)
        try change(stack) { [tables, now] in try $0.follow(settings, secrets, in: tables, now: now) }
    }

    /// The old manager's children end with it, and its writes under way may still arrive.
    mutating func changeLeader(keepingWrites: Bool = false) {
        tenure += 1
        follower = Follower(runner: "m\(tenure + 1)", tenure: tenure)
        pending.removeAll { if case .write = $0 { !keepingWrites } else { true } }
    }

    mutating func pass() {
        let pass = follower.pass(tables, now: now)
        wakeUp = pass.wakeUp
        for case .deploy(let job, _) in pass.directives {
            let isRunning = pending.contains {
                if case .deploy(let other, _) = $0 { other.Stack == job.Stack } else { false }
            }
            #expect(!isRunning, "two children deploy \(job.Stack)")
            #expect(job.ReturnTo != nil && job.ReturnTo == self[job.Stack]?.returnRevision)
            #expect(revisions[Int(job.ReturnTo ?? 0)] != "part", "the revision to return to is a whole one")
            jobs.append(job)
            fetched[job.Stack] = nil
        }
        pending += pass.directives
    }

    /// Lets a child change some services, without ending it.
    mutating func deployInPart() {
        for case .deploy(let job, _) in pending {
            guard let head = head(for: job) else { continue }
            (fetched[job.Stack], running[job.Stack]) = (head, "part")
        }
    }

    mutating func carryOut(at index: Int) {
        switch pending.remove(at: index) {
        case .write(let write):
            let revision = write.stackToRemember.map { remember($0) }
            if apply(write.changes(revision: revision, newID: StackID(value: UInt128(tables.index + 1)), in: tables)) {
                writes += 1
            }
        case .poll(let remote):
            polls += 1
            follower.onPolled(remote, answer, knownHosts: remote.privateKey.isEmpty ? "" : "host key", now: now)
        case .deploy(let job, _): follower.onEnded(job.Stack, .reported(deploy(job)))
        case .remove(let stack):
            running[stack] = nil
            follower.onEnded(stack, .reported(CommitReport(Outcome: .deployed)))
        case .cancel(let stack):
            let count = pending.count
            pending.removeAll { if case .deploy(let job, _) = $0 { job.Stack == stack } else { false } }
            if pending.count < count { follower.onEnded(stack, .reported(CommitReport(Outcome: .interrupted))) }
        case .notify(_, let notice):
            notices.append(notice)
            follower.onNotified(notice.stack, isDelivered: true, now: now)
        }
    }

    private mutating func remember(_ stack: String) -> UInt64 {
        guard let commit = running[stack], !commit.isEmpty else { return 0 }
        revisions.append(commit)
        return UInt64(revisions.count - 1)
    }

    /// Like the real child, it fetches the branch's present head.
    private func head(for job: CommitJob) -> String? {
        guard case .heads(let heads) = answer else { return nil }
        return fetched[job.Stack] ?? heads[job.Branch]
    }

    private mutating func deploy(_ job: CommitJob) -> CommitReport {
        guard let head = head(for: job) else { return CommitReport(Outcome: .unreachable) }
        let isApproved = faults[head] == .held && job.Baseline?.Approved == head
        let outcome = isApproved ? .deployed : faults[head] ?? .deployed
        if outcome == .deployed { running[job.Stack] = head }
        if outcome == .failed { running[job.Stack] = revisions[Int(job.ReturnTo ?? 0)] }
        var report = CommitReport(Outcome: outcome, Commit: head, Author: "ann", Message: "because")
        (report.Digest, report.Warnings) = (digests[head], ["mind \(head)"])
        report.IsUnchanged = report.Digest != nil && report.Digest == job.Baseline?.Digest
        return report
    }

    /// Runs the shell for a time, and passes only when the real one would: after an event, or at the wake-up.
    mutating func run(seconds: Int) {
        let end = now + .seconds(seconds)
        while true {
            var passes = 0
            repeat {
                while !pending.isEmpty { carryOut(at: 0) }
                pass()
                passes += 1
            } while !pending.isEmpty && passes < 1000
            #expect(pending.isEmpty, "the follower does not come to rest")
            guard let time = wakeUp, time <= end, time > now, pending.isEmpty else { break }
            now = time
        }
        now = end
    }

    /// Runs the shell until a child has started.
    mutating func startChild() throws {
        let count = jobs.count
        for _ in 0..<20 where jobs.count == count {
            while !pending.isEmpty { carryOut(at: 0) }
            now = now + .seconds(1)
            pass()
        }
        try #require(jobs.count > count)
    }
}
