import Dockerfile
import EnginePorts
import LinuxSystem
import Primitives
import SwiftProtobuf
import Synchronization
import Testing

@testable import BuildKitAPI

/// The calls that belong to one build can arrive in any order.
@Suite struct BuildTableTests {
    private static let request = BuildKitSolveRequest.with { $0.ref = "b1" }

    private final class Ready: ReadyBuild {
        let runs = Atomic(0)

        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String]) {
            ("run \(runs.wrappingAdd(1, ordering: .relaxed).newValue)", [])
        }
    }

    @Test func callsWithTheSameReferenceShareOneBuild() async throws {
        var table = BuildTable()
        let early = try table.build("b1")
        let build = try table.begin(Self.request)
        #expect(build === early && early.request.isKnown)
        #expect(throws: Failure.self) { try table.begin(Self.request) }
        // The build runs once for all callers.
        let (first, second) = (try build.keep(Ready()), try build.keep(Ready()))
        #expect(first != second)
        async let other = build.image(of: first)
        let own = try await build.image(of: first)
        #expect(try await [own, other] == ["run 1", "run 1"])
        await #expect(throws: Failure.self) { try await build.image(of: "unknown") }
    }

    /// The client continues the calls that it has started, even after another call has failed.
    @Test func lateCallsGetTheErrorThatEndedTheBuild() async throws {
        var table = BuildTable()
        let reason = Failure(.unimplemented, "the output type \"x\" is not supported")
        try table.begin(Self.request).end(reason)
        let late = try table.build("b1")
        let refusals = [
            #expect(throws: Failure.self) { try late.checkIsOpen() },
            #expect(throws: Failure.self) { try late.keep(Ready()) },
        ]
        #expect(refusals.map { $0?.message } == [reason.message, reason.message])
        #expect(await late.nextMessages() == nil)
        // A new build may reuse the reference.
        #expect(try table.begin(Self.request) !== late)
    }

    /// A client passes the result of one build to its next build.
    @Test func builtImagesStayResolvableAfterTheBuildEnds() async throws {
        var table = BuildTable()
        let now = Clock.now
        let build = try table.begin(Self.request, at: now)
        let (used, unused) = (try build.keep(Ready()), try build.keep(Ready()))
        let image = try await build.image(of: used)
        build.end()
        #expect(try await build.image(of: used) == image)
        await #expect(throws: Failure.self) { try await build.image(of: unused) }
        // Much time may pass between the two builds.
        _ = try table.build("b2", at: now + .seconds(3_600))
        #expect(table.count == 1)
        #expect(table.image(of: ResultReference(build: "b1", id: used)) == image)
        #expect(table.image(of: ResultReference(build: "b1", id: unused)) == nil)
    }

    /// One `bake` starts several builds per target.
    @Test func onlyBuildsUnderWayAreLimited() throws {
        var table = BuildTable()
        func begin(_ name: String) throws -> ClientBuild { try table.begin(.with { $0.ref = name }) }
        for number in 1...BuildKitLimits.builds { try begin("ended \(number)").end() }
        let active = try (1...BuildKitLimits.builds).map { try begin("active \($0)") }
        #expect(throws: Failure.self) { try begin("too much") }
        active[0].end()
        _ = try begin("the next")
    }

    private struct Failing: ReadyBuild {
        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String]) {
            report(.begun(step: 1, title: "RUN make"))
            report(.ended(step: 1, .failed))
            throw Failure(.failedPrecondition, "make: no rule\nmore of it")
        }
    }

    /// The client cancels all its builds as soon as one fails.
    @Test func aFailedStepHasItsOwnReason() async throws {
        var table = BuildTable()
        let build = try table.begin(Self.request)
        let id = try build.keep(Failing())
        await #expect(throws: Failure.self) { try await build.image(of: id) }
        build.end(CancellationError())
        var errors: [String] = []
        while let messages = await build.nextMessages() {
            errors += messages.flatMap(\.vertexes).map(\.error).filter { !$0.isEmpty }
        }
        #expect(errors == ["make: no rule"])
        let reason = #expect(throws: Failure.self) { try build.checkIsOpen() }
        #expect(reason?.message == "make: no rule\nmore of it")
    }

    /// A command may write faster than its client reads.
    @Test func outputIsBatchedAndOverflowIsDroppedWithAWarning() async throws {
        var table = BuildTable()
        let build = try table.begin(Self.request)
        let line = String(repeating: "x", count: 50)
        build.tell(.begun(step: 1, title: "RUN seq"))
        for _ in 1...50_000 { build.tell(.said(step: 1, text: line)) }
        build.tell(.ended(step: 1, .done(milliseconds: 1)))
        let messages = try #require(await build.nextMessages())
        #expect(messages.reduce(0) { $0 + $1.logs.count } == 50_000)
        #expect(messages.count < 10 && messages.allSatisfy { $0.logs.count * 51 <= BuildKitLimits.messageOutputBytes })
        #expect(messages.first?.vertexes.count == 1 && messages.last?.vertexes.last?.hasCompleted == true)

        // Output that does not fit in the buffer is dropped and counted; step events are always sent.
        let large = String(repeating: "x", count: BuildKitLimits.waitingOutputBytes / 2)
        for _ in 1...3 { build.tell(.said(step: 2, text: large)) }
        build.tell(.begun(step: 3, title: "RUN true"))
        build.end()
        let rest = try #require(await build.nextMessages())
        #expect(rest.reduce(0) { $0 + $1.logs.count } == 1 && rest.flatMap(\.vertexes).count == 1)
        #expect(rest.flatMap(\.warnings).contains { String(decoding: $0.short, as: UTF8.self).hasPrefix("2 lines") })
        #expect(await build.nextMessages() == nil)
    }

    @Test func buildsThatNeverBeginExpire() throws {
        var table = BuildTable()
        let now = Clock.now
        let running = try table.begin(Self.request, at: now)
        for number in 0..<(BuildKitLimits.builds - 1) { _ = try table.build("lost \(number)", at: now) }
        #expect(throws: Failure.self) { try table.build("more", at: now) }
        let later = now + BuildKitLimits.relatedCallTimeout + .seconds(1)
        _ = try table.build("more", at: later)
        #expect(table.count == 2)
        #expect(try table.build("b1", at: later) === running)
    }
}
