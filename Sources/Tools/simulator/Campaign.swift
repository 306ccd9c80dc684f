import Glibc
import LinuxSystem
import Simulation

/// Runs many seeds with one process per CPU. The processes share nothing, so a crash affects no other.
struct Campaign {
    private static let batch: UInt64 = 25

    private struct Child {
        let process: pid_t
        let output: Int32
        var pending: [UInt8] = []
        var current: UInt64?
        let end: UInt64
    }

    let first: UInt64
    let count: UInt64
    let stopsAtFailure: Bool
    private var next: UInt64
    private var children: [Child] = []
    private var report: CampaignReport

    init(first: UInt64, count: UInt64, stopsAtFailure: Bool) {
        self.stopsAtFailure = stopsAtFailure
        self.first = first
        self.count = count
        next = first
        report = CampaignReport(count: count)
    }

    /// - Returns: the exit code.
    mutating func run() -> Int32 {
        let started = ContinuousClock.now
        let processors = max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))
        for _ in 0..<processors { startNext() }
        while !children.isEmpty { listen() }
        for line in report.lines(seconds: (ContinuousClock.now - started) / .seconds(1)) { print(line) }
        return report.exitCode
    }

    // MARK: Children

    private mutating func startNext() {
        guard next < first + count, !stopsAtFailure || report.failures.isEmpty else { return }
        let end = min(next + Self.batch, first + count)
        start(from: next, to: end)
        next = end
    }

    private mutating func start(from: UInt64, to end: UInt64) {
        var pipe: [Int32] = [0, 0]
        guard Glibc.pipe(&pipe) == 0 else { Self.giveUp("no pipe for a worker", errno) }
        defer { close(pipe[1]) }
        let command = ["/proc/self/exe", "--worker", "--first", "\(from)", "--seeds", "\(end - from)"]
        do throws(Errno) {
            let process = try ChildProcess.spawn(command: command, descriptors: [0, pipe[1], 2])
            children.append(Child(process: process, output: pipe[0], end: end))
        } catch { Self.giveUp("no worker process", error.rawValue) }
    }

    /// Exits because the system is out of resources; no seed has failed. Workers exit when their pipe closes.
    private static func giveUp(_ what: String, _ number: Int32) -> Never {
        var line = "simulator: \(what): \(String(cString: strerror(number)))\n"
        line.withUTF8 { _ = write(2, $0.baseAddress, $0.count) }
        exit(ExitCode.resources)
    }

    /// Waits for output from any child.
    private mutating func listen() {
        var descriptors = children.map { pollfd(fd: $0.output, events: Int16(POLLIN), revents: 0) }
        guard poll(&descriptors, nfds_t(descriptors.count), -1) > 0 else { return }
        for index in descriptors.indices.reversed() where descriptors[index].revents != 0 {
            var buffer = [UInt8](repeating: 0, count: 65_536)
            let read = Glibc.read(children[index].output, &buffer, buffer.count)
            if read > 0 {
                children[index].pending += buffer.prefix(read)
                takeLines(of: index)
            } else {
                finish(children.remove(at: index))
            }
        }
    }

    private mutating func takeLines(of index: Int) {
        while let end = children[index].pending.firstIndex(of: 10) {
            let line = String(decoding: children[index].pending[..<end], as: UTF8.self)
            children[index].pending.removeFirst(end + 1)
            switch SeedRunner.Line(line) {
            case .begun(let seed)?: children[index].current = seed
            case .passed(let time, let counts)?:
                if let seed = children[index].current { report.onPassed(seed: seed, simulated: time, counts: counts) }
                children[index].current = nil
            case .failed(let seed, let isLiveness, let text)?:
                children[index].current = nil
                fail(seed, isLiveness ? .liveness : .safety, text)
            case nil: print(line)
            }
        }
    }

    private mutating func finish(_ child: Child) {
        var status: Int32 = 0
        waitpid(child.process, &status, 0)
        close(child.output)
        guard let seed = child.current, !stopsAtFailure || report.failures.isEmpty else { return startNext() }
        fail(seed, .crash, "the program crashed (wait status \(status))")
        if seed + 1 < child.end { start(from: seed + 1, to: child.end) } else { startNext() }
    }

    /// The path of this executable, for the command that reproduces a failure: another build would produce a different
    /// run.
    private static let program = Self.path(of: "/proc/self/exe") ?? "simulator"

    private static func path(of link: String) -> String? {
        var buffer = [CChar](repeating: 0, count: 4096)
        let count = readlink(link, &buffer, buffer.count)
        return count > 0 ? String(decoding: buffer.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self) : nil
    }

    /// Reports a failed seed, and with `stopsAtFailure` kills the remaining workers.
    private mutating func fail(_ seed: UInt64, _ failure: CampaignReport.Failure, _ text: String) {
        report.onFailed(failure)
        print("seed \(seed) failed: \(text)")
        print("  to see it again: \(Self.program) --trace \(seed)")
        fflush(nil)
        guard stopsAtFailure else { return }
        for child in children { kill(child.process, SIGKILL) }
    }
}
