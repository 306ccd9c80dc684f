import DockerSchema
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The progress of a run of restic.
public struct ResticProgress: Hashable, Sendable {
    public var doneBytes: UInt64 = 0
    /// 0 if unknown.
    public var totalBytes: UInt64 = 0
}

/// One run of restic, watched by a thread of its own.
struct ResticProcess: Sendable {
    struct Outcome: Sendable {
        var exitCode: Int32 = 0
        /// Standard output, without status lines.
        var lines: [[UInt8]] = []
        /// The end of the error output.
        var errors = ""
        /// Set if restic was stopped, because it made no progress for this long.
        var stalledFor: Duration?
    }

    /// The program and its arguments.
    var command: [String]
    var environment: [String]
    /// The working directory, below which restic follows no symbolic links.
    var folder: String?
    /// See ``Restic/Pass/mounted``.
    var mounted: SharedDescriptor?
    var input: SharedDescriptor?
    var isBackground = true
    var keepsOutput = true
    /// Takes the standard output instead of ``Outcome/lines``. It may block, and its error stops restic.
    var sink: Restic.Sink?
    /// restic is stopped once the storage refuses a deletion.
    var mustDelete = false
    /// The host name that restic sees, and writes into its locks.
    var hostname: String?
    var stall: Duration
    var exitTimeout: Duration
    var progress: @Sendable (ResticProgress) -> Void = { _ in }

    private final class Cancellation: Sendable {
        let isRequested = Atomic(false)
    }

    /// - Throws: `CancellationError` once restic has exited, unless it has completed its work.
    func run() async throws -> Outcome {
        try Task.checkCancellation()
        let cancellation = Cancellation()
        let outcome = try await withTaskCancellationHandler {
            try await OwnThread.run("restic") { try watch(cancellation) }
        } onCancel: {
            cancellation.isRequested.store(true, ordering: .relaxed)
        }
        if outcome.exitCode != 0 { try Task.checkCancellation() }
        return outcome
    }

    /// Each program of the chain executes the next, so the pid is restic's. The kernel kills it when the calling thread
    /// ends: systemd does not, because swarmd's other children must outlive it.
    private func spawn(output: Int32, errors: Int32) throws(Errno) -> Int32 {
        let priority = isBackground ? ["nice", "-n", "10", "ionice", "-t", "-c", "2", "-n", "7"] : []
        let nothing = try File.open("/dev/null", O_RDONLY)
        let source = input?.descriptor.number ?? nothing.number
        if input != nil { lseek(source, 0, SEEK_SET) }
        let mount = try folder.flatMap { path throws(Errno) in try ResticProcess.mountWithoutLinks(of: path) }
        let descriptors = [source, output, errors] + (mount.map { [$0.descriptor.number] } ?? [])
        let directory = mount == nil ? folder ?? "/" : "/proc/self/fd/\(descriptors.count - 1)"
        // A detached mount has no path, so restic takes the snapshot's from PWD.
        let pid = try ChildProcess.spawn(
            try File.open("/usr/bin/env", O_RDONLY),
            arguments: ["env", "-C", directory, "setpriv", "--pdeathsig", "KILL"] + priority + command,
            environment: environment + ["PWD=" + (folder ?? "/")], descriptors: descriptors, isSessionLeader: true)
        _ = consume nothing
        withExtendedLifetime(mount) {}
        return pid
    }

    /// MOUNT_ATTR_NOSYMFOLLOW
    private static let noSymbolicLinks = DetachedMount.Attributes(rawValue: 0x20_0000)

    /// restic opens files by path. A container that replaces a directory with a link during its backup would otherwise get
    /// the node's files into the snapshot.
    ///
    /// - Returns: nil before Linux 5.14, and for a process that may not mount, and therefore runs no containers.
    static func mountWithoutLinks(of folder: String) throws(Errno) -> SharedDescriptor? {
        do throws(Errno) {
            let mount = try DetachedMount(copyOf: try File.open(folder, File.pathOnly), isRecursive: true)
            try mount.set([noSymbolicLinks, .noDevices], isRecursive: true)
            return SharedDescriptor(try mount.descriptor.duplicate())
        } catch {
            if error == Errno(EINVAL) || error == Errno(EPERM) { return nil }
            throw error
        }
    }

