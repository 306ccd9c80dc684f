import AgentCore
import ClusterModel
import Primitives
import Testing

@Suite struct EngineTests {
    private static let id = ContainerID(high: 1, low: 2)
    private let id = Self.id

    private func engine(
        _ rule: RestartRule = .no, isRemovedAtEnd: Bool = false, check: Healthcheck? = nil
    ) throws -> Engine {
        var record = PlainContainer.Record(
            id: id, name: "web", created: .zero, rule: rule, isRemovedAtEnd: isRemovedAtEnd)
        record.healthcheck = check
        var engine = Engine() { didSet { engine.assertSound() } }
        _ = try engine.create(record, seed: 1)
        return engine
    }

    private func end(_ code: Int32) -> ContainerExit { .init(code: code, finishedAt: .zero) }
    private func at(_ milliseconds: Int) -> Instant { Instant(nanoseconds: 1) + .milliseconds(milliseconds) }

    @Test func aPauseThatArrivesAfterTheExitDoesNotBlockTheNextStart() throws {
        var engine = try engine() { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        _ = engine.onEnded(id, end(0), now: at(1))
        engine.onPaused(id, true)
        #expect(try engine.start(id, now: at(2)).contains(.start(id)))
    }

    @Test func restartBackoffDoublesUpToAMinuteAndResetsAfterASteadyRun() throws {
        var engine = try engine(.always) { didSet { engine.assertSound() } }
        var now = at(0)
        var pauses: [Int64] = []
        _ = try engine.start(id, now: now)
        for run in [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9_999, 10_000, 0] {
            _ = engine.onStarted(id, now: now, wallClock: .zero)
            now = now + .milliseconds(run)
            _ = engine.onEnded(id, end(0), now: now)
            let next = try #require(engine.nextWakeUp)
            pauses.append((next - now).wholeMilliseconds)
            now = next
            #expect(engine.onTick(now: now).last == .start(id))
        }
        #expect(
            pauses == [
                100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 51_200, 60_000, 60_000, 100, 200,
            ])
    }

