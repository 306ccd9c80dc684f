import ByteStreams
import EngineFakes
import Primitives
import Testing

@testable import Operations
@testable import StackClient

@Suite(.timeLimit(.minutes(5))) struct FollowedLogTests {
    private typealias Frame = LogDemultiplexer.Frame

    /// Runs swarmctl through a proxy that breaks the first log stream after the line `hello`, and ends the second there.
    private static let proxy = """
        import os, socket, subprocess, sys, threading
        daemon, endings = os.environ["DOCKER_HOST"][len("unix://"):], [b"", b"0\\r\\n\\r\\n"]
        def copy(source, target):
            try:
                while data := source.recv(65536):
                    if data.startswith(b"HTTP/1.1 ") and b"multiplexed-stream" in data:
                        while not data.endswith(b"hello\\n\\r\\n"): data += source.recv(65536) or sys.exit()
                        target.sendall(data.replace(b"\\r\\n", b"\\r\\nConnection: close\\r\\n", 1) + endings.pop(0))
                        break
                    target.sendall(data)
                target.shutdown(socket.SHUT_RDWR)
            except OSError: pass
        def serve():
            while True:
                client, server = listener.accept()[0], socket.socket(socket.AF_UNIX)
                server.connect(daemon)
                for pair in (client, server), (server, client): threading.Thread(target=copy, args=pair, daemon=True).start()
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(daemon + "2")
        listener.listen()
        threading.Thread(target=serve, daemon=True).start()
        os._exit(subprocess.call(sys.argv[1:], env={"DOCKER_HOST": "unix://" + daemon + "2"}))
        """

    private func time(_ second: Int) -> String { "2026-01-01T00:00:0\(second).000000000Z" }

    private func line(_ second: Int, of task: String, details: String = "") -> Frame {
        let text = "\(time(second)) com.docker.swarm.task.id=\(task)\(details) \(task)\(second)\n"
        return Frame(stream: 1, bytes: Array(text.utf8))
    }

    private func request(tail: String) -> LogRequest {
        LogRequest(path: ["services", "web", "logs"], isTerminal: false, tail: tail, follows: true, hasTimes: true)
    }

    /// Returns the texts after the times.
    private func shown(_ frames: [Frame], _ position: inout LogPosition) -> [String] {
        position.marks.admit(frames).map {
            String(decoding: $0.bytes.dropFirst(time(0).utf8.count + 1).dropLast(), as: UTF8.self)
        }
    }

    @Test func eachTaskContinuesAfterItsOwnLastLine() {
        var position = LogPosition(request(tail: "all"), start: nil)
        let notice = line(9, of: "b", details: ",swarm.notice=1")
        let before = shown([line(5, of: "a"), line(2, of: "b"), notice], &position)
        #expect(before == ["a5", "b2", "b9"])
        let resumed = position.resume()
        #expect(resumed.parameters.isEmpty)
        let all = [line(1, of: "c"), line(2, of: "b"), line(3, of: "b"), line(5, of: "a"), line(6, of: "a")]
        let after = shown(all, &position)
        #expect(after == ["c1", "b3", "a6"])
        #expect(position.marks.gaps.isEmpty)
        _ = position.resume()
        _ = shown([line(3, of: "b"), line(8, of: "a")], &position)
        #expect(position.marks.gaps == ["a"], "its last line was rotated away")
    }

    @Test func linesThatTheTailLeftOutStayOut() {
        var position = LogPosition(request(tail: "1"), start: nil)
        _ = shown([line(4, of: "a"), line(2, of: "b")], &position)
        let resumed = position.resume()
        let since: [String] = resumed.parameters.map { $0.1 }
        #expect(resumed.tail == "all")
        #expect(since == [time(2)])
        let all = [line(2, of: "b"), line(3, of: "a"), line(3, of: "c"), line(4, of: "a"), line(5, of: "c")]
        let after = shown(all + [line(3, of: "b")], &position)
        #expect(after == ["c5", "b3"])
    }

    @Test func aLogWithoutPastLinesContinuesFromItsStart() {
        var position = LogPosition(request(tail: "0"), start: Timestamp(rfc3339: time(3)))
        let since: [String] = position.resume().parameters.map { $0.1 }
        #expect(since == [time(3)])
    }

    @Test func namesArePaddedAndLinesOfOneStreamAreJoined() {
        var error: Frame = line(3, of: "a")
        error.stream = 2
        let frames: [Frame] = [
            line(1, of: "a"), line(2, of: "bb"), error, line(4, of: "c"), Frame(stream: 3, bytes: Array("lost".utf8)),
        ]
        let batch = LogColumns.Batch(frames, hasTime: true, hasDetails: true)
        var columns = LogColumns()
        let unnamed: [PrefixedLogLine] = columns.unnamed(in: batch)
        #expect(unnamed.map(\.task) == ["a", "bb", "c"])
        for line in unnamed { columns.name(line, line.task == "c" ? "" : line.task) }
        #expect(columns.unnamed(in: batch).isEmpty)
        let runs: [String] = columns.output(of: batch).map {
            "\($0.stream):" + String(decoding: $0.bytes, as: UTF8.self)
        }
        let expected: [String] = [
            "1:\(time(1)) a    | a1\n\(time(2)) bb    | bb2\n", "2:\(time(3)) a     | a3\n", "1:c4\n", "3:lost",
        ]
        #expect(runs == expected)
    }

    @Test func aLineMayReferToTheDetailsOfAnEarlierOne() {
        let texts: [String] = ["swarm.ref=1,com.docker.swarm.task.id=a one\n", "swarm.ref=1 two\n"]
        let frames: [Frame] = texts.map { Frame(stream: 1, bytes: Array($0.utf8)) }
        let batch = LogColumns.Batch(frames, hasTime: false, hasDetails: true)
        var columns = LogColumns()
        for line in columns.unnamed(in: batch) { columns.name(line, line.task) }
        #expect(columns.output(of: batch).map(\.bytes) == [Array("a    | one\na    | two\n".utf8)])
    }

    @Test func aFollowedLogContinuesAfterALostConnection() async throws {
        try await FakeEngine.serve { engine in
            let swarmctl = CommandLineTool.swarmctl
            _ = try await swarmctl("service", "create", "-d", "--name", "web", "web:1", on: engine)
            let output = try await CommandLineTool(path: "/usr/bin/python3").run(
                ["-c", Self.proxy, swarmctl.path, "service", "logs", "-f", "web"], on: engine)
            #expect(output.status == 0 && output.stderr == "The daemon is away: trying again for 30 s\n", "\(output)")
            #expect(output.stdout.hasPrefix("web.1.") && output.stdout.hasSuffix("@n1    | hello\n"), "\(output)")
            #expect(output.stdout.split(separator: "\n").count == 1, "\(output)")
        }
    }
}
