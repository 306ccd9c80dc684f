import ClusterWire
import Glibc
import LinuxSystem
import Primitives

/// swarmd's handle on ``GrantorProgram``.
struct GrantorProcess {
    private let folder: String
    private var child: (pid: Int32, settings: [String])?

    init(folder: String) { self.folder = folder }

    /// The file with the process's pid and start time.
    private var record: String { folder + "/grantor" }

    static func recorded(in record: String) -> ProcessIdentity? {
        let words = ((try? File.readText(record)) ?? "").split(separator: " ")
        guard words.count == 3, let pid = Int32(words[0]), let start = UInt64(words[1]), words[2] == FenceState.thisBoot
        else { return nil }
        return ProcessIdentity(pid: pid, startTime: start)
    }

    /// Starts a process if there is none, or if its arguments or credentials are outdated.
    mutating func keepRunning(_ arguments: [String], cgroup: Cgroup, credentials: Credentials) throws {
        let settings = try arguments + [credentials.certificatePEM()] + credentials.rootsPEM()
        if child?.settings == settings { return }
        end()
        try File.createFolders(folder, mode: 0o700)
        let pid = try LeaseHelper.start(.grant, [record] + arguments, cgroup: cgroup, credentials: credentials)
        child = (pid, settings)
        let text = "\(pid) \(try ProcessIdentity(ofProcess: pid).startTime) \(FenceState.thisBoot)"
        try File.replace(record, with: Array(text.utf8), isDurable: false)
    }

    /// Whether a process runs, also that of an earlier daemon.
    var isRunning: Bool { Self.recorded(in: record)?.isAlive == true }

    mutating func reap() {
        if let pid = child?.pid, waitpid(pid, nil, WNOHANG) != 0 { child = nil }
    }

    mutating func endOwn() {
        if child != nil { end() }
    }

    /// Kills the process, also that of an earlier daemon.
    ///
    /// - Returns: whether there was one. Its port may stay open for a moment.
    @discardableResult
    mutating func end() -> Bool {
        if let pid = child.take()?.pid {
            kill(pid, SIGKILL)
            _ = try? ChildProcess.wait(pid)
            return true
        }
        guard let process = Self.recorded(in: record), process.isAlive else { return false }
        // This fails only if the process has exited.
        try? process.send(SIGKILL)
        return true
    }
}
