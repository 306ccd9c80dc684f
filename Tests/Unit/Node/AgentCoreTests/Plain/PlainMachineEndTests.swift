import AgentCore
import Primitives
import Testing

/// Containers stopped by a machine shutdown start again after the boot if their restart policy says so.
@Suite struct PlainMachineEndTests {
    private let id = ContainerID(high: 1, low: 2)
    private let now = Instant(nanoseconds: 1)

    /// - Returns: the engine, and the last record that it saved.
    private func shutDown(_ rule: RestartRule, exitCode: Int32) throws -> (Engine, PlainContainer.Record) {
        var engine = Engine() { didSet { engine.assertSound() } }
        let record = PlainContainer.Record(id: id, name: "web", created: .zero, rule: rule, isRemovedAtEnd: false)
        _ = try engine.create(record, seed: 1)
        _ = try engine.start(id, now: now)
        _ = engine.onStarted(id, now: now, wallClock: .zero)
        #expect(engine.onMachineEnd(now: now) == [.stop(id, StopOrder())])
        let end = ContainerExit(code: exitCode, finishedAt: .zero)
        let kept = engine.onEnded(id, end, now: now).compactMap { directive -> PlainContainer.Record? in
            if case .save(let record) = directive { record } else { nil }
        }
        return (engine, try #require(kept.last))
    }

    @Test(
        arguments: [
            (.no, 143, false), (.always, 0, true), (.unlessStopped, 0, true),
            (.onFailure(maximum: 1), 143, true), (.onFailure(maximum: 1), 0, false),
        ] as [(RestartRule, Int32, Bool)])
    func theRestartPolicyAppliesAfterAReboot(rule: RestartRule, exitCode: Int32, comesBack: Bool) throws {
        let (_, record) = try shutDown(rule, exitCode: exitCode)
        // The shutdown does not count as a failure.
        #expect(record.restarts == 0)
        var next = Engine() { didSet { next.assertSound() } }
        let directives = next.onRestored(
            record, .exited(.init(code: exitCode, finishedAt: .zero)), now: now, wallClock: .zero)
        #expect(directives.contains(.start(id)) == comesBack)
    }

    @Test func noContainerStartsDuringAMachineShutdown() throws {
        var (engine, _) = try shutDown(.always, exitCode: 0)
        #expect(engine[id]?.isUp == false)
        while let next = engine.nextWakeUp { #expect(engine.onTick(now: next) == []) }
        #expect(throws: Failure.self) { try engine.start(id, now: now) }
        #expect(throws: Failure.self) { try engine.restart(id, StopOrder(), now: now) }
        #expect(
            try engine.remove(id, isForced: false, withVolumes: false, now: now).contains(
                .remove(id, withVolumes: false)))
    }
}
