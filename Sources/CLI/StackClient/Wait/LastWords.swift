import AsyncHTTPClient
import ByteStreams
package import ClusterModel
import DockerSchema
import Glibc
import LinuxSystem
import NIOCore
import NIOHTTP1
import Primitives
package import SwarmClient

/// Fetches the last log lines of services and failed tasks.
extension EngineClient {
    /// - Parameter path: the API path of a service or task.
    func lastLines(_ path: [String], _ count: Int, isRaw: Bool = false) async throws -> [String] {
        let query = [("stdout", "1"), ("stderr", "1"), ("tail", String(count))]
        let response = try await answer("GET", path + ["logs"], query, within: CommandLimits.nodeAnswerSeconds)
        return try await lines(of: response, count, isRaw: isRaw)
    }

    /// Prints the end of what a hook that has passed has written.
    package func showOutput(ofHook event: DeploymentEvent, inStack stack: String) async {
        guard event.kind == .hookEnded, let id = event.service?.description else { return }
        let count = CommandLimits.passedHookLines
        let query: [(String, String)] = [
            ("stdout", "1"), ("stderr", "1"), ("tail", String(count + 1)), ("stack", stack), ("service", id),
            ("kept", "tasks"),
        ]
        do {
            let response = try await answer("GET", ["swarm", "logs"], query, within: CommandLimits.nodeAnswerSeconds)
            let lines = try await lines(of: response, count + 1, isRaw: false)
            if lines.count > count { output.line("  … `swarmctl stack logs \(stack)` has the earlier lines") }
            for line in lines.suffix(count) { output.line("  " + line) }
        } catch { output.warning("the log of x-pre-deploy cannot be read: \(error)") }
    }

    private func lines(of response: HTTPClientResponse, _ count: Int, isRaw: Bool) async throws -> [String] {
        var frames = LogDemultiplexer(isRaw: isRaw)
        var bytes: [UInt8] = []
        for try await piece in response.body {
            for frame in frames.add(piece.readableBytesView) where !frame.isDaemonError(inTerminal: isRaw) {
                bytes += frame.bytes
            }
        }
        return String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline).suffix(count)
            .map { TerminalText.withoutColors(String($0.prefix(LogPieces.leadingBytes.upperBound))) }
    }

    /// The end of the log of a service's newest task that has run with this image, preferably of one that has failed.
    package func lastLines(ofService name: String, digest: String?) async -> [String] {
        let all = (try? await get(["tasks"], EngineClient.filters([("service", name)]), as: [Docker.Task].self)) ?? []
        let ran = all.filter {
            $0.Status.ContainerStatus != nil && $0.Spec.ContainerSpec?.Image?.hasSuffix("@\(digest ?? "")") == true
        }.sorted { $0.CreatedAt < $1.CreatedAt }
        guard let task = ran.last(where: { $0.Status.State == "failed" }) ?? ran.last else { return [] }
        return await excerpt(of: task)
    }

    /// The end of a task's log under a heading.
    func excerpt(of task: Docker.Task) async -> [String] {
        // Node.js, Java and .NET print the error before its stack, so only the top frame of each stack is kept.
        func isFrame(_ line: String) -> Bool { line.first?.isWhitespace == true && line.stripped.hasPrefix("at ") }
        let isRaw = task.Spec.ContainerSpec?.TTY == true
        // The task's node may hang, and that would delay a rollback.
        let lines: [String]? = try? await withTimeout(
            .seconds(CommandLimits.nodeAnswerSeconds),
            { try await lastLines(["tasks", task.ID], CommandLimits.searchedFailureLines, isRaw: isRaw) },
            otherwise: { [] })
        guard let all = lines else { return [] }
        let kept: [Int] = all.indices.filter { $0 == 0 || !isFrame(all[$0]) || !isFrame(all[$0 - 1]) }
        let log: [String] = kept.suffix(CommandLimits.failureLines).map { "    " + all[$0] }
        return log.isEmpty ? [] : ["The last lines of \(task.place):"] + log
    }
}

extension Docker.Task {
    /// The faults that its node has measured, each with its remedy.
    func findings(among kinds: TaskFindings) -> [String] {
        let limits = Spec.Resources?.Limits
        let since = Status.State == "running" ? Status.Timestamp.flatMap { Timestamp(rfc3339: $0) } : nil
        let startTime: Duration? = since.flatMap { end in Timestamp(rfc3339: CreatedAt).map { end - $0 } }
        return TaskFindings(names: Status.ContainerStatus?.Findings ?? []).intersection(kinds)
            .texts(memoryBytes: limits?.MemoryBytes ?? 0, pids: limits?.Pids ?? 0, startTime: startTime)
            .map { "\(place): \($0)." }
    }

    /// What to do about its failure.
    ///
    /// - Parameter blamesSettings: false if the task's data has changed, and not its spec.
    func remedies(blamesSettings: Bool, upgradesDatabase: Bool) -> [String] {
        // A measured cause replaces the usual remedy for a crash or a failed check.
        let isExplained = Status.cause == .outOfMemory || Status.knownCause == .missingCheck
        if !isExplained, !findings(among: .limits).isEmpty { return findings(among: .limits) }
        if !blamesSettings, Status.cause == .nonZeroExit || Status.cause == .portClosed { return [] }
        if upgradesDatabase, Status.cause == .nonZeroExit, JobIteration == nil {
            return ["If its new image cannot read the data, keep the former one, and upgrade with a dump."]
        }
        return remedy.map { [$0] } ?? []
    }

    /// Nil for a job's task, and where the node's error has the remedy, as for ports.
    fileprivate var remedy: String? {
        if JobIteration != nil { return nil }
        if Status.knownCause?.listenerFault != nil, !findings(among: .speaksTLS).isEmpty { return nil }
        if [.badAnswer, .unavailable].contains(Status.knownCause?.listenerFault) {
            return "It gets requests after its first answer below 500. To check another path, set x-readiness."
        }
        switch Status.cause {
        case .nonZeroExit?:
            let text = "Correct the program or its settings. If it lacks a variable, set that under environment."
            let mounts: [Docker.Mount] = Spec.ContainerSpec?.Mounts ?? []
            guard mounts.contains(where: { $0.mountType == "bind" && $0.ReadOnly != true }) else { return text }
            return text
                + " If it cannot use a bound path, check that on its node: a missing one becomes a folder of root."
        case .unhealthy? where Status.knownCause == .missingCheck:
            return "The image cannot run the program of its health check. Add that program, correct the healthcheck, "
                + "or set `disable: true` in it. HTTP and TCP probes of x-readiness need no program."
        case .unhealthy?:
            return "Correct the check or the program. "
                + "If the program only needs longer to start, raise start_period in its healthcheck."
        case .portClosed? where Status.causeSubject == TaskCause.nowhere:
            return "A slow program needs a longer --timeout or start_period, and a repair by hand the order stop-first."
        case .outOfMemory?:
            guard let bytes = Spec.Resources?.Limits?.MemoryBytes, bytes > 0 else {
                return "Its node has run out of memory: set deploy.resources.reservations.memory to what it needs."
            }
            return "It needs more than its \(bytes >> 20) MiB: raise deploy.resources.limits.memory or mem_limit."
        default: return nil
        }
    }
}

extension Docker.UpdateStatus {
    /// Whether the leader has taken a canary back. The message then gives the reason.
    var isCanaryTakenBack: Bool { cause == .canaryTakenBack }
}