    @Test func onFailureGivesUpAfterItsAttempts() throws {
        var engine = try engine(.onFailure(maximum: 2)) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        for attempt in 0...2 {
            _ = engine.onStarted(id, now: at(attempt), wallClock: .zero)
            _ = engine.onEnded(id, end(3), now: at(attempt))
            if attempt < 2 { _ = engine.onTick(now: try #require(engine.nextWakeUp)) }
        }
        #expect(engine.nextWakeUp == nil)
        #expect(engine[id]?.record.restarts == 2)
        #expect(engine[id]?.record.end?.code == 3)
    }

    /// Otherwise `docker ps` would show it as created, because the record on disk was written before the start.
    @Test func aContainerThatExitedWhileTheDaemonWasDownHasAStartTime() throws {
        var first = try engine() { didSet { first.assertSound() } }
        guard case .save(let record)? = try first.start(id, now: at(0)).first else {
            Issue.record("nothing is kept of a start")
            return
        }
        #expect(record.startedAt == nil)
        let started = Timestamp(nanoseconds: 7)
        let seen = ContainerExit(code: 0, startedAt: started, finishedAt: Timestamp(nanoseconds: 9))
        for (found, expected) in [(RestoredContainer.exited(seen), started), (.none, record.created)] {
            var next = Engine() { didSet { next.assertSound() } }
            _ = next.onRestored(record, found, now: at(1), wallClock: Timestamp(nanoseconds: 10))
            #expect(next[id]?.record.startedAt == expected)
        }
    }

    /// A failed start by a user is reported and not retried; a failed start by the restart policy is retried.
    @Test func aFailedStartIsRetriedOnlyIfTheRestartPolicyOrderedIt() throws {
        var engine = try engine(.always) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        #expect(engine.onStartFailed(id, end(127), now: at(0)).last == .tell(id, .startFailed(end(127))))
        #expect(engine.nextWakeUp == nil)
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        _ = engine.onEnded(id, end(0), now: at(0))
        _ = engine.onTick(now: at(100))
        _ = engine.onStartFailed(id, end(127), now: at(100))
        #expect(engine.nextWakeUp == at(300))
    }

    @Test func aKillOverridesAPendingStopAndIsRetried() throws {
        var engine = try engine() { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        let patient = StopOrder(signal: nil, seconds: -1)
        #expect(try engine.stop(id, patient, now: at(1)).last == .stop(id, patient))
        #expect(try engine.stop(id, .kill, now: at(2)).last == .stop(id, .kill))
        engine.onStopFailed(id, now: at(2))
        #expect(engine.onTick(now: at(1_002)) == [.stop(id, .kill)])
    }

    /// `docker events` reports die, stop, start and restart.
    @Test func aRestartEmitsAStopEvent() throws {
        var engine = try engine() { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        _ = try engine.restart(id, StopOrder(), now: at(1))
        let directives = engine.onEnded(id, end(143), now: at(2))
        #expect(directives.contains(.tell(id, .stopped)))
        #expect(
            directives.firstIndex(of: .tell(id, .ended(end(143))))
                == directives.firstIndex(of: .tell(id, .stopped)).map { $0 - 1 })
        #expect(directives.last == .start(id))
        _ = engine.onStarted(id, now: at(3), wallClock: .zero)
        #expect(!engine.onEnded(id, end(0), now: at(4)).contains(.tell(id, .stopped)), "by itself")
    }

    /// Otherwise `docker wait` would wait forever.
    @Test func waitersAreNotifiedWhenAPendingRestartIsCancelled() throws {
        func waiting() throws -> Engine {
            var engine = try engine(.always) { didSet { engine.assertSound() } }
            _ = try engine.start(id, now: at(0))
            _ = engine.onStarted(id, now: at(0), wallClock: .zero)
            _ = engine.onEnded(id, end(3), now: at(1))
            #expect(engine.nextWakeUp != nil)
            return engine
        }
        var stopped = try waiting()
        #expect(try stopped.stop(id, StopOrder(), now: at(2)).last == .tell(id, .staysEnded))
        var updated = try waiting()
        #expect(try updated.update(id, rule: .no).last == .tell(id, .staysEnded))
        for engine in [stopped, updated] { #expect(engine.nextWakeUp == nil && engine[id]?.phase == .resting) }
    }

    @Test func aStopDoesNotCancelAForcedRemoval() throws {
        var engine = try engine() { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        let removal = try engine.remove(id, isForced: true, withVolumes: false, now: at(1))
        #expect(removal.last == .stop(id, .kill))
        // The caller gets a directive to wait for, but no second stop is ordered.
        let stop = try engine.stop(id, StopOrder(), now: at(2))
        #expect(stop.count == 1 && !stop.contains(.stop(id, StopOrder())))
        #expect(engine.onEnded(id, end(137), now: at(3)).last == .remove(id, withVolumes: false))
    }

    @Test func waitersAreToldBeforeAContainerRemovesItself() throws {
        var engine = try engine(isRemovedAtEnd: true) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        #expect(
            engine.onEnded(id, end(4), now: at(1)) == [.tell(id, .ended(end(4))), .remove(id, withVolumes: true)])
        #expect(throws: Failure.self) { try engine.start(id, now: at(1)) }
        #expect(engine.onRemoved(id) == [.tell(id, .removed)])
        #expect(engine[id] == nil)
    }

    /// The same as when the container exits. Otherwise a client that disconnects before the start would leak the
    /// volumes.
    @Test func removingAnAutoRemoveContainerRemovesItsAnonymousVolumes() throws {
        var engine = try engine(isRemovedAtEnd: true) { didSet { engine.assertSound() } }
        let removal = try engine.remove(id, isForced: true, withVolumes: false, now: at(0))
        #expect(removal.last == .remove(id, withVolumes: true))
    }

    /// The check is killed with everything else in the container.
    @Test func aCheckThatIsCutOffByTheContainersStopIsNoFailure() throws {
        let check = Healthcheck(test: ["CMD", "check"], interval: .seconds(1), retries: 1)
        var engine = try engine(check: check) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        #expect(engine.onTick(now: at(1_000)) == [.probe(id, timeout: .seconds(30))])
        _ = try engine.stop(id, StopOrder(), now: at(1_100))
        #expect(engine.onHealthResult(id, exitCode: 137, now: at(1_200)).isEmpty)
        #expect(engine[id]?.health?.failures == 0 && engine[id]?.health?.state == .starting)
    }

    @Test func anUnhealthyContainerKeepsRunning() throws {
        let check = Healthcheck(test: ["CMD", "check"], interval: .seconds(1), retries: 2)
        var engine = try engine(.always, check: check) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        var told: [Engine.Directive] = []
        for second in 1...2 {
            #expect(engine.onTick(now: at(second * 1_000)) == [.probe(id, timeout: .seconds(30))])
            told += engine.onHealthResult(id, exitCode: 1, now: at(second * 1_000))
        }
        #expect(told.last == .tell(id, .health(.unhealthy)))
        #expect(engine[id]?.phase == .running)
        engine.onPaused(id, true)
        #expect(engine.onTick(now: at(60_000)) == [])
    }

    /// Proxies do not route to containers whose health is `starting`.
    @Test func aHealthyContainerStaysSoThroughARestartOfTheDaemon() throws {
        let check = Healthcheck(test: ["CMD", "check"], interval: .seconds(60))
        var engine = try engine(check: check) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        _ = engine.onTick(now: at(60_000))
        let directives = engine.onHealthResult(id, exitCode: 0, now: at(60_000))
        guard case .save(let record) = directives.first else { throw Failure(.internal, "its health is not kept") }
        var next = Engine() { didSet { next.assertSound() } }
        _ = next.onRestored(
            record, .running(ContainerStatus(containerID: "\(id)"), since: .zero), now: at(0), wallClock: .zero)
        #expect(next[id]?.health?.state == .healthy)
        #expect(next.nextWakeUp == at(5_000))
        // The next run has to pass the check again.
        _ = next.onEnded(id, end(0), now: at(1_000))
        _ = try next.start(id, now: at(2_000))
        _ = next.onStarted(id, now: at(2_000), wallClock: .zero)
        #expect(next[id]?.health?.state == .starting)
    }

    /// A wake-up with nothing due would repeat immediately, in a busy loop.
    @Test func noHealthCheckIsScheduledForAPausedOrStoppingContainer() throws {
        let check = Healthcheck(test: ["CMD", "check"], interval: .seconds(1))
        var engine = try engine(check: check) { didSet { engine.assertSound() } }
        _ = try engine.start(id, now: at(0))
        #expect(engine.nextWakeUp == nil)
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        #expect(engine.nextWakeUp == at(100))
        engine.onPaused(id, true)
        #expect(engine.nextWakeUp == nil)
        engine.onPaused(id, false)
        #expect(engine.nextWakeUp == at(100))
        _ = try engine.stop(id, StopOrder(), now: at(500))
        #expect(engine.nextWakeUp == nil)
        engine.onStopFailed(id, now: at(600))
        #expect(engine.nextWakeUp == at(1_600))
        #expect(engine.onTick(now: at(1_600)) == [.stop(id, StopOrder())])
        #expect(engine.nextWakeUp == nil)
    }

    @Test func aNameIsFreedByRenameOrRemoval() throws {
        var engine = try engine() { didSet { engine.assertSound() } }
        let other = ContainerID(high: 2, low: 0)
        func create(_ name: String) throws {
            _ = try engine.create(
                .init(id: other, name: name, created: .zero, rule: .no, isRemovedAtEnd: false), seed: 0)
        }
        _ = try engine.rename(id, to: "old")
        #expect(engine.owner(of: "web") == nil && engine.owner(of: "old") == id)
        #expect(throws: Failure.self) { try create("old") }
        try create("web")
        #expect(engine.owner(of: "web") == other)
        _ = engine.onRemoved(id)
        _ = try engine.rename(other, to: "old")
        #expect(engine.owner(of: "old") == other && engine.owner(of: "web") == nil)
    }

    @Test func invalidAndConflictingRequestsAreRejected() throws {
        var engine = try engine() { didSet { engine.assertSound() } }
        func refusal(_ body: () throws -> Void) -> Failure.Code? {
            do { try body() } catch { return (error as? Failure)?.code }
            return nil
        }
        let other = ContainerID(high: 2, low: 0)
        func record(_ name: String, _ rule: RestartRule = .no, isRemovedAtEnd: Bool = false) -> PlainContainer.Record {
            .init(id: other, name: name, created: .zero, rule: rule, isRemovedAtEnd: isRemovedAtEnd)
        }
        #expect(refusal { _ = try engine.create(record("web"), seed: 0) } == .conflict)
        #expect(refusal { _ = try engine.create(record("a b"), seed: 0) } == .invalidArgument)
        #expect(
            refusal { _ = try engine.create(record("x", .always, isRemovedAtEnd: true), seed: 0) } == .invalidArgument)
        _ = try engine.create(record("db"), seed: 0)
        #expect(refusal { _ = try engine.rename(other, to: "web") } == .conflict)
        _ = try engine.start(id, now: at(0))
        _ = engine.onStarted(id, now: at(0), wallClock: .zero)
        #expect(
            refusal { _ = try engine.remove(id, isForced: false, withVolumes: false, now: at(0)) } == .conflict)
        #expect(refusal { _ = try RestartRule(name: "sometimes", maximum: 0) } == .invalidArgument)
        #expect(refusal { _ = try RestartRule(name: "always", maximum: 3) } == .invalidArgument)
    }
}

@Suite struct ContainerNameTests {
    @Test func aNameTakesPrecedenceOverAnIDPrefix() throws {
        let entries: [ContainerNames.Entry] = [
            .init(id: "abc1", names: ["web"]), .init(id: "abd2", names: ["abc"]), .init(id: "ff00", names: ["db"]),
        ]
        #expect(try ContainerNames.find("/web", in: entries) == 0)
        #expect(try ContainerNames.find("abc", in: entries) == 1)
        #expect(try ContainerNames.find("f", in: entries) == 2)
        #expect { try ContainerNames.find("ab", in: entries) } throws: { "\($0)".contains("multiple IDs") }
        #expect { try ContainerNames.find("", in: entries) } throws: { ($0 as? Failure)?.code == .notFound }
    }

    @Test func generatedNamesAreUnique() throws {
        var engine = Engine() { didSet { engine.assertSound() } }
        for number in 0..<100 {
            let record = PlainContainer.Record(
                id: ContainerID(high: UInt128(number), low: 0), name: "", created: .zero, rule: .no,
                isRemovedAtEnd: false)
            // Reuses a few seeds to force name collisions.
            _ = try engine.create(record, seed: UInt64(number % 7))
        }
        #expect(Set(engine.all.map(\.record.name)).count == 100)
    }

    @Test func idsRoundTripAsLowercaseHex() {
        let id = ContainerID(high: 0xab, low: .max)
        #expect(id.description == String(repeating: "0", count: 30) + "ab" + String(repeating: "f", count: 32))
        #expect(ContainerID(id.description) == id)
        #expect(ContainerID(id.description.uppercased()) == nil)
    }
}
