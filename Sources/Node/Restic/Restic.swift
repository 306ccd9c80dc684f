import CLinux
public import ClusterModel
import DockerSchema
import Glibc
public import LinuxSystem
public import Primitives

/// The operations on one repository, by the program restic, version 0.14 or newer.
///
/// Methods throw ``Failure``: `notFound` if the location has no repository, `unauthenticated` for a wrong password.
public struct Restic: Sendable {
    /// The only entry at the top of a volume's snapshot, wherever it was read from.
    public static let dataFolder = "_data"

    private static let list = "see \(Remedy.listBackups)"

    private static let download =
        "put the program from https://github.com/restic/restic/releases at /usr/local/bin/restic"

    public let repository: BackupRepository
    public var occasion = ResticOccasion.usual
    public var timeouts = ResticTimeouts()
    /// A listing fails if a snapshot is unreadable, which restic only skips.
    public var needsAllSnapshots = false
    private let program: String
    private let cacheFolder: String
    private let runFolder: String
    let lockHost: String?

    public static var installedProgram: String? {
        ResticAccess.searchPath.map { "\($0)/restic" }.first { access($0, X_OK) == 0 }
    }

    /// - Parameter node: gives restic's locks a host name of their own, which needs root.
    public init(
        _ repository: BackupRepository, node: NodeID? = nil, stateFolder: String, runFolder: String,
        program: String? = Restic.installedProgram
    ) throws(Failure) {
        guard let program else {
            throw Failure(
                .failedPrecondition,
                "backups need restic, which this node lacks: run `apt install restic` there. Where that is older than "
                    + "0.14, as on Ubuntu 22.04, \(Restic.download)")
        }
        self.repository = repository
        self.program = program
        cacheFolder = "\(stateFolder)/restic"
        self.runFolder = runFolder
        lockHost = node.map { Self.lockHost(of: $0, stateFolder: stateFolder) }
    }

    /// Removes the key files of an earlier swarmd that was killed during a run.
    public static func removeLeftovers(in runFolder: String) { ResticAccess.removeLeftovers(in: runFolder) }

    // MARK: Reading
    // Without locks, so that a full or read-only repository can still be restored from.

    /// Checks that the repository exists and that the credentials open it.
    public func open() async throws { try await run(["cat", "config", "--no-lock"]) { $0.stall = timeouts.open } }

    /// - Parameter volume: nil lists those of all volumes.
    /// - Returns: oldest first.
    public func snapshots(of volume: String? = nil) async throws -> [ResticSnapshot] {
        try await listing().snapshots.filter { volume == nil || $0.tags.volume == volume }
    }

    /// The backups of a volume, and its tentative snapshots, which must not be used as backups.
    public func allSnapshots(of volume: String) async throws -> (backups: [ResticSnapshot], tentative: [ResticSnapshot])
    {
        let all: SnapshotListing = try await listing()
        return (all.snapshots.filter { $0.tags.volume == volume }, all.tentative.filter { $0.tags.volume == volume })
    }

    func listing() async throws -> SnapshotListing {
        let outcome = try await run(["snapshots", "--json", "--no-lock"]) { $0.stall = timeouts.open }
        // restic prints an empty list and exits with 0.
        if outcome.errors.contains("could not load snapshots") { throw failure(outcome) }
        if needsAllSnapshots, let damage = ResticDamage(outcome.errors) {
            throw Failure(
                .dataLoss,
                "the repository \(repository.name) is damaged (\(ResticFault.masked(damage.line, of: repository))), so its newest "
                    + "backup may be missing: --force goes on with the others")
        }
        return try SnapshotListing(outcome.lines)
    }

    /// The size of a snapshot's files.
    public func bytes(of snapshot: String) async throws -> UInt64 {
        let outcome = try await run(["stats", "--json", "--no-lock", "--", snapshot])
        // restic prints a size of 0 and exits with 0.
        if outcome.errors.contains("Ignoring \"") {
            throw Failure(
                .notFound, "the backup \(snapshot) in \(repository.name) is removed or unreadable: \(Self.list)")
        }
        guard let bytes = Summary(in: outcome)?.bytes else {
            throw Failure(.internal, "restic has not told the size of the backup \(snapshot) in \(repository.name)")
        }
        return bytes
    }

