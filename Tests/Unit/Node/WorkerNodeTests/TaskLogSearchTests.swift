import ClusterMessages
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import ContainerRuntime
@testable import TaskLogs
@testable import WorkerNode

/// A node's search in the files of a log.
@Suite(.timeLimit(.minutes(5))) final class TaskLogSearchTests {
    private let folder: String
    private var seconds: Int64 = 0

    init() throws {
        var template = Array("/tmp/log-search-XXXXXX\0".utf8CString)
        let made = try #require(mkdtemp(&template))
        folder = String(cString: made)
    }

    deinit { try? File.removeTree(folder) }

    /// Writes one piece per second; `$` stands for a newline.
    private func append(_ pieces: [String], to name: String = "log") throws {
        let file = try File.open(folder + "/" + name, O_WRONLY | O_CREAT | O_APPEND, mode: 0o600)
        for piece in pieces {
            seconds += 1
            let time = Timestamp(nanoseconds: seconds * 1_000_000_000).rfc3339
            let text = piece.replacing("$", with: "\\n")
            try file.write(all: Array("{\"log\":\"\(text)\",\"stream\":\"stdout\",\"time\":\"\(time)\"}\n".utf8))
        }
    }

    private func search(last: UInt64?, follow: Bool = false, since: Int64? = nil) throws -> TaskLog.Iterator {
        let request = LogsRequest(
            tasks: [], stdout: true, stderr: true, follow: follow,
            since: since.map { Timestamp(nanoseconds: $0 * 1_000_000_000) }, grep: "HIT", lastMatches: last)
        let log = ContainerLog(path: folder + "/log", exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        return TaskLog(log, try LogQuery(request)).makeAsyncIterator()
    }

    private func rest(_ lines: TaskLog.Iterator) async throws -> [String] {
        var lines = lines
        var found: [String] = []
        while let entry = try await lines.next() { found.append(String(decoding: entry.text, as: UTF8.self)) }
        return found
    }

    @Test func theLastMatchesComeFromAllFiles() async throws {
        try append(["hit 1$", "hit 2$"], to: "log.1")
        try append(["hit 3$", "miss$", "miss$"])
        #expect(try await rest(search(last: nil)) == ["hit 1\n", "hit 2\n", "hit 3\n"])
        #expect(try await rest(search(last: 2)) == ["hit 2\n", "hit 3\n"])
        #expect(try await rest(search(last: 2, since: 3)) == ["hit 3\n"])
        #expect(try await rest(search(last: 0)).isEmpty)
    }

    @Test func followingGoesOnWithinALine() async throws {
        let begun = String(repeating: "x", count: (16 << 10) - 1) + "h"
        try append(["hit 1$", "hit 2$", begun])
        var lines = try search(last: 1, follow: true)
        #expect(try await lines.nextOfPast()?.text == Array("hit 2\n".utf8))
        #expect(try await lines.nextOfPast() == nil)
        try append(["it 3$", "miss$", "hit 4"])
        try append([], to: "exit")
        #expect(try await rest(lines) == [begun + "it 3\n", "hit 4\n"])
    }
}
