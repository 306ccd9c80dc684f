import ArgumentParser
import ClusterModel
import DurableLog
import Glibc
import LinuxSystem
import ManagerNode
import Primitives

/// Writes and reads a snapshot of many tasks, as a manager does.
@main
struct SnapshotBench: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "snapshot-bench",
        abstract: "Measure a snapshot of many tasks, written beside writes and read back.",
        discussion: """
            Each prints one line of JSON. `write` makes FOLDER, which must not exist; `read` checks every task in it.

            EXAMPLE: snapshot-bench write --folder /var/tmp/s && snapshot-bench read --folder /var/tmp/s
            """,
        subcommands: [Write.self, Read.self])

    struct Options: ParsableArguments {
        @Option(help: "Where the log and its snapshot are.") var folder: String
        @Option(help: "Tasks in the snapshot.") var tasks = 1_000_000

        func validate() throws {
            guard tasks > 0 else { throw ValidationError("--tasks must be above 0") }
        }

        /// Sets the process up like swarmd, so that chunk-sized blocks stay on the heap.
        func prepare() {
            CurrentProcess.configureInvariants()
            CurrentProcess.tuneHeaps(4, trimBytes: 8 << 20, mappedBytes: 4 << 20)
        }

        /// - Throws: ``Failure`` naming the folder.
        func files() throws -> PosixLogFiles { try PosixLogFiles(folder: folder) }

        /// A fixed key is fine, because the data is synthetic. Each opening gets its own salt.
        func sealing() throws -> LogSealing {
            guard let key = LogKey([UInt8](repeating: 7, count: LogKey.byteCount)) else {
                throw Failure(.internal, "no key for the log")
            }
            return LogSealing(key: key, salt: UInt128.random(in: .min ... .max))
        }
    }

    struct Write: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Make the tasks, write a snapshot of them alone, then one beside writes.")
        @OptionGroup var options: Options

        func run() throws {
            options.prepare()
            guard access(options.folder, F_OK) != 0 else {
                throw Failure(.alreadyExists, "\(options.folder) exists: name a folder that is to be made")
            }
            try WriteRun(options).perform()
        }
    }

    struct Read: ParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Read a snapshot that was written, and check it.")
        @OptionGroup var options: Options

        func run() throws {
            options.prepare()
            let before = ProcessMemory.now
            let started = Clock.now
            var stored = try StoredState(try options.files(), sealing: try options.sealing())
            let seconds = (Clock.now - started).seconds
            let after = ProcessMemory.now
            try SyntheticState(tasks: options.tasks).check(stored.tables)
            stored.close()
            JSONLine([
                ("tasks", "\(options.tasks)"), ("read_s", rounded(seconds)),
                ("state_mb", "\((after.resident - before.resident) >> 20)"),
                ("peak_above_state_mb", "\((after.peak - after.resident) >> 20)"),
            ]).print()
        }
    }
}

/// The memory use of this process, in bytes (proc_pid_status(5)).
struct ProcessMemory {
    var resident: Int
    var peak: Int

    static var now: ProcessMemory {
        let status = (try? File.readText("/proc/self/status")) ?? ""
        func bytes(_ name: String) -> Int {
            let line = status.split(separator: "\n").first { $0.hasPrefix(name + ":") }
            return (line?.split(whereSeparator: { $0 == " " || $0 == "\t" }).dropFirst().first).flatMap { Int($0) }.map
            {
                $0 << 10
            } ?? 0
        }
        return ProcessMemory(resident: bytes("VmRSS"), peak: bytes("VmHWM"))
    }

    /// Resets the peak to the current use (proc_pid_clear_refs(5)).
    static func forgetPeak() throws {
        let descriptor = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC)
        defer { close(descriptor) }
        guard descriptor >= 0, Glibc.write(descriptor, "5", 1) == 1 else {
            throw Failure(.unavailable, "cannot write /proc/self/clear_refs: \(String(cString: strerror(errno)))")
        }
    }
}

struct JSONLine {
    private let members: [(String, String)]

    init(_ members: [(String, String)]) { self.members = members }

    func print() {
        Swift.print("{" + members.map { "\"\($0)\":\($1)" }.joined(separator: ",") + "}")
    }
}

func rounded(_ value: Double) -> String { "\((value * 100).rounded() / 100)" }

extension Duration {
    var seconds: Double { Double(components.seconds) + Double(components.attoseconds) / 1e18 }
}
