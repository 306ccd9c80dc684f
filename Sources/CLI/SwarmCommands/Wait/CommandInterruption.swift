import Foundation
import SwarmClient
import Synchronization

/// On SIGINT or SIGTERM, prints the command's progress and exits without doing anything else.
package final class CommandInterruption: Sendable {
    private let task: Task<Void, Never>
    private static let describe = Mutex<(@Sendable () -> String)?>(nil)

    /// The progress of this process's command, which is also printed when the command loses its daemon.
    static var progress: String? { describe.withLock { $0 }?() }

    /// Returns once the signal handlers are installed.
    ///
    /// - Parameter text: describes the progress.
    package init(_ text: @escaping @Sendable () -> String) async {
        CommandInterruption.describe.withLock { $0 = text }
        let signals = await ProcessSignals([SIGINT, SIGTERM])
        task = Task {
            for await number in signals.numbers {
                // The cursor may be at the end of a progress line.
                if Console.isTerminal { Console.line("") }
                Console.error("swarmctl: \(text())")
                exit(128 + number)
            }
        }
    }

    package func end() { task.cancel() }
}