    /// Version 0.14 fills the holes of sparse files.
    public func restoresHoles() async throws -> Bool {
        try await run(["restore", "--help"]).lines.contains { String(decoding: $0, as: UTF8.self).contains("--sparse") }
    }

    /// Writes a snapshot's files to `folder`/_data.
    public func restore(
        _ snapshot: String, into folder: String, progress: @escaping @Sendable (ResticProgress) -> Void = { _ in }
    ) async throws {
        let sparse = try await restoresHoles() ? ["--sparse"] : []
        try await run(["restore", "--json", "--no-lock", "--target", folder] + sparse + ["--", snapshot]) {
            $0.progress = progress
        }
    }

    // MARK: Writing

    /// Creates the repository. restic refuses to overwrite one.
    public func create() async throws { try await run(["init"]) { $0.stall = timeouts.open } }

    /// One reading of a volume's files.
    public struct Pass: Sendable {
        /// The directory that contains `_data`.
        public var folder: String
        /// A directory that restic sees at `_data` instead.
        public var mounted: SharedDescriptor?
        public var host: String
        public var tags: SnapshotTags
        /// The snapshot whose unchanged files are not read again.
        public var parent: String?
        /// The moment that the files show, if that is not the start of the pass.
        public var copiedAt: Timestamp?
        /// Containers are frozen until the pass ends, so it runs at normal priority.
        public var isUrgent = false
        /// The files to leave out, as paths below `_data` with a leading slash.
        public var omitted: [String] = []

        public init(folder: String, host: String, tags: SnapshotTags, parent: String? = nil) {
            self.folder = folder
            self.host = host
            self.tags = tags
            self.parent = parent
        }
    }

    /// Whether a running container cannot lead a pass over this directory to other files of the node.
    public static func isConfined(to folder: String) -> Bool {
        (try? ResticProcess.mountWithoutLinks(of: folder)) != nil
    }

