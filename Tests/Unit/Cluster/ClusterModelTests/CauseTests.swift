import ClusterModel
import Primitives
import Testing

@Suite struct CauseTests {
    private static let failure = "due to failure or early termination of task abc"
    private static let missing = "exec x: executable file not found in $PATH"

    /// The texts are those of 0.3.0 and 0.4.0.
    private static let texts: [(LegacyText, String)] = [
        (.task(message: "started", error: ""), ""),
        (.task(message: "waiting until it listens at port 80", error: ""), "awaiting-listener"),
        (.task(message: "", error: "waiting until no task uses the former options of volume v"), "volume-in-use"),
        (.task(message: "", error: "its volumes are on node n2, which is down"), "volume-node-unavailable n2"),
        (.task(message: "starting", error: missing), "cannot-execute"),
        (.task(message: "starting", error: "post_start: x: \(missing)"), "other"),
        (.task(message: "finished", error: "task: unhealthy container (exit 1): \(missing)"), "unhealthy"),
        (.task(message: "", error: "next attempt at 10:00:00 UTC; the last one failed: no command: x"), ""),
        (.task(message: "finished", error: "task: non-zero exit (137): out of memory"), "out-of-memory"),
        (.task(message: "lost", error: "the task's container is gone from its node"), "container-lost"),
        (.task(message: "finished", error: "stopped: its machine was shut down"), "machine-shutdown"),
        (.update("update paused \(failure); the old task runs on"), "task-failed abc"),
        (.update("update rolled back \(failure): canary taken back"), "task-failed abc"),
        (.update("rollback completed: canary taken back \(failure): why"), "canary-taken-back abc"),
        (.update("manually requested rollback"), ""),
        (.node("heartbeat failure: nothing heard for 15 seconds"), "heartbeat-failure"),
        (.node("heartbeat failure: nothing heard; its certificate expired at 2026"), "certificate-expired"),
        (.certificate("the authority could not validate a.example by HTTP: no address"), "http-validation"),
        (.certificate("the authority could not validate a.example by DNS: try by HTTP: x"), ""),
        (.refusal(httpStatus: 404, "No such container: web.1"), "no-such-container web.1"),
        (.refusal(httpStatus: 404, "service page not found"), ""),
        (.start("chdir /a: no such file or directory"), "directory-missing"),
    ]

    @Test func theTextsOfOlderVersionsAreRead() {
        for (text, expected) in Self.texts {
            let parts: [String] = text.cause.map { [$0.name, $0.subject] } ?? []
            #expect(parts.filter { !$0.isEmpty }.joined(separator: " ") == expected, "\(text)")
        }
    }

    @Test func aNewerVersionsCauseIsKeptAndHidesTheText() throws {
        var status = TaskStatus(state: .failed, error: "no command: x")
        status.statedCause = Cause(name: "newer", subject: "x")
        #expect(try TaskStatus(serialized: status.serialized()) == status)
        #expect(status.cause == .other)
    }

    @Test func aFailureKeepsItsCauseBetweenNodes() throws {
        let sent = Failure.noSuchContainer("web.1").prefixed("cannot connect")
        let received = try Failure(serialized: sent.serialized())
        #expect(received.message == "cannot connect: No such container: web.1")
        #expect(received.refusalCause == Cause(RefusalCause.noSuchContainer, subject: "web.1"))
    }

    @Test func aTransferStatesItsCauseUntilItsFaultChanges() throws {
        var transfer = VolumeTransfer.blank
        transfer.fault = CauseText.sourceRemoved
        #expect(transfer.cause == .sourceRemoved, "a leader before 0.6.0 states none")
        transfer.fault = "other words"
        transfer.cause = .sourceRemoved
        #expect(try VolumeTransfer(serialized: transfer.serialized()).cause == .sourceRemoved)
        transfer.fault = "node n2 is down"
        #expect(transfer.cause == nil)
    }

    @Test func aQuoteIsStoredBesideTheWholeError() throws {
        var status = TaskStatus(state: .failed)
        status.setError("exec", quoting: " /bin/größe: no such file")
        #expect(status.error == "exec /bin/größe: no such file" && status.unquotedError == "exec")
        #expect(try TaskStatus(serialized: status.serialized()).quote == " /bin/größe: no such file")
        let message = "paused: \(status.error); the old task runs on"
        #expect(message.dropping(lastBytes: Int(status.quotedBytes(in: message))) == "paused: exec")
        #expect(status.quotedBytes(in: "paused") == 0)
        status.error = "stopped"
        #expect(status.unquotedError == "stopped")
    }
}
