import LinuxSystem
import Logging
import ManagerNode

/// Work that a manager does step by step while it leads.
struct LeaderDuty {
    /// How often it looks for something to do.
    let interval: Duration
    /// What a failed step means to a user, for the log.
    let consequence: String
    /// The additional pause after a failed step.
    var retryDelay = Duration.zero

    /// Runs until it is cancelled or no longer needed.
    ///
    /// - Parameters:
    ///   - fresh: what a new leader knows. The state is forgotten when the manager stops leading.
    ///   - step: returns whether the next step follows at once.
    func run<State>(
        on manager: Manager, log: Logger, from fresh: State, while isNeeded: () -> Bool = { true },
        step: (inout State) async throws -> Bool
    ) async {
        var state = fresh
        while isNeeded() {
            do { try await PollTimer.wait(interval) } catch { return }
            do {
                while !Task.isCancelled, manager.isLeader, try await step(&state) {}
            } catch {
                if !Task.isCancelled { log.warning("\(consequence): \(error)") }
                do { try await Clock.sleep(for: retryDelay) } catch { return }
            }
            if !manager.isLeader { state = fresh }
        }
    }
}
