import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import DoorProxy
@testable import NodeNetwork

@Suite(.timeLimit(.minutes(1))) final class AccessLogTests {
    private let folder: String
    private var path: String { folder + "/http/access.log" }

    init() throws {
        var template = Array("/tmp/access-log-XXXXXX".utf8CString)
        let made = try #require(mkdtemp(&template))
        folder = String(cString: made)
    }

    deinit { try? File.removeTree(folder) }

    private func kept(_ datagram: String) -> String {
        var lines: [UInt8] = []
        AccessLogFormat.append(Array(datagram.utf8)[...], to: &lines)
        return String(decoding: lines, as: UTF8.self)
    }

    /// Returns a receiver that is on, and a socket that sends to it.
    private func start(
        _ path: String, report: @escaping @Sendable (String) -> Void
    ) throws -> (AccessLogReceiver, SharedDescriptor) {
        let socket = SharedDescriptor(try InternetSocket.bindUDP("127.0.0.1", port: 0))
        let sender = try InternetSocket.connectUDP("127.0.0.1", port: try InternetSocket.port(of: socket.descriptor))
        let receiver = AccessLogReceiver(AccessLogFile(path: path), report: report) {
            try socket.descriptor.duplicate()
        }
        receiver.set(isOn: true)
        let shared = SharedDescriptor(sender)
        return (receiver, shared)
    }

    @Test func onlyTheEscapesOfSlashesAreRemoved() {
        #expect(kept(#"{"path":"\/a\\\/\"\u000a\\"}"# + "\n") == #"{"path":"/a\\/\"\u000a\\"}"# + "\n")
    }

    @Test func onlyWholeLinesAboutRequestsAreKept() {
        let unparsed = #"{"status":400,"duration_ms":3,"http":"","user_agent":""}"# + "\n"
        #expect(kept(unparsed) == unparsed)
        let inTCPMode = unparsed.replacing("400", with: "1")
        #expect(kept(inTCPMode) == unparsed)
        #expect(kept(inTCPMode.replacing("3", with: "9993")).hasPrefix(#"{"status":408,"#))
        #expect(kept(unparsed.replacing("3", with: "")).isEmpty)
        for datagram in ["", "Proxy door stopped.\n", #"{"path":"/cut"# + "\n", unparsed.replacing("400", with: "0")] {
            #expect(kept(datagram).isEmpty, "\(datagram)")
        }
    }

    @Test func theLongestLineFitsIntoADatagram() {
        let parts = [
            AccessLogLimits.hostBytes, AccessLogLimits.methodBytes, AccessLogLimits.pathBytes,
            AccessLogLimits.agentBytes,
        ]
        #expect(6 * parts.reduce(0, +) + AccessLogFormat.rules(inTCPMode: true).utf8.count < AccessLogLimits.lineBytes)
    }

    @Test func theOldestFileIsDroppedAndOnlyTheOwnerReadsTheOthers() throws {
        let file = AccessLogFile(path: path, maximumBytes: 6)
        for number in 10...22 { try file.append(Array("\(number)\n".utf8)) }
        let names = try File.names(in: folder + "/http").map { folder + "/http/" + $0 }
        #expect(try names.map { try File.readText($0) } == ["22\n", "20\n21\n", "18\n19\n", "16\n17\n", "14\n15\n"])
        for name in names + [folder + "/http"] {
            var status = stat()
            let result = stat(name, &status)
            #expect(result == 0 && status.st_mode & 0o077 == 0, "\(name)")
        }
    }

    @Test func aTornLineIsNotContinued() throws {
        let file = AccessLogFile(path: path)
        for text in ["{\"torn", "{}\n"] { try file.append(Array(text.utf8)) }
        #expect(try File.readText(path) == "{}\n")
    }

    @Test func datagramsReachTheFile() async throws {
        let (receiver, sender) = try start(path) { _ in }
        defer { receiver.set(isOn: false) }
        let lines = ["a", "b"].map { "{\"path\":\"\($0)\"}\n" }
        for text in [lines[0], "Proxy door stopped.\n", lines[1]] { try sender.descriptor.write(all: Array(text.utf8)) }
        while (try? File.readText(path))?.hasSuffix(lines[1]) != true { try await Task.sleep(for: .milliseconds(10)) }
        #expect(try File.readText(path) == lines.joined())
    }

    @Test func aFailedWriteIsReported() async throws {
        let (warnings, warn) = AsyncStream.makeStream(of: String.self)
        let (receiver, sender) = try start(folder) { warn.yield($0) }
        defer { receiver.set(isOn: false) }
        try sender.descriptor.write(all: Array("{\"path\":\"a\"}\n".utf8))
        let first = await warnings.first { _ in true }
        #expect(first?.hasSuffix("are lost: cannot write \(folder): is a directory") == true)
    }

    @Test func aNodeWithoutALogSaysWhy() {
        var door = DoorOrder(settings: FrontDoor(), isEntry: false, entries: [])
        #expect(NodeNetwork.reasonForNoAccessLog(nil)?.contains("x-http") == true)
        #expect(NodeNetwork.reasonForNoAccessLog(door)?.contains("--access-log") == true)
        door.settings.hasAccessLog = true
        #expect(NodeNetwork.reasonForNoAccessLog(door)?.contains("--node") == true)
        door.isEntry = true
        #expect(NodeNetwork.reasonForNoAccessLog(door) == nil)
    }
}
