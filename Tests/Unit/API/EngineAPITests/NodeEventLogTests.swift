import Primitives
import Testing

@testable import ContainerAPI
@testable import EnginePorts

@Suite struct NodeEventLogTests {
    @Test func aStreamThatEndsHasTheEventsThatAreStillHeld() async throws {
        let (events, source) = AsyncStream.makeStream(of: NodeEvent.self)
        let (polls, poll) = AsyncStream.makeStream(of: Void.self)
        let (reading, reader) = AsyncStream.makeStream(of: Void.self)
        defer { reader.finish() }
        let log = NodeEventLog(events)
        let running = Task { await log.run() }
        defer { running.cancel() }
        _ = log.clients.add(to: "box") {
            poll.finish()
            for await _ in reading {}
            return nil
        }
        source.yield(NodeEvent(kind: "container", action: "die", id: "box", attributes: [:], time: .zero))
        for await _ in polls {}

        let (past, coming) = log.events(since: .zero, for: .milliseconds(1))
        var actions: [String] = []
        for try await event in coming { actions.append(event.action) }
        #expect(past.isEmpty && actions == ["die"])
        #expect(log.clients.areThere(at: "box"))
    }
}
