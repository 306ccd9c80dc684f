import ArgumentParser
import AsyncHTTPClient
import DockerSchema
import Foundation
import NIOCore

struct ServiceLogs: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "logs", abstract: "Fetch the logs of a service or task",
        discussion: """
            EXAMPLES
              swarmctl service logs -f web
              swarmctl service logs --tail 20 --since 10m web
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name or ID of a service, or ID of a task") var name: String
    @Flag(name: .shortAndLong, help: "Follow log output") var follow = false
    @Option(
        name: [.customShort("n"), .long],
        help: "Number of lines to show from the end of all tasks' logs together, or all") var tail = "all"
    @Option(help: "Show logs since this time: RFC 3339, or 10m for ten minutes ago") var since: String?
    @Flag(name: .shortAndLong, help: "Show timestamps") var timestamps = false
    @Flag(help: "Print the containers' output unchanged, without names") var raw = false
    @Flag(help: "Print IDs of nodes and tasks instead of names") var noResolve = false
    @Flag(name: .customLong("no-trunc"), help: "Do not truncate IDs") var isWhole = false
    @Flag(help: "Do not print task IDs") var noTaskIds = false

    func run(_ engine: EngineClient) async throws {
        let (path, isTerminal) = try await target(engine)
        // `newest` limits the lines of all tasks together. A 0.1.0 daemon only knows `tail`, which applies per task.
        var query = [("stdout", "1"), ("stderr", "1"), ("tail", tail), ("newest", tail)]
        if follow { query.append(("follow", "1")) }
        if timestamps { query.append(("timestamps", "1")) }
        let isRaw = raw || isTerminal
        if !isRaw { query.append(("details", "1")) }
        if let since { query.append(("since", try ServiceLogs.time(since, now: Date()))) }
        let body = try await engine.stream("GET", path, query)
        var printer = LogPrinter(
            names: isRaw || noResolve ? [:] : try await names(engine), isWhole: isWhole, showsTaskIDs: !noTaskIds,
            hasTime: timestamps, isRaw: isRaw)
        var frames = LogDemultiplexer(isRaw: isTerminal)
        var asked: Set<String> = []
        do {
            for try await piece in body {
                for frame in frames.add(piece.readableBytesView) {
                    // Fetch the names again for a task that was created since the last fetch.
                    if !noResolve, let task = printer.unknownTask(of: frame), asked.insert(task).inserted {
                        printer.names = try await names(engine)
                    }
                    Console.write(bytes: printer.text(of: frame), toError: frame.stream != 1)
                }
            }
        } catch {
            throw CommandFailure("the connection to the daemon was lost: \(error)")
        }
    }

    private func target(_ engine: EngineClient) async throws -> ([String], Bool) {
        do {
            let service = try await engine.get(["services", name], as: Docker.Service.self)
            return (["services", service.ID, "logs"], service.Spec.TaskTemplate?.ContainerSpec?.TTY == true)
        } catch let failure as CommandFailure where failure.message.contains("not found") {
            guard let task = try? await engine.get(["tasks", name], as: Docker.Task.self) else {
                throw CommandFailure("no such service or task: \(name)")
            }
            return (["tasks", task.ID, "logs"], task.Spec.ContainerSpec?.TTY == true)
        }
    }

    /// Names of tasks and nodes by id.
    private func names(_ engine: EngineClient) async throws -> [String: String] {
        var names: [String: String] = [:]
        for node in try await engine.get(["nodes"], as: [Docker.Node].self) {
            names[node.ID] = node.Description?.Hostname
        }
        for task in try await engine.get(["tasks"], as: [Docker.Task].self) {
            names[task.ID] = (task.Name ?? task.ID).replacingOccurrences(of: "." + task.ID, with: "")
        }
        return names
    }

    static func time(_ text: String, now: Date) throws -> String {
        if text.contains("T") || text.allSatisfy(\.isNumber) { return text }
        let age = Double(try FlagValue.duration(text)) / 1e9
        return String(format: "%.3f", now.timeIntervalSince1970 - age)
    }
}

/// Demultiplexes Docker's log stream. A frame has an 8-byte header: the first byte is the stream, the last four are the
/// length.
struct LogDemultiplexer {
    struct Frame: Hashable {
        var stream: UInt8
        var bytes: [UInt8]
    }

    /// A terminal's bytes come without headers.
    var isRaw: Bool
    private var rest: [UInt8] = []

    init(isRaw: Bool) { self.isRaw = isRaw }

    /// - Returns: the frames that are complete now.
    mutating func add(_ bytes: some Sequence<UInt8>) -> [Frame] {
        if isRaw { return [Frame(stream: 1, bytes: Array(bytes))] }
        rest.append(contentsOf: bytes)
        var frames: [Frame] = []
        var start = 0
        while rest.count - start >= 8 {
            let length = rest[start + 4..<start + 8].reduce(0) { $0 << 8 | Int($1) }
            guard rest.count - start - 8 >= length else { break }
            frames.append(Frame(stream: rest[start], bytes: Array(rest[start + 8..<start + 8 + length])))
            start += 8 + length
        }
        rest.removeFirst(start)
        return frames
    }
}

/// Puts the task and its node before each line: `web.1.abc@n1    | text`.
struct LogPrinter {
    var names: [String: String]
    var isWhole: Bool
    var showsTaskIDs: Bool
    var hasTime: Bool
    var isRaw: Bool
    private var width = 0

    init(names: [String: String], isWhole: Bool, showsTaskIDs: Bool, hasTime: Bool, isRaw: Bool) {
        self.names = names
        self.isWhole = isWhole
        self.showsTaskIDs = showsTaskIDs
        self.hasTime = hasTime
        self.isRaw = isRaw
    }

    /// Returns the ID of the frame's task if its name is unknown.
    func unknownTask(of frame: LogDemultiplexer.Frame) -> String? {
        guard let task = fields(of: frame)?.task, names[task] == nil else { return nil }
        return task
    }

    /// Returns nil for a line without details. Stream 3 carries the daemon's own messages.
    private func fields(
        of frame: LogDemultiplexer.Frame
    ) -> (time: ArraySlice<UInt8>, task: String, node: String, text: ArraySlice<UInt8>)? {
        guard !isRaw, frame.stream != 3 else { return nil }
        let fields = frame.bytes.split(
            separator: UInt8(ascii: " "), maxSplits: hasTime ? 2 : 1, omittingEmptySubsequences: false)
        guard fields.count == (hasTime ? 3 : 2) else { return nil }
        let details = String(decoding: fields[fields.count - 2], as: UTF8.self).split(separator: ",")
        func detail(_ key: String) -> String {
            details.first { $0.hasPrefix(key + "=") }.map { String($0.dropFirst(key.count + 1)) } ?? ""
        }
        return (
            fields[0], detail("com.docker.swarm.task.id"), detail("com.docker.swarm.node.id"), fields[fields.count - 1]
        )
    }

    mutating func text(of frame: LogDemultiplexer.Frame) -> [UInt8] {
        guard let (time, task, node, text) = fields(of: frame) else { return frame.bytes }
        var name = names[task] ?? task
        if showsTaskIDs, names[task] != nil { name += "." + task.shortID(isWhole) }
        name += "@" + (names[node] ?? node)
        width = max(width, name.count)
        let prefix = name + String(repeating: " ", count: width - name.count) + "    | "
        return (hasTime ? Array(time) + [UInt8(ascii: " ")] : []) + Array(prefix.utf8) + Array(text)
    }
}
