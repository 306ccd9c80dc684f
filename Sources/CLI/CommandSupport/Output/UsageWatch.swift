import DockerSchema
import Glibc
import NIOCore
import Operations
import StackClient
package import SwarmClient

/// Queries the nodes through a manager for their tasks' usage, and shows it. A slow node does not delay the others.
package struct UsageWatch: Sendable {
    private enum Event: Sendable {
        /// All nodes, and the IDs of those that run the selected services' tasks; nil if no services are selected.
        case nodes([Docker.Node], Set<String>?)
        case answer(String, Result<[Docker.ContainerStats], CommandFailure>)
        case turn
        /// The keys typed; nil once input has ended.
        case keys([UInt8]?)
        case signal
    }

    var engine: EngineClient
    /// Service IDs; empty for all services.
    var services: [String] = []
    var view = TopView(.task, by: .name)
    var output: OutputOptions

    package init(
        engine: EngineClient, services: [String] = [], view: TopView = TopView(.task, by: .name), output: OutputOptions
    ) {
        self.engine = engine
        self.services = services
        self.view = view
        self.output = output
    }

    /// - Parameters:
    ///   - isRepeated: whether to refresh until the process exits.
    ///   - keys: the keyboard input; nil disables keys.
    package func run(isRepeated: Bool, keys: InputReader? = nil) async throws {
        var (usage, view, hasLooked) = (ClusterUsage(), view, false)
        let signals = keys == nil ? nil : ProcessSignals([SIGTERM, SIGHUP])
        try await withThrowingTaskGroup(of: Event.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await look() }
            if let keys { group.addTask { .keys(try await read(keys)) } }
            if let signals {
                group.addTask {
                    for await _ in signals.numbers { break }
                    return .signal
                }
            }
            while let event = try await group.next() {
                switch event {
                case .nodes(let nodes, let places):
                    usage.update(nodes, only: places)
                    if isRepeated { group.addTask { try await pause() } }
                case .answer(let node, let answer): usage.note(answer, of: node)
                case .turn:
                    hasLooked = true
                    try show(usage, view, isReplacing: Console.isTerminal, hasKeys: keys != nil)
                    group.addTask { try await look() }
                    continue
                case .keys(let typed):
                    guard let typed else { continue }
                    for key in typed where !view.press(key) { return }
                    if hasLooked { try show(usage, view, isReplacing: true, hasKeys: true) }
                    if let keys { group.addTask { .keys(try await read(keys)) } }
                    continue
                case .signal: return
                }
                // When refreshing, query only a limited batch per round, to spare the managers of a large cluster.
                if case .answer = event, isRepeated { continue }
                for node in usage.next(limit: CommandLimits.nodesAtOnce) {
                    let isCompared = usage.hasFigures(of: node)
                    let query = isCompared ? [("one-shot", "1")] : []
                    group.addTask { await ask(node, query) }
                }
                if !isRepeated, usage.isComplete { return try show(usage, view, isReplacing: false, hasKeys: false) }
            }
        }
    }

    private func read(_ keys: InputReader) async throws -> [UInt8]? {
        try await keys.next().map { Array($0.readableBytesView) }
    }

    private func look() async throws -> Event {
        let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
        guard !services.isEmpty else { return .nodes(nodes, nil) }
        let filters = services.map { ("service", $0) } + [("desired-state", "running")]
        let tasks = try await engine.get(["tasks"], try EngineClient.filters(filters), as: [Docker.Task].self)
        return .nodes(nodes, Set(tasks.compactMap(\.NodeID)))
    }

    private func pause() async throws -> Event {
        try await Task.sleep(for: .milliseconds(CommandLimits.statsMilliseconds))
        return .turn
    }

    private func ask(_ node: String, _ query: [(String, String)]) async -> Event {
        let usage = await engine.usage(of: node, services: services, query)
        return .answer(node, usage)
    }

    private func show(_ usage: ClusterUsage, _ view: TopView, isReplacing: Bool, hasKeys: Bool) throws {
        let size = LocalTerminal.size
        if hasKeys {
            return Console.replaceScreen(
                with: try view.screen(of: usage, width: Console.width, height: size.map { Int($0.rows) }))
        }
        let lines = try view.listing(of: usage, isWhole: output.isWhole, isLive: false)
            .lines(output, width: output.isWhole ? nil : Console.width)
        guard isReplacing else {
            for line in lines { Console.line(line) }
            for gap in usage.gaps { Console.error("WARNING: \(gap)") }
            return
        }
        // Problems come first, so that a long list does not hide them.
        Console.replaceScreen(with: usage.gaps + lines)
    }
}