    /// - Returns: the new snapshot's id, which version 0.14 abbreviates.
    public func backUp(
        _ pass: Pass, progress: @escaping @Sendable (ResticProgress) -> Void = { _ in }
    ) async throws -> String {
        var arguments = ["backup", "--json", "--host=" + pass.host] + pass.tags.texts.map { "--tag=" + $0 }
        arguments += pass.parent.map { ["--parent=" + $0] } ?? ["--force"]
        for path in pass.omitted {
            let pattern = path.map { #"\*?["#.contains($0) ? "\\\($0)" : String($0) }.joined()
            arguments.append("--exclude=" + Restic.dataFolder + pattern)
        }
        if let time = pass.copiedAt {
            arguments += ["--time=" + time.rfc3339.prefix(19).replacing("T", with: " ")]
        }
        let files = pass.mounted.map { "/proc/self/fd/\($0.descriptor.number)" }
        if pass.tags.isLive { try await Restic.writeBack(files ?? "\(pass.folder)/\(Restic.dataFolder)") }
        let outcome = try await run(arguments + [Restic.dataFolder], accepting: [0, Restic.incompleteCode]) {
            ($0.folder, $0.isBackground, $0.progress) = (pass.folder, !pass.isUrgent, progress)
            $0.mounted = pass.mounted
        }
        let id = try snapshot(in: outcome)
        if outcome.exitCode == 0
            || pass.tags.isLive && Restic.hasOnlyVanishedFiles(outcome.errors, in: pass.folder, mounted: files)
        {
            return id
        }
        var reason = ResticFault.quote(outcome.errors, of: repository)
        do { try await forget(id) } catch { reason += "; remove the incomplete backup with `restic forget \(id)`" }
        throw Failure(.dataLoss, "some files of the volume \(pass.tags.volume) cannot be read: \(reason)")
    }

    /// restic skips files whose times are the parent's, and a write through a shared mapping sets them only if its page is
    /// clean. A failed writeback is no reason to omit a backup.
    private static func writeBack(_ path: String) async throws {
        try await OwnThread.run("restic") {
            guard let folder = try? File.open(path, O_RDONLY | O_DIRECTORY) else { return }
            _ = clinux_syncfs(folder.number)
        }
    }

    /// The exit code for a snapshot that lacks unreadable files.
    static let incompleteCode: Int32 = 3

    /// Whether all unreadable files were deleted during the pass. Version 0.14 prints only an error number, or no reason.
    static func hasOnlyVanishedFiles(_ errors: String, in folder: String, mounted: String? = nil) -> Bool {
        struct Line: Decodable { var item, during: String }
        let lines = errors.split(separator: "\n").filter { $0.contains(#""message_type":"error""#) }
        return !lines.isEmpty
            && lines.allSatisfy { text in
                // A file's name cannot imitate these, because its quotes are escaped.
                let reasons = [#": no such file or directory"},"during""#, #""Err":\#(ENOENT)}"#]
                if reasons.contains(where: { text.contains($0) }) { return true }
                guard let line = try? DockerJSON.decode(Line.self, answer: Array(text.utf8)) else { return false }
                // The scan only estimates the size.
                if line.during == "scan" { return true }
                // restic replaces the bytes of a name that are not UTF-8.
                if line.item.unicodeScalars.contains("\u{fffd}") { return false }
                var status = stat()
                let path = line.item.hasPrefix("/") ? line.item : "\(folder)/\(line.item)"
                let real = mounted.map { $0 + path.trimmingPrefix("\(folder)/\(dataFolder)") } ?? path
                return lstat(real, &status) != 0 && errno == ENOENT
            }
    }

    /// Stores a file's content as a snapshot with the one file `name`.
    public func store(_ content: SharedDescriptor, as name: String, tag: String, host: String) async throws -> String {
        let arguments = ["backup", "--json", "--stdin", "--stdin-filename=" + name, "--tag=" + tag, "--host=" + host]
        return try snapshot(in: try await run(arguments) { $0.input = content })
    }

    /// Turns a tentative snapshot into a consistent backup. Only the listing tells the result: restic may exit with 0
    /// without a change, and it has written the new snapshot when a storage refuses to delete the old one.
    ///
    /// - Returns: the backup's id, or nil, as when another node is writing: the change needs an exclusive lock.
    public func confirm(_ snapshot: String, of volume: String) async throws -> String? {
        _ = try? await runDeleting(["tag"] + SnapshotTags.confirmation(of: volume) + ["--", snapshot])
        return try await snapshots(of: volume).last { $0.original?.hasPrefix(snapshot) == true }?.id
    }

    /// Removes a snapshot. Its data stays until the next prune.
    ///
    /// Removal needs an exclusive lock, which any other node's backup prevents. A second snapshot then marks this one as
    /// discarded, so that it is neither restored nor counted by keep rules.
    public func forget(_ snapshot: String) async throws {
        do {
            try await remove([snapshot])
        } catch let failure as Failure where failure.code == .conflict || failure.code == .permissionDenied {
            let content = SharedDescriptor(try File.inMemory(named: "discarded", Array(snapshot.utf8)))
            _ = try await store(content, as: "discarded", tag: SnapshotListing.markerPrefix + snapshot, host: "swarmd")
        }
    }

    /// Removes the host's scheduled snapshots of the volume that no rule keeps, and the data that only they use. Other
    /// hosts' snapshots stay, so that a new, empty volume never pushes out the backups of a lost one.
    ///
    /// - Parameter created: see ``SnapshotTags/created``. Snapshots with another value, or with none, stay too.
    public func keep(
        _ rules: [BackupPolicy.KeepRule], of volume: String, host: String, created: Timestamp,
        identity: VolumeIdentity? = nil, node: NodeID? = nil, isOfKit: Bool = false
    ) async throws {
        if rules.isEmpty { return }
        let listing = try await listing()
        let retention = Retention(
            rules: rules, volume: volume, host: host, created: created, identity: identity, node: node, isOfKit: isOfKit
        )
        let ids = retention.expired(in: listing, now: Clock.wallTime).prefix(ResticLimits.forgottenSnapshots)
        if !ids.isEmpty { try await prune(Array(ids)) }
    }

    // MARK: Running

    private struct Summary: Decodable {
        enum CodingKeys: String, CodingKey {
            case snapshot = "snapshot_id"
            case bytes = "total_size"
        }

        var snapshot: String?
        var bytes: UInt64?

        init?(in outcome: ResticProcess.Outcome) {
            let all = outcome.lines.compactMap { try? DockerJSON.decode(Summary.self, answer: $0) }
            guard let last = all.last(where: { $0.snapshot != nil || $0.bytes != nil }) else { return nil }
            self = last
        }
    }

    func snapshot(in outcome: ResticProcess.Outcome) throws(Failure) -> String {
        guard let id = Summary(in: outcome)?.snapshot else { throw failure(outcome) }
        return id
    }

    /// Reads "restic 0.12.1 compiled with go1.18.1". Returns nil from 0.14 on, and if restic does not tell.
    private static func outdatedVersion(_ process: ResticProcess) async -> String? {
        guard let line = try? await process.run().lines.first else { return nil }
        let numbers = String(decoding: line, as: UTF8.self).split { !$0.isNumber }.compactMap { Int($0) }
        return numbers.count >= 2 && (numbers[0], numbers[1]) < (0, 14) ? "\(numbers[0]).\(numbers[1])" : nil
    }

    /// Runs a command. If the repository is locked, removes stale locks and retries.
    @discardableResult
    func run(
        _ arguments: [String], accepting codes: Set<Int32> = [0], _ adjust: (inout ResticProcess) -> Void = { _ in }
    ) async throws -> ResticProcess.Outcome {
        if repository.isReadOnly, !arguments.contains("--no-lock"), !arguments.contains("--help") {
            throw Failure(.failedPrecondition, "this cluster is a drill, which writes nothing to \(repository.name)")
        }
        let access = try ResticAccess(repository, cacheFolder: cacheFolder, runFolder: runFolder)
        defer { access.remove() }
        func process(_ arguments: [String]) -> ResticProcess {
            ResticProcess(
                command: [program] + access.options + arguments, environment: access.environment, hostname: lockHost,
                stall: timeouts.stall,
                exitTimeout: timeouts.exit)
        }
        var command = process(arguments)
        adjust(&command)
        var attempt = 1
        var isDoubtful = false
        while true {
            let outcome = try await command.run()
            if let refusal = noteRefusal(in: outcome), command.mustDelete { throw refusal }
            if codes.contains(outcome.exitCode) { return outcome }
            let failure = self.failure(outcome)
            // An old version is not refused beforehand: it may work with a repository of its own time.
            if failure.code == .internal, let version = await Restic.outdatedVersion(process(["version"])) {
                throw Failure(
                    .failedPrecondition,
                    "this node's restic \(version) is older than 0.14: \(Restic.download). \(failure.message)")
            }
            guard failure.code == .conflict, !arguments.contains("--no-lock") else { throw failure }
            guard attempt < ResticLimits.lockAttempts else {
                guard isDoubtful else { throw failure }
                throw Failure(
                    .conflict,
                    "\(failure.message). A lock looks expired, but a clock may be wrong: a backup that starts in "
                        + "\(ResticLimits.lockObservation.inWords) removes it, unless it has been renewed")
            }
            if attempt == 1, arguments.first == "backup" {
                // A prune whose lock is removed deletes data that this backup reuses.
                isDoubtful = try await hasDoubtfulLock(isForBackup: true)
                if !isDoubtful {
                    var unlock = process(["unlock"])
                    if try await hasOnlyDeadLocalLock() { unlock.hostname = nil }
                    try await removeStaleLocks(with: unlock)
                }
            } else if attempt == 1 {
                if try await !hasDoubtfulLock() { try await removeStaleLocks(with: process(["unlock"])) }
            } else {
                try await Clock.sleep(for: timeouts.lockRetry)
            }
            attempt += 1
        }
    }
}
