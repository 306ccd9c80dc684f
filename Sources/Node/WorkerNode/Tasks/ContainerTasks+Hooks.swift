import AgentCore
import ClusterModel
import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Logging
import Primitives

/// A service's post_start and pre_stop hooks.
extension ContainerTasks {
    /// - Throws: ``Failure`` naming the first hook that fails, unless the container itself has exited meanwhile.
    func runStartHooks(of task: ClusterTask, in container: Container) async throws {
        for hook in task.spec.container.startHooks {
            guard let fault = await fault(of: hook, in: container, within: WorkerLimits.startHookTime) else { continue }
            // The container's exit says more than the failure of a hook that died with it.
            if try await container.wait(upTo: WorkerLimits.containerEndWait) != nil { return }
            throw Failure(.failedPrecondition, "post_start: \(fault)")
        }
    }

    /// Runs the pre_stop hooks. The container is stopped afterwards even if they fail.
    ///
    /// - Returns: the remaining grace period.
    func runStopHooks(of task: TaskID, in container: Container, grace: Duration) async -> Duration {
        let hooks = records[task]?.task.spec.container.stopHooks ?? []
        guard !hooks.isEmpty, container.startedAt != nil, container.process.isAlive else { return grace }
        let end = Clock.now + grace
        for hook in hooks {
            let rest = end - Clock.now
            guard rest > .zero else {
                log.warning("task \(task): no time is left for pre_stop: \(hook.command.joined(separator: " "))")
                break
            }
            if let fault = await fault(of: hook, in: container, within: rest) {
                log.warning("task \(task): pre_stop: \(fault)")
            }
        }
        return max(end - Clock.now, min(grace, WorkerLimits.graceAfterHooks))
    }

    /// Runs a hook to completion.
    ///
    /// - Returns: nil if it exited with 0, otherwise a description of the failure.
    private func fault(of hook: ContainerHook, in container: Container, within limit: Duration) async -> String? {
        let name = hook.command.joined(separator: " ")
        do {
            return try await run(hook, in: container, within: limit).fault(of: name, within: limit)
        } catch { return "\(name): \(error)" }
    }

    private func run(
        _ hook: ContainerHook, in container: Container, within limit: Duration
    ) async throws -> ExecResult {
        let user = hook.user.isEmpty ? nil : hook.user
        let folder = hook.workingDirectory.isEmpty ? nil : hook.workingDirectory
        guard hook.isPrivileged else {
            return try await container.exec(
                hook.command, environment: hook.environment, user: user, workingDirectory: folder, timeout: limit,
                outputBytesMax: WorkerLimits.programOutputBytes)
        }
        var request = ProgramRequest(arguments: hook.command)
        request.environment = hook.environment
        request.user = user
        request.workingDirectory = folder
        request.isPrivileged = true
        let program = try await container.run(request)
        let code: Int32? = try await withThrowingTaskGroup(of: Int32?.self) { group in
            group.addTask { try await program.wait() }
            group.addTask {
                try await Task.sleep(for: limit)
                // The other child task then sees the exit.
                Glibc.kill(program.pid, SIGKILL)
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
        return ExecResult(exitCode: code ?? -1, timedOut: code == nil, output: [], outputWasCut: false)
    }
}

extension TaskRecord {
    /// Whether the post_start hooks may have been running when the record was written.
    var isRunningStartHooks: Bool { phase == .starting && !task.spec.container.startHooks.isEmpty }
}
