import ClusterModel
public import ContainerRuntime
public import DockerSchema
import LaunchProtocol
import LinuxSystem
import Primitives

/// Programs that run in containers beside their own: health checks, readiness probes and hooks.
extension ContainerHost {
    /// Runs a container's health check.
    ///
    /// - Parameter shell: for a check that is a line of text; nil is `/bin/sh -c`.
    /// - Returns: nil where the container has ended meanwhile, which says nothing of its health. The exit code is -1 where the check could not
    ///   be run or took too long.
    public func probe(
        _ container: Container, _ test: [String], shell: [String]? = nil, timeout: Duration
    ) async -> Docker.Health.Probe? {
        let start = Clock.wallTime
        var (code, output): (Int32, String) = (-1, "")
        do {
            try await container.awaitUnpaused()
            let result = try await container.exec(
                Healthcheck.arguments(of: test, shell: shell), timeout: timeout,
                outputBytesMax: WorkerLimits.programOutputBytes)
            output = String(decoding: result.output, as: UTF8.self)
            if result.timedOut {
                output = "Health check exceeded timeout (\(timeout)): \(output)"
            } else {
                code = result.exitCode
            }
        } catch { output = "\(error)" }
        // A check that ends with its container is killed shortly before the container's end is known.
        if code == 128 + Signal.kill || !container.process.isAlive {
            // `isAlive` is also false when swarmd cannot open files, or the main thread has exited. Without a result no further check runs.
            if (try? await container.wait(upTo: WorkerLimits.containerEndWait)) != nil { return nil }
        }
        runtime.figures.noteHealthCheck(hasFailed: code != 0)
        return Docker.Health.Probe(
            Start: start.rfc3339, End: Clock.wallTime.rfc3339, ExitCode: code, Output: output)
    }
}

extension Container {
    /// What stands still is asked once it goes on: a person has paused it, and is to find it as it was.
    func awaitUnpaused() async throws {
        while try await isPaused() { try await Task.sleep(for: WorkerLimits.pauseLook) }
    }
}

extension ExecResult {
    /// Why a program has failed, for people; nil where it has ended with 0.
    func fault(of name: String, within limit: Duration) -> String? {
        if timedOut { return "\(name): has not ended after \(limit)" }
        if exitCode == 0 { return nil }
        let last = String(decoding: output, as: UTF8.self).split(separator: "\n").last.map { ": \($0)" } ?? ""
        return "\(name): exit code \(exitCode)\(last)"
    }
}

extension Healthcheck {
    static func arguments(of test: [String], shell: [String]? = nil) -> [String] {
        switch test.first {
        case "CMD": Array(test.dropFirst())
        case "CMD-SHELL": (shell ?? ["/bin/sh", "-c"]) + test.dropFirst()
        default: test
        }
    }
}
