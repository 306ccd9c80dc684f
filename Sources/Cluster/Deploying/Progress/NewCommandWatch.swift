import ClusterModel
public import Primitives
import SettingParsers

/// Goes on watching a new command that the managers have accepted as a repair, because it listens nowhere. It may be a
/// slow server, which then opens the wrong address or crashes.
///
/// The update itself completes, so that the wait for a real repair succeeds with any timeout and any client.
public struct NewCommandWatch: Sendable {
    private let timeout: Duration?
    /// The first look at each task that listened nowhere.
    private var watched: [String: Duration] = [:]

    public init(timeout: Duration?) { self.timeout = timeout }

    /// - Parameters:
    ///   - now: the time since the wait began.
    ///   - date: the wall clock's time.
    public mutating func judge(
        _ progress: inout Convergence, of service: ServiceFacts, at now: Duration, date: Timestamp
    ) {
        guard !progress.isJob, service.update?.state == .completed, service.newCommand?.mayListen == true else {
            return
        }
        for task in service.tasks where task.isCurrent && watched[task.id] != nil {
            if task.knownCause == .nonZeroExit || task.knownCause == .outOfMemory {
                progress.verdict = .failed(service.problem(of: task).description)
                return
            }
            // A repair that has done its work is not watched again after its restart.
            if task.state == .complete {
                progress.verdict = .converged
                return
            }
        }
        guard progress.verdict == .converged else { return }
        for task in progress.running {
            guard let cause = task.cause, cause.awaitsListener else { continue }
            if cause.listenerFault == .loopback, service.newCommand?.hasStartPeriod == false {
                progress.verdict = .failed(service.problem(of: task).description)
                return
            }
            if cause.subject == TaskCause.nowhere {
                let first: Duration = watched[task.id] ?? now
                watched[task.id] = first
                let age: Duration = max(now - first, date - (task.since ?? date))
                if age >= WaitLimits.newCommandWatch || timeout.map({ now >= $0 }) == true { continue }
                progress.watchTime = WaitLimits.settleTime
            } else if cause.listenerFault == .otherLocalPort {
                continue
            }
            progress.verdict = .working
            if !task.error.isEmpty { progress.problems.append(service.problem(of: task)) }
        }
        if progress.verdict == .working { progress.summary += ", watched in case its new command listens" }
    }
}

extension ServiceFacts {
    /// A change of the entrypoint or the command in the service's last update.
    public struct NewCommand: Hashable, Sendable {
        private static let idlePrograms: Set<Substring> = ["sleep", "tail", "cat", "sh", "ash", "bash"]
        private static let idleWords: Set<Substring> = [
            "busybox", "exec", "infinity", "inf", "null", "while", "true", ":", "do", "done", "wait",
        ]

        /// False for a command that only idles, such as `tail -f /dev/null`, whose watch could find nothing.
        let mayListen: Bool
        /// Whether the user has stated a start period, during which the program may listen on loopback.
        let hasStartPeriod: Bool

        /// - Parameters:
        ///   - new: the entrypoint and the command.
        ///   - labels: those of the service.
        public init?(_ new: [[String]], replacing old: [[String]], labels: [String: String]) {
            guard new != old else { return nil }
            let text: String = new.dropFirst(new.first == old.first ? 1 : 0).joined().joined(separator: " ")
            let parts: [Substring] = text.split { $0.isWhitespace || ";&".contains($0) }
            let words: [Substring] = parts.filter { $0.first != "-" && $0.first?.isNumber != true }
            let names = Set(words.compactMap { $0.split(separator: "/").last }).subtracting(Self.idleWords)
            mayListen = names.isEmpty || !names.isSubset(of: Self.idlePrograms)
            hasStartPeriod = labels[Readiness.Label.startPeriod.rawValue] != nil
        }
    }
}
