import CommandSupport
import Glibc
import Operations
package import SwarmClient

/// Forwards signals and terminal size changes to the program that this process is attached to.
package final class SignalForwarder: Sendable {
    /// The API paths for resizing the program's terminal and for signaling it.
    package struct Target: Sendable {
        var engine: EngineClient
        package var resizing: [String]
        /// If nil, a signal restores the terminal and terminates this process.
        var signalling: [String]?
        /// Removes a container that must not outlive this process. A signal that cannot reach it then ends both.
        package var abandon: (@Sendable () async -> Void)?

        package init(
            engine: EngineClient, resizing: [String], signalling: [String]? = nil,
            abandon: (@Sendable () async -> Void)? = nil
        ) {
            self.engine = engine
            self.resizing = resizing
            self.signalling = signalling
            self.abandon = abandon
        }
    }

    private let signals: ProcessSignals
    private let task: Task<Void, Never>

    package init(_ target: Target, hasTerminal: Bool) {
        var caught = hasTerminal ? [SIGWINCH, SIGCONT] : []
        if hasTerminal || target.signalling != nil { caught += ProcessSignals.forwarded }
        let signals = ProcessSignals(caught)
        self.signals = signals
        task = Task {
            var interrupts = 0
            for await number in signals.numbers {
                switch number {
                case SIGWINCH: await SignalForwarder.resize(target)
                case SIGCONT:
                    // The shell changed the terminal mode while this process was stopped. Errors are ignored: a closed
                    // terminal has no more input.
                    try? LocalTerminal.renewRaw()
                    await SignalForwarder.resize(target)
                default:
                    interrupts += [SIGINT, SIGTERM].contains(number) ? 1 : 0
                    await SignalForwarder.pass(number, to: target, interrupts)
                }
            }
        }
    }

    deinit {
        signals.end()
        task.cancel()
    }

    /// Sends the terminal's size to the program.
    package static func resize(_ target: Target) async {
        guard let size = LocalTerminal.size else { return }
        // Errors are ignored: the program already has its initial size, and may be exiting.
        _ = try? await target.engine.send("POST", target.resizing, [("h", "\(size.rows)"), ("w", "\(size.columns)")])
    }

    private static func abandon(_ target: Target, after number: Int32) async {
        guard let abandon = target.abandon else { return }
        LocalTerminal.restore()
        await abandon()
        ProcessEnd.leave(128 + number)
    }

    private static func pass(_ number: Int32, to target: Target, _ interrupts: Int) async {
        guard let path = target.signalling else { ProcessEnd.leave(128 + number) }
        guard interrupts < CommandLimits.interruptsMax else {
            await abandon(target, after: number)
            LocalTerminal.restore()
            Console.error(
                "swarmctl: detached after \(interrupts) signals; the container is still running: `swarmctl kill` stops it"
            )
            ProcessEnd.leave(128 + number)
        }
        do {
            try await target.engine.send("POST", path, [("signal", "\(number)")])
        } catch let failure as CommandFailure where [404, 409].contains(failure.httpStatus) {
            // The container has already exited, or has yet to start.
            await abandon(target, after: number)
        } catch {
            Console.error("swarmctl: cannot forward signal \(number) to the container: \(error)")
            await abandon(target, after: number)
        }
    }
}
