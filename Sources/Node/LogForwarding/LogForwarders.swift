import ClusterModel
public import ContainerRuntime
import LinuxSystem
public import Logging
import Primitives
public import SettingParsers
import Synchronization

/// Runs the log forwarders of this node's containers.
public final class LogForwarders: Sendable {
    private let hostname: String
    private let log: Logger
    private let farewell: Duration
    private let running = Mutex<[String: Running]>([:])

    private struct Running {
        var task: Task<Void, Never>
        var progress: LogForwarder.Progress
    }

    public convenience init(hostname: String, log: Logger) {
        self.init(hostname: hostname, log: log, farewell: ForwardingLimits.farewell)
    }

    init(hostname: String, log: Logger, farewell: Duration) {
        self.hostname = hostname
        self.log = log
        self.farewell = farewell
    }

    /// Starts forwarding from the saved position. Does nothing if the log driver has no collector.
    public func begin(_ settings: LogSettings, from source: LogSource, _ lines: ContainerLog) {
        switch settings.destination {
        case .file, .nowhere: return
        case .syslog, .gelf, .fluentd, .journald: break
        }
        running.withLock { running in
            let before = running[source.containerID]
            let progress = before?.progress ?? LogForwarder.Progress()
            let forwarder = LogForwarder(
                settings: settings, source: source, lines: lines, hostname: hostname, log: log, progress: progress)
            let task = Task {
                // After a restart, send the previous run's last lines first.
                await withTaskCancellationHandler {
                    await before?.task.value
                } onCancel: {
                    before?.task.cancel()
                }
                await forwarder.run()
            }
            running[source.containerID] = Running(task: task, progress: progress)
        }
    }

    /// Waits until an exited container's last lines are sent, as long as the collector keeps accepting them. Call
    /// before removing its log.
    public func finish(_ containerID: String) async {
        guard let running = running.withLock({ $0.removeValue(forKey: containerID) }) else { return }
        let limit = Task { await end(running, of: containerID) }
        await running.task.value
        limit.cancel()
    }

    private func end(_ running: Running, of containerID: String) async {
        let begin = Clock.now
        while true {
            let idleSince = running.progress.idleSince ?? Clock.now
            let left = max(begin, idleSince) + farewell - Clock.now
            if left <= .zero { break }
            do {
                try await Clock.sleep(for: left)
            } catch {
                return
            }
        }
        log.warning("container \(containerID) is removed: lines of it that its log collector has not taken are lost")
        running.task.cancel()
    }

    /// Stops all forwarders; the next run resumes from their positions.
    public func stop() async {
        let tasks = running.withLock { running in
            defer { running = [:] }
            return running.sorted { $0.key < $1.key }.map(\.value.task)
        }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }
}
