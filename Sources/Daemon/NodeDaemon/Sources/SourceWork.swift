import Access
import ClusterAPI
import ClusterModel
import DockerSchema
import EngineAPI
import EngineCore
import Following
import Glibc
import LinuxSystem
import Logging
import Primitives
import Problems
import SourceSchema

/// Carries out the polls, deployments, removals and notices that a ``Follower`` asks for.
struct SourceWork: Sendable {
    let api: EngineAPI
    let log: Logger
    /// For sockets.
    private let runFolder: String
    /// For checkouts.
    private let stateFolder: String

    /// The name under which the audit log and the histories show the follower.
    static let author = "git"

    init(api: EngineAPI, settings: DaemonSettings, log: Logger) {
        (self.api, self.log) = (api, log)
        (runFolder, stateFolder) = (settings.run + "/git", settings.state + "/checkouts")
    }

    /// Removes the checkouts that a killed swarmd has left.
    func clear() async {
        guard File.exists(stateFolder) else { return }
        await removeCheckouts(in: stateFolder)
    }

    private func removeCheckouts(in folder: String) async {
        do { try await OwnThread.run("git") { try File.removeTree(folder) } } catch {
            log.warning("git: cannot remove \(folder): \(error)")
        }
    }

    private func sandbox(user: UInt32) throws -> GitSandbox {
        try File.createFolders(runFolder + "/stage", mode: 0o700)
        return GitSandbox(stage: runFolder + "/stage", user: user)
    }

    /// - Returns: the outcome, and the server's keys.
    func poll(_ remote: GitRemote, user: UInt32) async -> (PollOutcome, String) {
        do {
            var sandbox = try sandbox(user: user)
            sandbox.remote = remote
            if !remote.privateKey.isEmpty { _ = try GitSandbox.locate("ssh") }
            let ending = try await sandbox.run(
                try GitSandbox.locate("git"), ["ls-remote", "--heads", "--", remote.url],
                timeout: FollowLimits.pollTimeout)
            let seconds = FollowLimits.pollTimeout.components.seconds
            let outcome: PollOutcome =
                switch (ending.output, ending.code) {
                case (let listing?, 0): PollOutcome(listing: listing)
                case (nil, _): .fault(.other, "the list of branches exceeds \(FollowLimits.branchListBytes) bytes")
                case _ where ending.isTimedOut: .fault(.serverSlow, "the server has not answered within \(seconds) s")
                default: PollOutcome(errors: ending.errors)
                }
            return (outcome, ending.knownHosts)
        } catch { return (.fault(.cannotRun, "\(error)"), "") }
    }

    func repeatPush(ofStack stack: String, user: UInt32) async {
        let caller = Caller(author: Author(name: SourceWork.author), rights: .administrator, origin: "local")
        do {
            try await api.acting(as: caller).clusterAPI.repeatPush(ofStack: stack) { job, objects, rights in
                await deploy(job, from: nil, user: user, push: (objects, rights))
            }
        } catch { log.warning("stack \(stack): cannot deploy the pushed commit with its changed variables: \(error)") }
    }

    typealias Push = (objects: String, rights: Rights)

    func deploy(_ job: CommitJob, from remote: GitRemote?, user: UInt32, push: Push? = nil) async -> RunOutcome {
        do {
            let ending = try await swarmctl(
                ["deploy-commit"], input: try DockerJSON.encode(job), stack: job.Stack, commit: job.Commit, remote,
                user, push: push
            )
            let line = ending.output?.split(separator: UInt8(ascii: "\n")).last ?? []
            guard let report = try? DockerJSON.decode(CommitReport.self, from: Array(line)) else {
                return ending.isTimedOut ? .timedOut : SourceWork.interruption(ending)
            }
            for warning in report.Warnings ?? [] { log.warning("stack \(job.Stack): commit \(job.Commit): \(warning)") }
            return .reported(report)
        } catch { return .notStarted("\(error)") }
    }

    func remove(stack: String, user: UInt32) async -> RunOutcome {
        do {
            let ending = try await swarmctl(["stack", "rm", stack], input: [], stack: stack, commit: "", nil, user)
            return ending.code == 0 ? .reported(CommitReport(Outcome: .deployed)) : SourceWork.interruption(ending)
        } catch { return .notStarted("\(error)") }
    }

    private static func interruption(_ ending: GitSandbox.Ending) -> RunOutcome {
        if Task.isCancelled { return .reported(CommitReport(Outcome: .interrupted, Message: "swarmd has ended it")) }
        let last = ending.errors.split(separator: "\n").last ?? ""
        return .reported(CommitReport(Outcome: .interrupted, Message: "swarmctl ended with \(ending.code)\n\(last)"))
    }

    /// Runs swarmctl with a socket on which it is the deployer of one stack, or has the rights of a push.
    private func swarmctl(
        _ command: [String], input: [UInt8], stack: String, commit: String, _ remote: GitRemote?, _ user: UInt32,
        push: Push? = nil
    ) async throws -> GitSandbox.Ending {
        let program = try GitSandbox.locate("swarmctl", preferring: CurrentProcess.folder)
        let (folder, path) = ("\(stateFolder)/\(user)", "\(runFolder)/\(user).sock")
        var sandbox = try sandbox(user: user)
        (sandbox.remote, sandbox.folder, sandbox.socket, sandbox.objects) = (remote, folder, path, push?.objects)
        if File.exists(folder) { try await OwnThread.run("git") { try File.removeTree(folder) } }
        try File.createFolders(folder, mode: 0o700)
        if chown(folder, user, user) == -1 {
            throw Failure(.unavailable, "cannot give \(folder) away: \(Errno.current)")
        }
        let caller = Caller(
            author: Author(name: SourceWork.author, commit: commit),
            rights: push?.rights ?? .limited(deploy: [stack], view: []),
            origin: "local")
        let socket = try RunFolder.socket(at: path, mode: 0o660, group: user)
        // The child may connect before the server accepts.
        try socket.listen(waiting: SOMAXCONN)
        let server = EngineServer(api: api.acting(as: caller), socket: socket, logger: log)
        let result = await withTaskGroup(of: Void.self) { [sandbox] group -> Result<GitSandbox.Ending, any Error> in
            group.addTask {
                do { try await server.run() } catch {
                    if !Task.isCancelled { log.error("stack \(stack): the socket for its deployment failed: \(error)") }
                }
            }
            defer { group.cancelAll() }
            let arguments = command + ["-H", "unix://" + GitSandbox.socketPath]
            do {
                return .success(
                    try await sandbox.run(program, arguments, input: input, timeout: FollowLimits.runTimeout))
            } catch { return .failure(error) }
        }
        try? File.remove(path)
        await removeCheckouts(in: folder)
        return try result.get()
    }

    /// - Returns: whether the address has taken the notice.
    func send(_ notice: FailureNotice, to url: String) async -> Bool {
        var fault: String?
        do {
            let request = NotificationRequest(
                url: url, headers: ["Content-Type": "application/json"], body: try DockerJSON.encode(notice))
            if case .failed(let reason, _, _, _) = await NotificationSender().send(request) { fault = reason }
        } catch { fault = "\(error)" }
        // The log leaves the address out, because chats keep a secret in it.
        if let fault { log.warning("stack \(notice.stack): the address of --notify has not taken a notice: \(fault)") }
        return fault == nil
    }
}
