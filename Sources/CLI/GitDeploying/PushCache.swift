import FoundationEssentials
import Glibc
import LinuxSystem
import StackClient
import SwarmClient

/// A stack's repository on this manager. It saves uploads, and swarmd deploys changed variables from it. The cluster
/// knows which commit is deployed, and the repository is kept only while it has that commit with all its history.
struct PushCache {
    private let folder: String
    /// Locked until the process ends.
    private let lock: Int32
    /// Whether this is the stack's second folder. It lets a mend arrive while a broken push waits for its tasks.
    private let isSpare: Bool
    let repository: GitRepository

    /// A place for the checkout, which ``finish(deployed:before:)`` removes.
    var work: String { folder + "/work" }

    /// - Parameter isWaiting: called once if other pushes have both folders.
    init(stack: String, isWaiting: () -> Void) async throws {
        let root = try PushCache.root()
        // The root is private. swarmd lends the objects to a child with another user id.
        umask(0o022)
        // The name of a stack has no dot.
        let folders = ["\(root)/\(stack)", "\(root)/\(stack).spare"]
        (folder, lock) = try await PushCache.lockOne(of: folders, stack: stack, isWaiting: isWaiting)
        isSpare = folder != folders[0]
        repository = GitRepository(path: folder + "/repository")
        futimens(lock, nil)
        PushCache.removeUnused(in: root)
    }

    private static func lockOne(of folders: [String], stack: String, isWaiting: () -> Void) async throws -> (
        String, Int32
    ) {
        let deadline = ContinuousClock.now + .seconds(CommitLimits.queueSeconds)
        var isFirst = true
        while ContinuousClock.now < deadline {
            for folder in folders {
                let lock = open(folder + ".lock", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
                guard lock >= 0 else { throw CommandFailure("cannot open \(folder).lock: \(Errno.current)") }
                if flock(lock, LOCK_EX | LOCK_NB) == 0 { return (folder, lock) }
                close(lock)
            }
            if isFirst { isWaiting() }
            isFirst = false
            try await Task.sleep(for: .milliseconds(CommitLimits.queueMilliseconds))
        }
        throw PushCache.busy(stack)
    }

    static func busy(_ stack: String) -> CommandFailure {
        CommandFailure(
            "another push to stack \(stack) is not done after \(CommitLimits.queueSeconds) s: see `swarmctl git ls`, "
                + "and push again")
    }

    /// The account's private folder. Any user can create names in /var/tmp, so it is checked.
    private static func root() throws -> String {
        let path = "/var/tmp/swarm-git-\(geteuid())"
        mkdir(path, 0o700)
        var status = stat()
        guard lstat(path, &status) == 0 else { throw CommandFailure("cannot create \(path): \(Errno.current)") }
        guard status.st_mode & S_IFMT == S_IFDIR, status.st_uid == geteuid(), status.st_mode & 0o077 == 0 else {
            throw CommandFailure("\(path) on this manager is not a private folder of the account: remove it")
        }
        return path
    }

    private static func removeUnused(in root: String) {
        for name in (try? File.names(in: root)) ?? [] where !name.hasSuffix(".lock") {
            let file = open("\(root)/\(name).lock", O_RDWR | O_CLOEXEC | O_NOFOLLOW)
            guard file >= 0 else { continue }
            defer { close(file) }
            let attributes = try? FileManager.default.attributesOfItem(atPath: "\(root)/\(name).lock")
            guard let used = attributes?[.modificationDate] as? Date,
                -used.timeIntervalSinceNow > Double(CommitLimits.cachedSeconds),
                flock(file, LOCK_EX | LOCK_NB) == 0
            else { continue }
            try? File.removeTree("\(root)/\(name)")
        }
    }

    /// Readies the repository for a push. It starts empty unless the last push here deployed the stack's commit, so it
    /// never has objects of an earlier stack of that name.
    ///
    /// - Returns: whether it has that commit.
    func prepare(for deployed: String?) async throws -> Bool {
        let head = try? File.readText(repository.path + "/refs/heads/main")
        var isKept = false
        if let deployed, head == deployed + "\n", !File.exists(repository.path + "/shallow") {
            isKept = (try? await repository.facts(of: deployed)) != nil
        }
        do {
            try File.removeTree(isKept ? work : folder)
            try File.createFolders(work)
        } catch { throw CommandFailure("cannot empty \(folder): \(error)") }
        if !isKept { try repository.create() }
        return isKept
    }

    /// Keeps the objects of a deployed commit, and removes all others of this push.
    ///
    /// - Parameters:
    ///   - deployed: nil if the push was refused.
    ///   - before: the files of packs before the push.
    func finish(deployed: String?, before: Set<String>) async {
        try? File.removeTree(work)
        guard !isSpare, !File.exists(repository.path + "/shallow") else { return drop() }
        guard let deployed else {
            for file in repository.packFiles.subtracting(before) { unlink(file) }
            // The push may have failed because a crash has damaged the repository.
            if (try? await repository.run(["rev-list", "--objects", "--quiet", "--all"])) == nil { drop() }
            return
        }
        do {
            try repository.write("refs/heads/main", deployed + "\n")
            if repository.packFiles.count(where: { $0.hasSuffix(".pack") }) > CommitLimits.cachedPacks {
                try await repository.run(["repack", "-a", "-d", "-q", "--no-write-bitmap-index"])
            }
            if repository.packedBytes > CommitLimits.cachedBytes { drop() }
        } catch { drop() }
    }

    /// The next push uploads everything again.
    func drop() { try? File.removeTree(folder) }
}
