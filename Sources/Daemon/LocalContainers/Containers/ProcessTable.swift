import Glibc
import LinuxSystem
import NIOPosix
import Primitives

/// Lists a container's processes with the host's ps(1).
enum ProcessTable {
    /// - Parameter arguments: arguments for ps; empty means `-ef`.
    /// - Returns: the header row, then one row per process.
    static func rows(arguments: String, of processes: Set<Int32>) async throws -> [[String]] {
        let words = arguments.split(separator: " ").map(String.init)
        let text = try await NIOThreadPool.singleton.runIfActive {
            try output(words.isEmpty ? ["-ef"] : words, of: processes)
        }
        return try select(text, processes)
    }

    /// Runs ps with `-q` and the pids, since it may otherwise show only the processes of the daemon's user. Some
    /// options conflict with `-q`, so a failed run is repeated without it.
    private static func output(_ arguments: [String], of processes: Set<Int32>) throws(Failure) -> String {
        let numbers = processes.sorted().map(String.init).joined(separator: ",")
        if !numbers.isEmpty, let text = try? output(arguments + ["-q" + numbers]) { return text }
        return try output(arguments)
    }

    static func select(_ text: String, _ processes: Set<Int32>) throws(Failure) -> [[String]] {
        let lines = text.split(separator: "\n")
        let titles = (lines.first ?? "").split(separator: " ").map(String.init)
        guard let column = titles.firstIndex(of: "PID") else {
            throw Failure(
                .invalidArgument, "Couldn't find PID field in ps output: ask for it, with -o pid,… for example")
        }
        // The last column, the command, contains spaces. Leading spaces are padding from the previous column.
        let rows = lines.dropFirst().map { line in
            line.split(separator: " ", maxSplits: titles.count - 1, omittingEmptySubsequences: true)
                .map { String($0.stripped) }
        }
        return [titles]
            + rows.filter { row in column < row.count && Int32(row[column]).map(processes.contains) == true }
    }

    private static let places = ["/usr/bin/ps", "/bin/ps"]

    /// Blocks until ps exits.
    private static func output(_ arguments: [String]) throws(Failure) -> String {
        guard let path = places.first(where: File.exists) else {
            throw Failure(.unavailable, "this node has no ps(1): install the package procps")
        }
        let end: ProcessEnd
        let text: String
        do throws(Errno) {
            let pipe = try Pipe()
            let pid = try start(path, arguments, output: pipe.writing)
            text = String(
                decoding: try pipe.reading.readAll(maximumBytes: ContainerLimits.processTableBytes), as: UTF8.self)
            end = try ChildProcess.wait(pid)
        } catch { throw Failure(.internal, "cannot run \(path): \(error)") }
        guard end.exitCode == 0 else {
            throw Failure(.invalidArgument, "ps \(arguments.joined(separator: " ")): \(text)")
        }
        return text
    }

    /// Consumes and closes the pipe's write end, so that the reader sees EOF.
    private static func start(
        _ path: String, _ arguments: [String], output: consuming OwnedDescriptor
    ) throws(Errno) -> Int32 {
        let null = try File.open("/dev/null", O_RDONLY)
        return try ChildProcess.spawn(
            try File.open(path, File.pathOnly), arguments: ["ps"] + arguments, environment: ["LC_ALL=C"],
            descriptors: [null.number, output.number, output.number])
    }
}
