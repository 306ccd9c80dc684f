import ClusterMessages
package import ClusterModel
import ClusterState
package import ClusterWire
import DockerSchema
package import EnginePorts
import GRPCCore
import LinuxSystem
package import ManagerNode
import Primitives
import Synchronization

/// Reads tasks' logs from the nodes that have them.
package struct TaskLogReader: Sendable {
    let manager: Manager
    let connections: NodeConnections
    let options: LogOptions
    private let kept = KeptMatches()

    package init(manager: Manager, connections: NodeConnections, options: LogOptions) {
        self.manager = manager
        self.connections = connections
        self.options = options
    }

    /// An event in the loop that follows the logs.
    private enum Event: Sendable {
        case look
        case end(NodeID, [TaskID])
        case failure(NodeID, [TaskID], any Error)
    }

    /// The managers knew before the reading that the node is down or removed.
    private struct AbsentNode: Error, CustomStringConvertible {
        var description: String
    }

    /// Streams the tasks' logs: past lines sorted by time across all nodes, then live lines as they arrive. An
    /// unreachable node is reported once, and the other nodes continue. If lines are missing, the stream fails at its end,
    /// unless their node was known to be down.
    ///
    /// - Parameter scope: its new tasks are followed too; nil for only the given tasks.
    package func lines(of tasks: [TaskID], following scope: LogScope?) -> AsyncThrowingStream<[LogLine], any Error> {
        let lines = MergedLineReader(tail: options.newest) { exchange in await feed(exchange, tasks, following: scope)
        }
        return AsyncThrowingStream(unfolding: { try await lines.next() })
    }

    private func feed(_ exchange: LineExchange, _ tasks: [TaskID], following scope: LogScope?) async {
        var followed = FollowedTasks(tasks, of: scope, follows: options.follow, now: Clock.now)
        let hasTail = options.tail != nil || options.newest != nil
        let marks = SharedMarks(ReadMarks(tailed: hasTail ? tasks : [], at: Clock.wallTime))
        var unread: Set<TaskID> = []
        var count = 0
        var ended = 0
        var named: Set<NodeID> = []
        var isLimitNamed = false
        await withTaskGroup(of: Event.self) { group in
            func begin(_ due: [NodeID: [TaskID]], isFirst: Bool = false) {
                for (node, ids) in due.sorted(by: { $0.key < $1.key }) {
                    let source = count
                    count += 1
                    exchange.open(source)
                    let resumed = isFirst ? nil : marks.value.withLock { $0.resume(ids) }
                    group.addTask { await read(node, ids, from: resumed, marks, into: exchange, as: source) }
                }
                if followed.leftOut > 0, !isLimitNamed, let limit = scope?.limit {
                    isLimitNamed = true
                    exchange.add(notice: notice(leftOut: followed.leftOut, limit: limit))
                }
            }
            var first = followed.take(in: manager.tables, now: Clock.now)
            for node in options.kept?.nodes ?? [] where first[node] == nil { first[node] = [] }
            begin(first, isFirst: true)
            exchange.begin()
            if options.follow { group.addTask { await pause() } }
            while let event = await group.next(), !Task.isCancelled {
                switch event {
                case .look:
                    let tables = manager.tables
                    if let until = options.until, until < Clock.wallTime, ended == count { return group.cancelAll() }
                    begin(followed.take(in: tables, now: Clock.now))
                    if followed.isOver(in: tables, now: Clock.now), ended == count { return group.cancelAll() }
                    group.addTask { await pause() }
                case .end(let node, let ids):
                    ended += 1
                    followed.onEnd(of: ids)
                    named.remove(node)
                    unread.subtract(ids)
                case .failure(let node, let ids, let error):
                    ended += 1
                    let cut = error is AbsentNode ? ids.filter(unread.contains) : ids
                    unread.subtract(ids)
                    unread.formUnion(cut.filter { scope == nil || !isWrittenOff($0, on: node) })
                    if options.follow { followed.onBreak(of: ids, now: Clock.now) }
                    if named.insert(node).inserted { exchange.add(notice: notice(of: node, ids, error)) }
                }
            }
        }
        if marks.value.withLock({ $0.hasGap }) { exchange.note(loss: Failure(.dataLoss, ReadMarks.gapText)) }
        if !unread.isEmpty {
            let text = "lines of \(unread.count) of the tasks are missing: try again when their nodes can be reached"
            exchange.note(loss: Failure(.unavailable, text))
        }
    }

    /// Whether the task was given up with its node. Its log would otherwise fail every request for its service's logs.
    private func isWrittenOff(_ task: TaskID, on node: NodeID) -> Bool {
        let tables = manager.tables
        return tables.nodes[node]?.status.state != .ready
            && tables.tasks[task].map { $0.desiredState > .running } != false
    }

    private func pause() async -> Event {
        try? await Clock.sleep(for: TaskLogLimits.look)
        return .look
    }

    /// Reads one node's logs. Always closes the source, so that the merge does not wait for it.
    private func read(
        _ id: NodeID, _ tasks: [TaskID], from resumed: Timestamp?, _ marks: SharedMarks, into exchange: LineExchange,
        as source: Int
    ) async -> Event {
        defer {
            exchange.close(source)
            // Otherwise the matches stay in the merge until all nodes have answered.
            if options.follow { kept.release(source) }
        }
        do {
            guard let node = manager.tables.nodes[id] else { throw AbsentNode(description: "it is gone") }
            if node.status.state == .down { throw AbsentNode(description: "it is down") }
            guard node.status.state == .ready, let contact = node.contact else {
                throw Failure(.unavailable, "it is \(node.status.state)")
            }
            let client = try connections.logClient(to: contact)
            let request = LogsRequest(tasks, options, resumingAt: resumed)
            let last = request.lastMatches.map { Int(clamping: $0) }
            try await client.ask(NodeCalls.logs, request) { answers in
                var answer = NodeLogAnswer(of: id, tasks: tasks, grep: options.grep, last: last)
                if request.kept != nil { answer.mayAdd = { [manager] in manager.tables.tasks[$0]?.nodeID ?? id == id } }
                try await pass(answers, answer, marks, into: exchange, as: source)
            }
            return .end(id, tasks)
        } catch {
            if options.grep != nil, let failure = KeptMatches.excess(in: error) { exchange.fail(failure) }
            return .failure(id, tasks, error)
        }
    }

    private func pass(
        _ messages: RPCAsyncSequence<LogFrames, any Error>, _ answer: NodeLogAnswer, _ marks: SharedMarks,
        into exchange: LineExchange, as source: Int
    ) async throws {
        var (answer, joiner) = (answer, LineJoiner())
        do {
            for try await message in messages {
                if let loss = message.frames.first(where: \.isLoss) {
                    exchange.note(loss: Failure(.dataLoss, String(decoding: loss.data.dropLast(), as: UTF8.self)))
                }
                var lines = joiner.add(marks.admit(try answer.add(message)))
                if message.frames.isEmpty { lines += joiner.tick() }
                try kept.note(answer.keptBytes, of: source)
                if !lines.isEmpty { await exchange.add(lines, from: source) }
                if message.isPastOver {
                    joiner.isLive = true
                    exchange.endPast(of: source)
                }
            }
        } catch {
            // The next stream continues after these pieces.
            await exchange.add(joiner.end(), from: source)
            throw error
        }
        await exchange.add(marks.admit(try answer.end()) + joiner.end(), from: source)
    }

    private func notice(of id: NodeID, _ tasks: [TaskID], _ error: any Error) -> LogLine {
        let name = manager.tables.nodes[id].map(\.hostname).flatMap { $0.isEmpty ? nil : $0 } ?? id.description
        let reason = (error as? RPCError)?.message ?? "\(error)"
        return LogLine(
            task: tasks.first ?? TaskID(value: 0), node: id, stream: .notice, time: Clock.wallTime,
            text: Array("logs of node \(name) cannot be read: \(reason)\n".utf8))
    }

    private func notice(leftOut: Int, limit: Int) -> LogLine {
        let text =
            "the logs of \(leftOut) of the tasks are left out, because at most \(limit) are read at once: "
            + "choose a stack, a node or a service\n"
        return LogLine(task: TaskID(value: 0), node: nil, stream: .notice, time: Clock.wallTime, text: Array(text.utf8))
    }
}

/// Hands merged lines to the consumer. The background work is cancelled when the consumer releases it.
private final class MergedLineReader: Sendable {
    private let exchange: LineExchange
    private let work: Task<Void, Never>

    init(tail: Int?, feed: @escaping @Sendable (LineExchange) async -> Void) {
        let exchange = LineExchange(tail: tail)
        self.exchange = exchange
        work = Task {
            await feed(exchange)
            exchange.finish()
        }
    }

    deinit {
        work.cancel()
        exchange.finish()
    }

    func next() async throws -> [LogLine]? { try await exchange.next() }
}

/// The marks of one request, which the readers of all nodes share.
private final class SharedMarks: Sendable {
    let value: Mutex<ReadMarks>

    init(_ marks: ReadMarks) { value = Mutex(marks) }

    func admit(_ lines: [LogLine]) -> [LogLine] { value.withLock { $0.admit(lines) } }
}
