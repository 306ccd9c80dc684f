import ByteStreams
import DockerSchema
import Operations
import SwarmClient

struct DashboardLogQuery: Hashable {
    var since: String?
    var grep: String?
    /// The number of past lines, or matches, of all tasks together; nil for the default.
    var tail: Int?
    var follows = true

    var lineCount: Int {
        let usual = since == nil ? DashboardLimits.lines : DashboardLimits.missedLines
        return min(max(0, tail ?? usual), DashboardLimits.missedLines)
    }
}

extension EngineClient {
    /// Streams logs as ``DashboardLine``s: the past lines in time order, then new ones as they arrive. The manager
    /// merges the logs of several services, so they take one connection.
    func logLines(
        of source: DashboardSubject, _ query: DashboardLogQuery
    ) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        var request = try await logRequest(of: source)
        (request.tail, request.follows) = (String(query.lineCount), query.follows)
        (request.hasTimes, request.hasDetails) = (true, true)
        try request.search(for: query.grep)
        if let since = query.since { request.parameters.append(("since", since)) }
        let response: LogResponse = try await logs(request)
        return DashboardLine.stream { send in
            var names = LogNames(engine: self)
            try await response.read(inLines: true) { frames in
                var lines: [DashboardLine] = []
                for frame in frames { lines.append(await names.line(frame)) }
                try send(lines)
            }
        }
    }

    private func logRequest(of source: DashboardSubject) async throws -> LogRequest {
        var merged = LogRequest(path: ["swarm", "logs"], isTerminal: false)
        switch source {
        case .cluster: break
        case .stack(let name): merged.parameters = [("stack", name)]
        case .node(let id): merged.parameters = [("node", id)]
        case .service(let id):
            let service = try await get(["services", id], as: Docker.Service.self)
            return LogRequest(
                path: ["services", service.ID, "logs"],
                isTerminal: service.Spec.TaskTemplate?.ContainerSpec?.TTY == true)
        case .task(let id):
            let task = try await get(["tasks", id], as: Docker.Task.self)
            return LogRequest(path: ["tasks", task.ID, "logs"], isTerminal: task.Spec.ContainerSpec?.TTY == true)
        }
        // The daemon would take an empty name for no restriction.
        if let empty = merged.parameters.first(where: \.1.isEmpty) { throw CommandFailure("no \(empty.0) is named") }
        return merged
    }
}

/// Names the tasks and nodes of log lines. It asks for each when it first occurs, because a list of all tasks is large.
private struct LogNames {
    let engine: EngineClient
    /// By API path.
    var known: [[String]: String] = [:]

    mutating func line(_ frame: LogDemultiplexer.Frame) async -> DashboardLine {
        guard let record = PrefixedLogLine(frame, hasTime: true, hasDetails: true) else {
            // In a terminal's output, the daemon's error still has its frame header.
            return DashboardLine(text: LogNames.text(frame.bytes.dropFirst(frame.bytes.first == 3 ? 8 : 0)))
        }
        let text = LogNames.text(record.text[...])
        if record.isNotice { return DashboardLine(text: text) }
        let task = await name("tasks", record.task) { (task: Docker.Task) in task.place }
        let node = await name("nodes", record.node) { (node: Docker.Node) in node.Description?.Hostname }
        return DashboardLine(
            time: record.time, task: task, node: node, isError: record.stream == 2 ? true : nil, text: text)
    }

    /// - Returns: the ID if the object is gone, so that a removed service does not end the stream.
    private mutating func name<Object: Decodable>(_ kind: String, _ id: String, _ read: (Object) -> String?) async
        -> String
    {
        if let name = known[[kind, id]] { return name }
        if known.count >= DashboardLimits.logNames { known = [:] }
        let object = try? await engine.get([kind, id], as: Object.self)
        let name = object.flatMap(read) ?? id
        known[[kind, id]] = name
        return name
    }

    /// Drops the line's end, which is `\r\n` in a terminal.
    private static func text(_ line: ArraySlice<UInt8>) -> String {
        var line = line
        if line.last == UInt8(ascii: "\n") { line.removeLast() }
        if line.last == UInt8(ascii: "\r") { line.removeLast() }
        return String(decoding: line, as: UTF8.self)
    }
}
