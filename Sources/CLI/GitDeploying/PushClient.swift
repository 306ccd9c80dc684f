import Glibc
import StackClient
import SwarmClient
import Synchronization

/// The connection to the git that pushes. Once that hangs up or stops reading, output is dropped, so that a deployment
/// goes on to its end.
final class PushClient: Sendable {
    private struct State {
        var isGone = false
        var usesBands = false
    }

    let input: Int32
    private let output: Int32
    private let state = Mutex(State())

    init(input: Int32, output: Int32) {
        self.input = input
        self.output = output
    }

    /// Reads without a buffer, because git reads the pack from the same descriptor.
    func readRequest() async throws -> PushRequest {
        let request = try await BlockingIO.run { [input] in
            let deadline = ContinuousClock.now + .seconds(CommitLimits.clientSeconds)
            return try PushRequest { count in
                var bytes: [UInt8] = []
                while bytes.count < count {
                    let left = Int32(clamping: max(0, Int((deadline - .now) / .milliseconds(1))))
                    guard BlockingIO.wait(for: POLLIN, of: input, milliseconds: left) else {
                        throw CommandFailure("the client sent no request within \(CommitLimits.clientSeconds) s")
                    }
                    guard let piece = BlockingIO.read(upTo: count - bytes.count, from: input) else { return nil }
                    bytes += piece
                }
                return bytes
            }
        }
        state.withLock { $0.usesBands = request.usesBands }
        return request
    }

    func send(_ bytes: [UInt8]) { state.withLock { write([bytes], to: output, &$0) } }

    /// Shows text to the user. Without bands, ssh's standard error carries it.
    func say(_ text: String) {
        let bytes = Array(text.utf8)
        state.withLock { state in
            guard state.usesBands else { return write([bytes], to: STDERR_FILENO, &state) }
            write(PushPacket.pieces(bytes, in: .progress), to: output, &state)
        }
    }

    func keepAlive() {
        state.withLock { if $0.usesBands { write(PushPacket.pieces([], in: .data), to: output, &$0) } }
    }

    /// Sends the report, which ends the conversation.
    func finish(_ report: [UInt8]) {
        state.withLock { state in
            let packets = state.usesBands ? PushPacket.pieces(report, in: .data) + [PushPacket.flush] : [report]
            write(packets, to: output, &state)
            state.isGone = true
        }
    }

    private func write(_ packets: [[UInt8]], to descriptor: Int32, _ state: inout State) {
        let timeout = Int32(CommitLimits.clientSeconds * 1000)
        for packet in packets where !state.isGone {
            state.isGone =
                !BlockingIO.wait(for: POLLOUT, of: descriptor, milliseconds: timeout)
                || !BlockingIO.write(packet, to: descriptor)
        }
    }
}
