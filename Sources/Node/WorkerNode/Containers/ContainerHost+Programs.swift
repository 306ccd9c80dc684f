import ClusterModel
public import ContainerRuntime
public import DockerSchema
import LaunchProtocol
import LinuxSystem
import Primitives

/// Additional programs that run in containers: health checks, readiness probes and hooks.
extension ContainerHost {
    /// Runs a container's health check.
    ///
    /// - Parameter shell: the shell for a `CMD-SHELL` check; nil means `/bin/sh -c`.
    /// - Returns: nil if the container exited meanwhile, which says nothing about its health. The exit code is -1 if
    ///   the check could not run or timed out.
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
    /// Waits while the container is paused: a user paused it, and expects to find it unchanged.
    func awaitUnpaused() async throws {
        while try await isPaused() { try await Task.sleep(for: WorkerLimits.unpausePollInterval) }
    }
}

extension ExecResult {
    /// Describes the program's failure for users; nil if it exited with 0.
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
