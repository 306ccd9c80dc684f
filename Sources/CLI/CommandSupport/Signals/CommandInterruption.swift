import Glibc
import SwarmClient
import Synchronization

/// On SIGINT or SIGTERM, prints the command's progress and exits without undoing anything.
package final class CommandInterruption: Sendable {
    private let signals: ProcessSignals
    private static let describe = Mutex<(@Sendable () -> String)?>(nil)

    /// The progress of this process's command, which is also printed when the command loses its daemon.
    static var progress: String? { describe.withLock { $0 }?() }

    /// Returns once the signal handlers are installed.
    ///
    /// - Parameters:
    ///   - farewell: tells the cluster of the interruption. The process exits without it after a short time.
    ///   - text: describes the progress.
    package init(farewell: (@Sendable () async -> Void)? = nil, _ text: @escaping @Sendable () -> String) async {
        CommandInterruption.describe.withLock { $0 = text }
        let signals = ProcessSignals([SIGINT, SIGTERM])
        self.signals = signals
        Task {
            for await number in signals.numbers {
                // The cursor may be at the end of a progress line.
                if Console.isTerminal { Console.line("") }
                if let farewell {
                    let deadline = Task {
                        try await Task.sleep(for: .seconds(CommandLimits.farewellSeconds))
                        Console.error("swarmctl: \(text())\nThe daemon does not answer, so it does not know of this")
                        ProcessEnd.leave(128 + number)
                    }
                    await farewell()
                    deadline.cancel()
                }
                Console.error("swarmctl: \(text())")
                ProcessEnd.leave(128 + number)
            }
        }
    }

    /// Gives the signals their former actions back.
    package func end() { signals.end() }
}
