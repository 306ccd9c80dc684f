import LaunchProtocol
import LinuxSystem

/// Runs `body` and adds the step's name to any errno, so that the user sees what failed.
func during<Result: ~Copyable>(
    _ stage: String, _ subject: String = "", _ body: () throws(Errno) -> Result
) throws(LaunchFailure) -> Result {
    do throws(Errno) {
        return try body()
    } catch {
        throw LaunchFailure(stage: stage, subject: subject, errno: error.rawValue, reason: error.description)
    }
}

/// The stage's end of the socket to its supervisor.
struct StageChannel: ~Copyable {
    let socket: MessageSocket

    init(_ socket: consuming MessageSocket) {
        self.socket = socket
    }

    /// The channel at the descriptor where ``StreamDescriptors/take(channel:users:)`` has put it.
    static func ofThisProcess() -> StageChannel {
        StageChannel(MessageSocket(OwnedDescriptor(adopting: StreamDescriptors.channel)))
    }

    func send(_ message: StageMessage, descriptors: [Int32] = []) throws(Errno) {
        try socket.send(message.versionedBytes, descriptors: descriptors)
    }

    /// The next message; nil if the peer is gone or the message is malformed.
    func receive() -> StageMessage? {
        guard let message = try? socket.receive(maximumBytes: LaunchLimits.messageBytesMax) else { return nil }
        return try? StageMessage(versionedBytes: message.bytes)
    }
}
