import Glibc
import Testing

@testable import LinuxSystem

@Suite final class FolderChangeTests {
    private let folder: String

    init() throws {
        var template = Array("/tmp/changes-test-XXXXXX\0".utf8CString)
        let made = try #require(mkdtemp(&template))
        folder = String(cString: made)
    }

    deinit { try? File.removeTree(folder) }

    private static let forEver = Duration.seconds(86_400)

    /// Each kind of change wakes all waiters: two may wait for the same directory.
    @Test(.timeLimit(.minutes(1))) func eachKindOfChangeWakesAllWaiters() async throws {
        let changes = try FolderChanges()
        let file = folder + "/log"
        let steps: [() throws -> Void] = [
            { [file] in try File.open(file, O_CREAT | O_WRONLY).write(all: [1]) },
            { [file] in try File.open(file, O_WRONLY | O_APPEND).write(all: [2]) },
            { [file] in try #require(rename(file, file + ".1") == 0) },
            { [file] in try File.remove(file + ".1") },
            { [folder] in try File.removeTree(folder) },
        ]
        for step in steps {
            let (first, second) = (try changes.expect(in: folder), try changes.expect(in: folder))
            try step()
            await first.wait(upTo: Self.forEver)
            await second.wait(upTo: Self.forEver)
        }
        #expect(throws: Errno.noSuchFile) { _ = try changes.expect(in: self.folder) }
    }

    @Test(.timeLimit(.minutes(1))) func aWaitEndsOnTimeoutOrCancellation() async throws {
        let changes = try FolderChanges()
        await (try changes.expect(in: folder)).wait(upTo: .milliseconds(1))
        let expected = try changes.expect(in: folder)
        let task = Task.detached { await expected.wait(upTo: .seconds(86_400)) }
        task.cancel()
        await task.value
    }
}
