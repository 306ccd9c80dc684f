import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import ManagerCore

/// R28b: two machines with one identity.
@Suite struct IdentityContestTests {
    private var dispatcher = Dispatcher()
    private var tables = ClusterTables()
    private var index: UInt64 = 0
    private let node = NodeID(value: 3)
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let clock = Timestamp(nanoseconds: 1)
    private let description = NodeDescription(hostname: "n1", resources: Resources())
    private let original = SessionMarks(own: [1])
    private let copy = SessionMarks(own: [2])

    init() throws {
        try apply([.create(.node(Node(id: node, spec: NodeSpec(role: .worker))))])
    }

    private mutating func apply(_ changes: [Change]) throws {
        index += 1
        _ = try tables.apply(Transaction(changes, time: clock), at: index).get()
    }

    private mutating func register(_ session: UInt64, _ marks: SessionMarks, at now: Instant) throws -> [String] {
        let directives = dispatcher.onRegister(
            SessionID(value: session), node: node, marks: marks, description: description,
            address: "10.0.0.\(marks.own[0])",
            tables: tables, now: now, wallClock: clock)
        return try directives.map { directive in
            switch directive {
            case .send(let id, _): return "send \(id.value)"
            case .close(let id, _): return "close \(id.value)"
            case .fence(let id, _): return "fence \(id.value)"
            case .write(let changes):
                try apply(changes)
                return "write"
            }
        }
    }

    private mutating func beat(_ session: UInt64, at now: Instant) {
        dispatcher.onHeartbeat(SessionID(value: session), now: now)
    }

    @Test mutating func aCloneIsDistinguishedFromTheOriginalByItsSessionMarks() throws {
        #expect(try register(1, original, at: start) == ["write", "send 1"])
        #expect(dispatcher.isCopy(node, copy, now: start + .seconds(1)) == nil)
        beat(1, at: start + .seconds(5))
        #expect(dispatcher.isCopy(node, copy, now: start + .seconds(6)) == true)
        // The original node is recognized by its earlier marks, also when it presents a new one.
        let next = SessionMarks(own: [3], earlier: [original.own])
        #expect(dispatcher.isCopy(node, next, now: start + .seconds(6)) == false)
        #expect(dispatcher.isCopy(node, SessionMarks(), now: start + .seconds(6)) == false)
    }

    @Test mutating func aNodeThatLeavesAfterAPowerCutWaitsForItsSilentSession() throws {
        #expect(try register(1, original, at: start) == ["write", "send 1"])
        let restarted = SessionMarks(own: [2])
        #expect(dispatcher.isCopy(node, restarted, now: start + .seconds(1)) == nil)
        #expect(dispatcher.isCopy(node, restarted, now: start + .seconds(60)) == false)
        // A leaving manager repeats its request until it is removed from Raft.
        #expect(dispatcher.isCopy(node, restarted, now: start + .seconds(61)) == false)
    }

    @Test mutating func aCloneIsFencedWhileTheOriginalIsAlive() throws {
        #expect(try register(1, original, at: start) == ["write", "send 1"])
        #expect(try register(2, copy, at: start + .seconds(1)) == ["close 2"])
        beat(1, at: start + .seconds(5))
        #expect(try register(3, copy, at: start + .seconds(6)) == ["fence 3", "write"])
        #expect(tables.nodes[node]?.status.message.contains("10.0.0.2") == true)
        #expect(tables.nodes[node]?.status.state == .ready)
        beat(1, at: start + .seconds(10))
        // The conflict is recorded only once.
        #expect(try register(4, copy, at: start + .seconds(11)) == ["fence 4"])
        // The original node can reconnect at any time.
        let again = SessionMarks(own: [9], earlier: [[1]])
        #expect(try register(5, again, at: start + .seconds(12)) == ["close 1", "write", "send 5"])
        #expect(try register(6, copy, at: start + .seconds(13)) == ["close 6"])
    }

    /// The leader dies, or the node's daemon restarts. The copy keeps retrying, and may connect first.
    @Test(arguments: [true, false])
    mutating func aKnownCloneDoesNotReplaceABrieflyDisconnectedOriginal(isLeaderNew: Bool) throws {
        #expect(try register(1, original, at: start) == ["write", "send 1"])
        #expect(try register(2, copy, at: start + .seconds(1)) == ["close 2"])
        beat(1, at: start + .seconds(5))
        #expect(try register(3, copy, at: start + .seconds(6)) == ["fence 3", "write"])
        if isLeaderNew {
            dispatcher = Dispatcher()
            _ = dispatcher.onLeadership(tables, now: start + .seconds(7))
        } else {
            dispatcher.onDisconnect(SessionID(value: 1))
        }
        #expect(try register(4, copy, at: start + .seconds(8)) == ["close 4"])
        #expect(
            try register(5, SessionMarks(own: [1], earlier: [[7]]), at: start + .seconds(9)) == ["write", "send 5"])
        // If the node stays away, it may have moved to the other machine.
        dispatcher.onDisconnect(SessionID(value: 5))
        #expect(try register(6, copy, at: start + .seconds(60)) == ["write", "send 6"])
    }

    /// skit#1183: after a power failure, the previous session is still open but silent.
    @Test mutating func aRebootedMachineIsNotLockedOutByItsStaleSession() throws {
        #expect(try register(1, original, at: start) == ["write", "send 1"])
        beat(1, at: start + .seconds(2))
        var now = start + .seconds(3)
        var session: UInt64 = 2
        while try register(session, copy, at: now) == ["close \(session)"] {
            now = now + .milliseconds(250)
            session += 1
        }
        #expect(now < start + .seconds(12))
        #expect(tables.nodes[node]?.status.message == "")
        beat(session, at: now + .seconds(1))
        // The previous session is closed.
        #expect(dispatcher.sessionCount == 1)
    }

    @Test mutating func aRestartedDaemonIsLetInAtOnceWhereItsConnectionHasEnded() throws {
        _ = try register(1, original, at: start)
        #expect(try register(2, copy, at: start + .milliseconds(1)) == ["close 2"])
        dispatcher.onDisconnect(SessionID(value: 1))
        #expect(try register(3, copy, at: start + .milliseconds(250)) == ["write", "send 3"])
    }

    /// A copy of a running machine has the earlier marks, but is outdated once the other machine opens a new session.
    @Test mutating func aLiveCloneWithOutdatedSessionMarksIsFenced() throws {
        _ = try register(1, original, at: start)
        #expect(
            try register(2, SessionMarks(own: [7], earlier: [[1]]), at: start + .seconds(1))
                == ["close 1", "write", "send 2"])
        #expect(try register(3, SessionMarks(own: [8], earlier: [[1]]), at: start + .seconds(2)) == ["close 3"])
        beat(2, at: start + .seconds(5))
        #expect(
            try register(4, SessionMarks(own: [6], earlier: [[1], [8]]), at: start + .seconds(6))
                == ["fence 4", "write"])
    }

    @Test mutating func theCloneWarningIsClearedOnceTheCloneStaysAway() throws {
        _ = try register(1, original, at: start)
        _ = try register(2, copy, at: start + .seconds(1))
        beat(1, at: start + .seconds(5))
        _ = try register(3, copy, at: start + .seconds(6))
        var now = start + .seconds(6)
        while now < start + .seconds(70) {
            now = now + .milliseconds(500)
            beat(1, at: now)
            for case .write(let changes) in dispatcher.onTick(tables: tables, now: now, wallClock: clock) {
                try apply(changes)
            }
        }
        #expect(tables.nodes[node]?.status == NodeStatus(state: .ready, address: "10.0.0.1", since: clock))
    }
}
