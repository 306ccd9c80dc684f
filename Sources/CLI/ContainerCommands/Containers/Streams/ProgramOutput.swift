import ByteStreams
import Glibc
import NIOCore
import SwarmClient

/// Writes a program's output to standard output and standard error.
struct ProgramOutput {
    private let hasFrames: Bool
    private var frames = OutputFrames()
    private let output: OutputWriter
    private let error: OutputWriter
    /// Whether the daemon has reported an error of its own in the stream.
    private(set) var hasDaemonError = false

    /// - Parameter hasFrames: false if the program has a terminal.
    init(hasFrames: Bool, exitsWhenUnread: Bool = true) {
        self.hasFrames = hasFrames
        output = OutputWriter(STDOUT_FILENO, exitsWhenUnread: exitsWhenUnread)
        error = OutputWriter(STDERR_FILENO, exitsWhenUnread: exitsWhenUnread)
    }

    var isWithinFrame: Bool { frames.isWithinFrame }

    mutating func write(_ bytes: ByteBuffer) async throws {
        guard hasFrames else { return try await output.write(bytes) }
        for piece in frames.add(bytes) {
            if piece.stream == 3 { hasDaemonError = true }
            try await (piece.stream == 1 ? output : error).write(piece.bytes)
        }
    }
}
