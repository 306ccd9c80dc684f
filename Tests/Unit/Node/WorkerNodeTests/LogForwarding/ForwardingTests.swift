import ClusterModel
import Glibc
import LinuxSystem
import Logging
import Primitives
import SettingParsers
import Testing

@testable import ContainerRuntime
@testable import LogForwarding

/// Uses a fake collector on loopback, and a log file in the supervisor's format.
@Suite(.timeLimit(.minutes(5))) struct ForwardingTests {
    private static func entry(_ number: Int) -> String {
        let time = Timestamp(nanoseconds: Int64(number) * 1_000_000_000).rfc3339
        return "{\"log\":\"line \(number)\\n\",\"stream\":\"stdout\",\"time\":\"\(time)\"}\n"
    }

    private func append(_ text: String, to path: String) throws {
        try File.open(path, O_WRONLY | O_CREAT | O_APPEND, mode: 0o600).write(all: Array(text.utf8))
    }

    /// Reads `count` lines from the stream, and returns the last six characters of each.
    private func lines(_ count: Int, from socket: SharedDescriptor) async throws -> [String] {
        var bytes: [UInt8] = []
        var found = 0
        while found < count {
            let more: [UInt8]
            do throws(Errno) {
                more = try socket.descriptor.read(upTo: 1 << 20)
            } catch {
                guard error == .tryAgain else { throw error }
                try await Task.sleep(for: .milliseconds(2))
                continue
            }
            try #require(!more.isEmpty, "the connection ended after \(bytes.count) bytes")
            bytes += more
            found += more.count { $0 == UInt8(ascii: "\n") }
        }
        return String(decoding: bytes, as: UTF8.self).split(separator: "\n").map { String($0.suffix(6)) }
    }

    private func accept(_ listener: SharedDescriptor) async throws -> SharedDescriptor {
        while true {
            if let socket = InternetSocket.accept(listener.descriptor) { return SharedDescriptor(socket) }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    private static func settings(_ port: UInt16) throws -> LogSettings {
        try LogSettings(LogDriver(name: "syslog", options: ["syslog-address": "tcp://127.0.0.1:\(port)"]))
    }

    /// More data than the kernel buffers for a collector that does not read.
    @Test func anEndedContainersLinesAreSentAsLongAsTheCollectorTakesThem() async throws {
        let folder = "/tmp/log-forwarding-slow-\(getpid())"
        try File.createFolders(folder, mode: 0o700)
        defer { try? File.removeTree(folder) }
        let listener = SharedDescriptor(try InternetSocket.listenTCP("127.0.0.1", port: 0))
        let log = ContainerLog(path: folder + "/log", exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        let text = String(repeating: "x", count: 16_000)
        let count = 400
        let lines = (1...count).map { number in
            let time = Timestamp(nanoseconds: Int64(number) * 1_000_000_000).rfc3339
            return "{\"log\":\"\(text)\\n\",\"stream\":\"stdout\",\"time\":\"\(time)\"}\n"
        }
        try append(lines.joined(), to: folder + "/log")
        try append("", to: folder + "/exit")
        let forwarding = LogForwarders(
            hostname: "n1", log: Logger(label: "test"), farewell: .seconds(10))
        forwarding.begin(
            try ForwardingTests.settings(try InternetSocket.port(of: listener.descriptor)),
            from: LogSource(containerID: "c1", containerName: "web", imageID: "", imageName: ""), log)
        let socket = try await accept(listener)
        async let end: Void = forwarding.finish("c1")
        // The collector stays busy for longer than the timeout for an unreachable one.
        try await Task.sleep(for: .seconds(11))
        #expect(try await self.lines(count, from: socket).count == count)
        await end
    }

    /// Each start of a container also forwards the lines that earlier runs left unsent.
    @Test func aContainerThatWasStartedTwiceCanBeRemovedWithoutItsCollector() async throws {
        let folder = "/tmp/log-forwarding-away-\(getpid())"
        try File.createFolders(folder, mode: 0o700)
        defer { try? File.removeTree(folder) }
        // Nothing listens on this port.
        let port = try InternetSocket.port(of: try InternetSocket.listenTCP("127.0.0.1", port: 0))
        let log = ContainerLog(path: folder + "/log", exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        try append(ForwardingTests.entry(1), to: folder + "/log")
        try append("", to: folder + "/exit")
        let forwarding = LogForwarders(
            hostname: "n1", log: Logger(label: "test"), farewell: .milliseconds(10))
        for _ in 1...2 {
            forwarding.begin(
                try ForwardingTests.settings(port),
                from: LogSource(containerID: "c1", containerName: "web", imageID: "", imageName: ""), log)
        }
        await forwarding.finish("c1")
    }

    @Test func forwardingResumesWhereItStopped() async throws {
        let folder = "/tmp/log-forwarding-\(getpid())"
        try File.createFolders(folder, mode: 0o700)
        defer { try? File.removeTree(folder) }
        let path = folder + "/log"
        let listener = SharedDescriptor(try InternetSocket.listenTCP("127.0.0.1", port: 0))
        let port = try InternetSocket.port(of: listener.descriptor)
        let settings = try ForwardingTests.settings(port)
        let log = ContainerLog(path: path, exitPath: folder + "/exit", pool: try BlockingPool(threads: 1))
        let source = LogSource(containerID: "c1", containerName: "web", imageID: "", imageName: "")
        let forwarding = LogForwarders(hostname: "n1", log: Logger(label: "test"))
        try append((1...3).map(ForwardingTests.entry).joined(), to: path)
        forwarding.begin(settings, from: source, log)
        let first = try await accept(listener)
        #expect(try await lines(3, from: first) == ["line 1", "line 2", "line 3"])
        // The daemon stops, and the container keeps writing.
        await forwarding.stop()
        try append(ForwardingTests.entry(4), to: path)
        forwarding.begin(settings, from: source, log)
        let second = try await accept(listener)
        #expect(try await lines(1, from: second) == ["line 4"])
        // The container has exited. Its last lines are sent before its log may be removed.
        try append(ForwardingTests.entry(5), to: path)
        try append("", to: folder + "/exit")
        await forwarding.finish("c1")
        #expect(try await lines(1, from: second) == ["line 5"])
    }
}