    private func start() throws -> (pid: Int32, pipes: [SharedDescriptor]) {
        do throws(Errno) {
            if let hostname {
                // This changes only the calling thread, which ends with the run.
                try Namespaces.hostname.unshare()
                try HostIdentity.setHostname(hostname)
            }
            if let mounted, let folder {
                let mount = try DetachedMount(copyOf: mounted.descriptor, isRecursive: true)
                try mount.set(DetachedMount.Propagation.slave, isRecursive: true)
                try Namespaces.mount.unshare()
                try MountTree.add(nil, at: "/", fileSystem: nil, [.recursive, .slave], data: "")
                try mount.attach(to: try File.open("\(folder)/\(Restic.dataFolder)", File.pathOnly))
            }
            let output = try Pipe()
            let errors = try Pipe()
            let pipes = [
                SharedDescriptor(try output.reading.duplicate()), SharedDescriptor(try errors.reading.duplicate()),
            ]
            let pid = try spawn(output: output.writing.number, errors: errors.writing.number)
            _ = consume output
            _ = consume errors
            return (pid, pipes)
        } catch { throw Failure(.internal, "cannot start restic: \(error)") }
    }

    private func watch(_ cancellation: Cancellation) throws -> Outcome {
        let (pid, pipes) = try start()
        var polled = pipes.map { pollfd(fd: $0.descriptor.number, events: Int16(POLLIN), revents: 0) }
        var output = ResticOutput()
        var watch = StallWatch(since: Clock.now)
        var (reportAt, killAt, stalledFor) = (Clock.now, Instant?.none, Duration?.none)
        var status: Int32?
        var sinkError: (any Error)?
        while true {
            let isClosed = polled.allSatisfy { $0.fd < 0 }
            let timeout = isClosed ? ResticLimits.exitPollMilliseconds : ResticLimits.pollMilliseconds
            // After the exit, only buffered output is read: ssh may still hold the pipes.
            let ready = poll(&polled, nfds_t(polled.count), status == nil ? timeout : 0)
            for index in polled.indices where ready > 0 && polled[index].revents != 0 {
                let bytes = (try? pipes[index].descriptor.read(upTo: ResticLimits.readBytes)) ?? []
                if bytes.isEmpty {
                    polled[index].fd = -1
                } else if let sink, index == 0 {
                    do { if sinkError == nil { try sink(bytes) } } catch { sinkError = error }
                } else if keepsOutput || index == 1 {
                    output.add(bytes, isError: index == 1)
                }
            }
            if status != nil {
                if ready == 0 { break }
                continue
            }
            status = ResticProcess.reap(pid)
            if status != nil { continue }
            let now = Clock.now
            if now >= reportAt {
                reportAt = now + ResticLimits.progressInterval
                let (read, written) = ResticProcess.transferredBytes(of: pid)
                let ownWritten = written - min(written, output.bytes)
                watch.note(output.status, transferred: read + ownWritten, now: now)
                progress(output.status?.progress ?? ResticProgress(doneBytes: ownWritten))
            }
            if let killAt {
                if now >= killAt { kill(-pid, SIGKILL) }
            } else if cancellation.isRequested.load(ordering: .relaxed) || output.isHopeless || sinkError != nil
                || mustDelete && output.isDeletionRefused || now - watch.since > stall
            {
                if now - watch.since > stall { stalledFor = stall }
                kill(pid, SIGINT)
                killAt = now + exitTimeout
            }
        }
        if let sinkError { throw sinkError }
        if output.isTooLong {
            throw Failure(.resourceExhausted, "restic's output is longer than \(ResticLimits.outputBytes) bytes")
        }
        // restic 0.14 may exit with 0 when it is interrupted.
        let code = ProcessEnd(waitStatus: status ?? 0).exitCode
        return Outcome(
            exitCode: killAt != nil && code == 0 ? 128 + SIGINT : code, lines: output.allLines,
            errors: String(decoding: output.errors, as: UTF8.self), stalledFor: stalledFor)
    }

