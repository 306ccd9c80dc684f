import Access
import ClusterState
import ContainerAPI
import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import NIOCore
import Primitives

extension MonitorAPI {
    /// Streams one JSON object per line until the client disconnects or `until` is reached: cluster events on managers,
    /// and local events on every node. Past events from both sources come first, sorted by time.
    func events(_ exchange: Exchange) async throws -> Response {
        let until = try exchange.query.time("until")
        // As in Docker, `since=0`, or `until` without `since`, returns all retained events.
        let isFromStart = exchange.query["since"] != nil || until != nil
        let since = try exchange.query.time("since") ?? (isFromStart ? Timestamp.zero : nil)
        let filter = try EventFilter(exchange.query, for: caller.rights, in: localTables)
        let refusal = DockerTexts.refusal(of: await cluster.membership())
        let ofNode = filter.wantsNode ? nodeEvents : nil
        if let refusal, ofNode == nil { throw refusal }
        var past: [Docker.Event] = []
        var sources: [EventSource] = []
        if filter.wantsCluster, refusal == nil {
            let events = try await cluster.events(since: since, until: until)
            past += events.past.compactMap { filter.chosen(Docker.Event($0), labels: $0.labels) }
            sources.append(.cluster(events.coming))
        }
        if let ofNode {
            let left = until.map { $0 - cluster.now() }
            let remembered: [NodeEvent]
            if let until, let left, left <= .zero {
                remembered = ofNode.past(since: since ?? .zero, until: until)
            } else {
                let events = ofNode.events(since: since, for: left)
                remembered = events.past
                sources.append(.node(events.coming))
            }
            past += remembered.compactMap { filter.chosen(Docker.Event($0), labels: $0.attributes) }
        }
        let body = exchange.request.body
        let framing = EventFraming(accepting: exchange.request.headers[values: .accept], for: exchange.target)
        return Response(
            // Watching for the client's disconnect consumes the connection's input, so it cannot serve another request.
            status: .ok, headers: [.contentType: framing.rawValue, .connection: "close"],
            body: .streamed(watching: body) { [sources, past = past.orderedByTime] writer in
                try await Self.write(past, then: sources, filter, framing, to: &writer)
            })
    }

    @concurrent
    private static func write(
        _ past: [Docker.Event], then sources: [EventSource], _ filter: EventFilter, _ framing: EventFraming,
        to writer: inout any ResponseBodyWriter
    ) async throws {
        for event in past { try await writer.write(framing.frame(ByteBuffer(bytes: try Reply.line(event)))) }
        let lines = Handover<ByteBuffer>()
        let work = Task {
            await withTaskGroup(of: Void.self) { group in
                for source in sources { group.addTask { await source.tell(lines, filter) } }
            }
            await lines.finish()
        }
        defer {
            work.cancel()
            Task { await lines.abandon() }
        }
        try await withTaskCancellationHandler {
            while let line = await lines.next() { try await writer.write(framing.frame(line)) }
        } onCancel: {
            Task { await lines.abandon() }
        }
    }
}

extension [Docker.Event] {
    /// A stable sort: events with the same time keep their order.
    fileprivate var orderedByTime: [Docker.Event] {
        enumerated().sorted { ($0.element.timeNano, $0.offset) < ($1.element.timeNano, $1.offset) }.map(\.element)
    }
}

extension EventFilter {
    /// nil if the filter excludes the event.
    fileprivate func chosen(_ event: Docker.Event, labels: [String: String]) -> Docker.Event? {
        let labels = lists.completed(labels, service: event.Type == "task" ? event.Actor.Attributes["serviceid"] : nil)
        return rights.shown(event, labels: labels).flatMap { allows($0, labels: labels) ? $0 : nil }
    }
}

private enum EventSource: Sendable {
    case cluster(AsyncThrowingStream<ClusterEvent, any Error>)
    case node(AsyncThrowingStream<NodeEvent, any Error>)

    func tell(_ lines: Handover<ByteBuffer>, _ filter: EventFilter) async {
        do {
            switch self {
            case .cluster(let events):
                for try await event in events {
                    try await EventSource.send(Docker.Event(event), labels: event.labels, filter, lines)
                }
            case .node(let events):
                for try await event in events {
                    try await EventSource.send(Docker.Event(event), labels: event.attributes, filter, lines)
                }
            }
        } catch let failure as Failure {
            // The HTTP status is already sent, so report the error in the body, as Docker's other streams do.
            if let line = try? Reply.line(Docker.StreamError(failure.description)) {
                await lines.send(ByteBuffer(bytes: line))
            }
            await lines.finish()
        } catch {
            // The client has disconnected.
        }
    }

    private static func send(
        _ event: Docker.Event, labels: [String: String], _ filter: EventFilter, _ lines: Handover<ByteBuffer>
    ) async throws {
        guard let event = filter.chosen(event, labels: labels) else { return }
        await lines.send(ByteBuffer(bytes: try Reply.line(event)))
    }
}
