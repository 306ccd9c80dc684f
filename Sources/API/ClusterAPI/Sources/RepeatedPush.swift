public import Access
import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
public import Following
import FoundationEssentials
import LinuxSystem
import Primitives
public import SourceSchema

/// Deploys a pushed commit again after a change of the stack's variables. Only the manager that took the push has the
/// commit, so each manager tries, and takes the lease as a push does.
extension ClusterAPI {
    /// - Parameter deploy: gets the folder of git's objects, and the present rights of the user who pushed.
    public func repeatPush(
        ofStack name: String, deploy: @Sendable (CommitJob, _ objects: String, Rights) async -> RunOutcome
    ) async throws {
        // A push files its commit just after it has ended its lease.
        for _ in 0..<FollowLimits.repeatChecks {
            let tables = try await managerTables()
            guard let record = tables.stack(named: name), let source = record.source, source.awaitsRepeat,
                let run = source.deployed, let user = pusher(of: record, in: tables)
            else { return }
            guard let objects = try ClusterAPI.pushedObjects(of: run.commit, stack: name) else {
                try await Clock.sleep(for: FollowLimits.repeatCheckInterval)
                continue
            }
            var push = PushUpdate(
                ID: DeploymentID(value: cluster.freshID()).description, Branch: source.branch, Commit: run.commit,
                Author: run.author, Subject: run.subject)
            let answer = try await notePush(name, push, repeating: run)
            push.HasLease = true
            var job = CommitJob(Stack: name, URL: "", Branch: source.branch, Commit: run.commit)
            (job.ID, job.ReturnTo, job.Baseline) = (push.ID, answer.ReturnTo, answer.Baseline)
            let renewal = Task { [push] in
                while (try? await Clock.sleep(for: PushUpdate.leaseDuration / 3)) != nil {
                    // A push that takes the lease supersedes this deployment, whose report is then refused.
                    _ = try? await notePush(name, push)
                }
            }
            switch await deploy(job, objects, user.rights) {
            case .reported(let report): push.Report = report
            case .notStarted(let reason): push.Report = CommitReport(Outcome: .failed, Message: reason)
            case .timedOut: push.Report = CommitReport(Outcome: .interrupted, Message: "it took too long: push again")
            }
            renewal.cancel()
            await renewal.value
            _ = try await notePush(name, push)
            return
        }
    }

    /// The user whose push may be repeated. Nil after a change by hand, such as a rollback, which that would undo.
    func pusher(of record: StackRecord, in tables: ClusterTables) -> User? {
        let services = tables.services(ofStack: record.name).map(\.spec)
        guard let source = record.source, tables.cluster?.isDrill != true,
            view(of: record, services, tables, knowsHeld: true)?.isChangedByHand == false,
            let user = source.deployed.flatMap({ tables.user(named: $0.runner) }), user.rights.mayDeploy(record.name),
            user.expiresAt.map({ cluster.now() < $0 }) ?? true
        else { return nil }
        return user
    }

    /// Whether a manager has begun to repeat the push, or does so after the running one.
    func awaitRepeatedPush(ofStack name: String) async throws -> Bool {
        for _ in 0..<FollowLimits.repeatChecks {
            guard let source = try await managerTables().stack(named: name)?.source else { return false }
            if !source.awaitsPoll || source.attempt?.leaseEnd.map({ cluster.now() < $0 }) == true { return true }
            try await Clock.sleep(for: FollowLimits.repeatCheckInterval)
        }
        return false
    }

    /// Searches the folders of `PushCache`. Any account can create such a name, so the owner is checked.
    private static func pushedObjects(of commit: String, stack: String) throws -> String? {
        let (prefix, accounts) = ("swarm-git-", try File.readText("/etc/passwd"))
        for name in try File.names(in: "/var/tmp") where name.hasPrefix(prefix) {
            let repository = "/var/tmp/\(name)/\(stack)/repository"
            guard let uid = UInt32(name.dropFirst(prefix.count)),
                uid == 0 || LocalPeer.account(uid, in: accounts) == LocalPeer.sshAccount,
                try FileManager.default.attributesOfItem(atPath: "/var/tmp/\(name)")[.ownerAccountID] as? UInt
                    == UInt(uid),
                File.exists(repository + "/refs/heads/main"),
                try File.readText(repository + "/refs/heads/main") == commit + "\n"
            else { continue }
            return repository + "/objects"
        }
        return nil
    }
}
