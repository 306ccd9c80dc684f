import Foundation

/// On SIGINT or SIGTERM, prints the command's progress and exits without doing anything else.
final class CommandInterruption: Sendable {
    private let task: Task<Void, Never>

    /// Returns once the signal handlers are installed.
    ///
    /// - Parameter text: describes the progress.
    init(_ text: @escaping @Sendable () -> String) async {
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

    func end() { task.cancel() }
}
