package import ArgumentParser
import ByteStreams
import ClusterModel
import DockerSchema
package import FoundationEssentials
import NIOHTTP1
package import Operations
import Primitives
import StackClient
package import SwarmClient

/// Selects and prints the merged logs of tasks.
package struct TaskLogOptions: ParsableArguments {
    @Flag(name: .shortAndLong, help: "Follow log output") package var follow = false
    @Option(
        name: [.customShort("n", allowingJoined: true), .long],
        help: "Number of lines to show from the end of all tasks' logs together, or all") var tail = "all"
    @Option(help: "Show logs since this time: RFC 3339, or 10m for ten minutes ago") var since: String?
    @Option(help: "Show logs up to this time, written like --since") var until: String?
    @Option(parsing: .unconditional, help: LogRequest.grepHelp) package var grep: String?
    @Flag(name: .shortAndLong, help: "Show timestamps") var timestamps = false
    @Flag(help: "Print the containers' output unchanged, without names") var raw = false
    @Flag(help: "Print IDs of nodes and tasks instead of names") var noResolve = false
    @Flag(name: .customLong("no-trunc"), help: "Do not truncate IDs") var isWhole = false
    @Flag(help: "Do not print task IDs") var noTaskIds = false

    package init() {}

    package func show(_ path: [String], _ query: [(String, String)] = [], isTerminal: Bool, _ engine: EngineClient)
        async throws
    {
        let isRaw = raw || isTerminal
        var request = LogRequest(
            path: path, isTerminal: isTerminal, tail: tail, follows: follow, hasTimes: timestamps, hasDetails: !isRaw,
            parameters: query)
        try request.search(for: grep)
        if let since { request.parameters.append(("since", try TaskLogOptions.time(since, now: Date()))) }
        if let until { request.parameters.append(("until", try TaskLogOptions.time(until, now: Date()))) }
        var labels = LogLabels(
            names: isRaw || noResolve ? [:] : try await names(in: path, query, engine), isWhole: isWhole,
            showsTaskIDs: !noTaskIds)
        var columns = LogColumns()
        var asked: Set<String> = []
        var hasFailed = false
        nonisolated(nonsending) func show(_ frames: [LogDemultiplexer.Frame]) async throws {
            let batch = LogColumns.Batch(frames, hasTime: timestamps, hasDetails: !isRaw)
            for line in columns.unnamed(in: batch) {
                // Fetch the names again for a task that was created or placed since the last fetch.
                if !noResolve, let id = labels.unknownID(of: line), !asked.contains(id) {
                    labels.names.merge(try await names(in: path, query, engine)) { _, new in new }
                    if labels.names[id] == nil {
                        // A node with kept logs may have no task. The ID stands in for a name that cannot be found.
                        let node = try? await engine.get(["nodes", id], as: Docker.Node.self)
                        labels.names[id] = node?.Description?.Hostname
                    }
                    asked.insert(id)
                }
                columns.name(line, labels.label(of: line))
            }
            for run in columns.output(of: batch) { Console.write(bytes: run.bytes, toError: run.stream != 1) }
            // A followed log may be resumed after an error.
            if let last = frames.last { hasFailed = last.isDaemonError(inTerminal: isTerminal) }
        }
        do {
            if LogPosition.canResume(request) {
                var log = try await FollowedLog(request, engine)
                try await log.read(show)
            } else {
                request.parameters.append(("refer", "1"))
                try await engine.logs(request).read(show)
            }
        } catch let failure as CommandFailure {
            throw failure
        } catch {
            throw CommandFailure("the connection to the daemon was lost: \(error)")
        }
        if hasFailed { throw LogResponse.incomplete }
    }

    /// The tasks whose lines the log at this path has. Empty if its service or task was removed meanwhile.
    private func tasks(in path: [String], _ query: [(String, String)], _ engine: EngineClient) async throws -> [Docker
        .Task]
    {
        var filters = query.filter { $0.0 == "stack" }.map { ("label", "\(ClusterTask.stackLabel)=\($0.1)") }
        if path.first == "services" { filters.append(("service", path[1])) }
        do {
            if path.first == "tasks" { return [try await engine.get(["tasks", path[1]], as: Docker.Task.self)] }
            return try await engine.get(["tasks"], try EngineClient.filters(filters), as: [Docker.Task].self)
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            return []
        }
    }

    /// Names of the log's tasks and nodes by id.
    private func names(in path: [String], _ query: [(String, String)], _ engine: EngineClient) async throws -> [String:
        String]
    {
        let tasks = try await tasks(in: path, query, engine)
        var names: [String: String] = [:]
        for node in try await engine.nodes(of: tasks) { names[node.ID] = node.Description?.Hostname }
        for task in tasks {
            names[task.ID] = (task.Name ?? task.ID).replacing("." + task.ID, with: "")
        }
        return names
    }
}

extension LogRequest {
    package static let grepHelp = ArgumentHelp(
        "Show only lines that contain this text, in upper or lower case; --tail then counts these", valueName: "text")
}

extension TaskLogOptions {
    package func show(ofServiceOrTask name: String, _ engine: EngineClient) async throws {
        let (path, isTerminal) = try await Self.target(name, engine)
        try await show(
            path, path.first == "services" ? [("kept", "tasks")] : [], isTerminal: isTerminal, engine)
    }

    /// The path of the log, and whether it is that of a terminal.
    private static func target(_ name: String, _ engine: EngineClient) async throws -> ([String], Bool) {
        func serviceLog(_ service: Docker.Service) -> ([String], Bool) {
            (["services", service.ID, "logs"], service.Spec.TaskTemplate?.ContainerSpec?.TTY == true)
        }
        func taskLog(_ task: Docker.Task) -> ([String], Bool) {
            (["tasks", task.ID, "logs"], task.Spec.ContainerSpec?.TTY == true)
        }
        do {
            return serviceLog(try await engine.get(["services", name], as: Docker.Service.self))
        } catch let failure as CommandFailure where failure.httpStatus == 404 {
            if let task = try? await engine.get(["tasks", name], as: Docker.Task.self) { return taskLog(task) }
            if let service = try await engine.onlyService(withKey: name) { return serviceLog(service) }
            let tasks = try await engine.tasks(named: name)
            // The successor of a crashed task has no log until it starts.
            let running = tasks.last(where: { $0.Status.State == "running" })
            let started = tasks.last(where: { $0.Status.ContainerStatus != nil })
            guard let task = running ?? started ?? tasks.last else {
                throw CommandFailure("no such service or task: \(name)")
            }
            return taskLog(task)
        }
    }

    package static func time(_ text: String, now: Date) throws -> String {
        if text.contains("T") || text.allSatisfy(\.isNumber) { return text }
        let age = Double(try FlagValue.duration(text)) / 1e9
        return (now.timeIntervalSince1970 - age).decimalText(".3")
    }
}
