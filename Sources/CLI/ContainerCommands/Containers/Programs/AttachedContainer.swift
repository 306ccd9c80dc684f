package import ArgumentParser
import DockerSchema
import Operations
package import SwarmClient

/// Attaches this process to a container's program: its streams, its signals and its exit code.
struct AttachedContainer {
    var engine: EngineClient
    var name: ContainerName
    var hasTerminal: Bool
    /// `stdin`, `stdout`, `stderr`.
    var streams: Set<String>
    var detachKeys: DetachKeys
    var passesSignals: Bool

    /// Attaches, calls `start`, and copies the streams until the program exits or the user detaches.
    ///
    /// - Parameter condition: what to wait for; see ``EngineClient/waiting(for:_:)``.
    /// - Returns: the program's exit code; nil if the user detached, or no output stream is attached.
    func run(until condition: String, start: () async throws -> Void) async throws -> Int32? {
        let target = SignalForwarder.Target(
            engine: engine, resizing: name.path("resize"), signalling: passesSignals ? name.path("kill") : nil)
        let signals = SignalForwarder(target, hasTerminal: hasTerminal && LocalTerminal.isInput)
        defer { withExtendedLifetime(signals) {} }
        let query = [("stream", "1")] + streams.sorted().map { ($0, "1") }
        return try await engine.hijack("POST", name.path("attach"), query) { connection in
            // Attach and wait before the start, so that an immediate exit is not missed.
            let waiting = try await engine.waiting(for: name, condition)
            try await start()
            if hasTerminal { await SignalForwarder.resize(target) }
            let output = streams.contains("stdout") || streams.contains("stderr")
            let copying = ClientStreams(
                hasFrames: !hasTerminal, input: streams.contains("stdin"), output: output,
                detachKeys: hasTerminal ? detachKeys : nil)
            guard try await copying.copy(&connection) == .ended, output else { return nil }
            return try await engine.end(waiting)
        }
    }
}

extension ExitCode {
    /// Exits with the program's exit code; does nothing for nil and 0.
    package static func pass(_ code: Int32?) throws {
        if let code, code != 0 { throw ExitCode(code) }
    }
}

extension LocalTerminal {
    /// - Throws: ``CommandFailure`` if the program needs terminal input, but standard input is not a terminal.
    package static func check(input: Bool, hasTerminal: Bool) throws {
        guard !input || !hasTerminal || isInput else {
            throw CommandFailure("-t needs a terminal, but standard input is not one: remove -t")
        }
    }
}
