import AgentCore
import ClusterModel
import ContainerRuntime
import LaunchProtocol
import LinuxSystem
import Primitives
import Synchronization

/// Readiness probes, and the measurements that explain why a task does not work.
extension ContainerTasks {
    /// The timeout of a measurement that follows a failed probe.
    private static let diagnosisTimeout = Duration.seconds(3)

    /// Runs a probe. Only command probes run a program in the container.
    func answer(of task: TaskID, to readiness: Readiness, _ plan: ProbePlan) async -> ProbeAnswer {
        let deadline = Clock.now + readiness.timeout
        var answer = await ask(task, readiness, plan)
        // A program that was silent is still loading.
        if case (.http(let http), .firstAnswer) = (readiness.probe, plan), answer.mayComeFromTLS,
            Clock.now + Self.diagnosisTimeout < deadline, await speaksTLS(task, at: http.port)
        {
            answer.blameTLS()
        }
        return answer
    }

    private func ask(_ task: TaskID, _ readiness: Readiness, _ plan: ProbePlan) async -> ProbeAnswer {
        guard let container = container(of: task) else { return ProbeAnswer(fault: "there is no container of it here") }
        let limit = readiness.timeout
        do {
            try await container.awaitUnpaused()
            switch (readiness.probe, plan) {
            case (.command(let test), _):
                let result = try await container.check(Healthcheck.arguments(of: test), timeout: limit)
                return ProbeAnswer(fault: result.fault(of: test.dropFirst().joined(separator: " "), within: limit))
            case (.tcp(let port), _):
                _ = try await container.ask(port: port, at: addresses(of: task), within: limit)
                return ProbeAnswer(fault: nil)
            case (.http(let http), .readiness(let hosts)):
                var answer = ProbeAnswer(fault: "it was not asked")
                for host in hosts where answer.mayDependOnHost {
                    let named = host.map { http.visiting($0) } ?? http
                    let bytes = try await container.ask(
                        port: http.port, at: addresses(of: task), named.request, within: limit)
                    // The fault with the route's host says more than the refusal of localhost.
                    if host == nil, answer.host != nil, named.fault(in: bytes) != nil { continue }
                    answer = ProbeAnswer(bytes, to: named)
                    answer.host = host
                }
                return answer
            case (.http(var http), .firstAnswer(let predecessor)):
                var answer = try await visit(task, in: container, http, within: limit)
                let isBad: Bool = answer.refusal != nil || answer.httpStatus ?? 0 >= 500
                guard isBad, let predecessor, let other = self.container(of: predecessor.task) else {
                    return answer
                }
                http.port = predecessor.port
                // If the predecessor fails or is silent, its own first answer counts.
                let former = try? await visit(predecessor.task, in: other, http, within: Self.diagnosisTimeout)
                if let former, former.fault == nil { answer.predecessorAdmits = former.refusal == nil }
                return answer
            }
        } catch { return ProbeAnswer(fault: (error as? Failure)?.message ?? "\(error)") }
    }

    /// Whether a route's port answers a TLS handshake. Each task gets at most one.
    private func speaksTLS(_ task: TaskID, at port: UInt16) async -> Bool {
        guard routedPorts(of: task).contains(port), let container = container(of: task) else { return false }
        if let known = handshakes.withLock({ $0[task] }) { return known }
        let bytes = try? await container.ask(
            port: port, at: clientAddresses(of: task), TLSProbe.hello, within: Self.diagnosisTimeout,
            avoidsLoopback: true
        ) { $0.count > 1 }
        let isTLS = TLSProbe.isAnswer(bytes ?? [])
        handshakes.withLock { $0[task] = isTLS }
        return isTLS
    }

    private func visit(
        _ task: TaskID, in container: Container, _ http: Readiness.HTTP, within limit: Duration
    ) async throws -> ProbeAnswer {
        let bytes = try await container.ask(
            port: http.port, at: clientAddresses(of: task), http.request, within: limit, avoidsLoopback: true
        ) { $0.contains(UInt8(ascii: "\n")) && Readiness.HTTP.isEnough($0) }
        var answer = ProbeAnswer(bytes, to: http)
        answer.refusal = http.refusal(in: bytes)
        return answer
    }

    /// The limits that the task's processes have hit.
    func findings(of task: TaskID) -> TaskFindings {
        guard let hits = container(of: task)?.limitHits else { return [] }
        var found: TaskFindings = []
        if hits.kills > 0 { found.insert(.memoryKill) }
        if hits.forks > 0 { found.insert(.refusedFork) }
        return found
    }

    /// Whether a health check has failed because the image cannot run its program.
    func lacksProgram(_ task: TaskID, of check: Healthcheck, exitCode: Int32?) async -> Bool {
        guard let exitCode else { return false }
        if [LaunchFailure.notFound, LaunchFailure.notExecutable].contains(exitCode) { return true }
        // The usual `curl … || exit 1` hides the shell's exit code, so the shell is asked for the first word.
        guard check.test.first == "CMD-SHELL",
            let word = check.test.dropFirst().first?.split(whereSeparator: \.isWhitespace).first,
            word.utf8.allSatisfy({ $0.isLetterOrDigit || "-_./".utf8.contains($0) })
        else { return false }
        let lookup = Healthcheck.arguments(of: ["CMD-SHELL", "command -v \(word) || exit \(LaunchFailure.notFound)"])
        let result = try? await container(of: task)?.check(lookup, timeout: Self.diagnosisTimeout)
        return result?.exitCode == LaunchFailure.notFound
    }
}

extension ProbeAnswer {
    fileprivate init(_ response: [UInt8], to http: Readiness.HTTP) {
        self.init(fault: http.fault(in: response), httpStatus: Readiness.HTTP.status(in: response)?.code)
    }
}