    /// The wait status, or nil while the process runs. The rest of its process group is killed before it is reaped, while
    /// the group's id cannot be reused.
    private static func reap(_ pid: Int32) -> Int32? {
        var details = siginfo_t()
        let result = waitid(P_PID, id_t(pid), &details, WEXITED | WNOHANG | WNOWAIT)
        if result != 0 { return errno == EINTR ? nil : SIGKILL }
        if details.si_signo == 0 { return nil }
        kill(-pid, SIGKILL)
        var status: Int32 = 0
        return waitpid(pid, &status, 0) == pid ? status : SIGKILL
    }

    /// The bytes of all read and write calls, on files and sockets alike (proc_pid_io(5)).
    private static func transferredBytes(of pid: Int32) -> (read: UInt64, written: UInt64) {
        let words = ((try? File.readText("/proc/\(pid)/io")) ?? "").split(whereSeparator: \.isWhitespace)
        guard words.count >= 4 else { return (0, 0) }
        return (UInt64(words[1]) ?? 0, UInt64(words[3]) ?? 0)
    }
}

/// Collects restic's output, of which only the latest status line is kept.
private struct ResticOutput {
    struct Status: Decodable, Hashable {
        enum CodingKeys: String, CodingKey {
            case files = "files_done"
            case allFiles = "total_files"
            case bytes = "bytes_done"
            case restoredBytes = "bytes_restored"
            case allBytes = "total_bytes"
        }

        var files, allFiles, bytes, restoredBytes, allBytes: UInt64?

        var progress: ResticProgress {
            ResticProgress(doneBytes: bytes ?? restoredBytes ?? 0, totalBytes: allBytes ?? 0)
        }
    }

    private static let statusPrefix = Array(#"{"message_type":"status""#.utf8)

    private var lines: [[UInt8]] = []
    private var rest: [UInt8] = []
    private var keptBytes = 0
    private var lacksBucket = false
    private(set) var isDeletionRefused = false
    private(set) var errors: [UInt8] = []
    private(set) var status: Status?
    /// Everything that restic has written to both pipes.
    private(set) var bytes: UInt64 = 0

    var isTooLong: Bool { keptBytes + rest.count > ResticLimits.outputBytes }
    /// Whether restic is to be stopped because of its output.
    var isHopeless: Bool { isTooLong || lacksBucket }
    var allLines: [[UInt8]] { rest.isEmpty ? lines : lines + [rest] }

    mutating func add(_ piece: [UInt8], isError: Bool) {
        bytes += UInt64(piece.count)
        if isError {
            errors = (errors + piece).suffix(ResticLimits.errorBytes)
            let text = String(decoding: piece, as: UTF8.self)
            if text.contains(ResticFault.missingBucket) { lacksBucket = true }
            if ResticFault.refusedDeletion(in: text) != nil { isDeletionRefused = true }
            return
        }
        if isTooLong { return }
        let parts = piece.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        for (index, part) in parts.enumerated() {
            rest += part
            guard index < parts.count - 1 else { break }
            if rest.starts(with: ResticOutput.statusPrefix) {
                status = (try? DockerJSON.decode(Status.self, answer: rest)) ?? status
            } else {
                lines.append(rest)
                keptBytes += rest.count
            }
            rest = []
        }
    }
}

/// Tracks when restic last made progress. Most of its commands print none, so its I/O counts too.
private struct StallWatch {
    private(set) var since: Instant
    private var status: ResticOutput.Status?
    private var transferred: UInt64 = 0

    init(since: Instant) { self.since = since }

    mutating func note(_ status: ResticOutput.Status?, transferred: UInt64, now: Instant) {
        guard status != self.status || transferred >= self.transferred + ResticLimits.progressBytes else { return }
        (self.status, self.transferred, since) = (status, transferred, now)
    }
}
