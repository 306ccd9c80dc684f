package import DockerSchema
import NIOCore
package import SwarmClient

/// Connects this process's standard streams to those of a remote program.
package struct ClientStreams {
    package enum Ending: Hashable, Sendable {
        /// The program closed its output or, if no output is awaited, the input ended.
        case ended
        /// The user pressed the detach keys.
        case detached
    }

    /// Whether the output is multiplexed in frames. The output of a terminal is not.
    var hasFrames: Bool
    /// Whether standard input is sent to the program.
    var input: Bool
    /// Whether to wait for output after our input has ended.
    var output: Bool
    /// The keys that detach; nil if the program has no terminal. If set, a local terminal that supplies the input is
    /// put into raw mode.
    var detachKeys: DetachKeys?
    /// Whether a closed pipe (`| head`) ends this process with 0, instead of failing the copy.
    var exitsWhenUnread = true

    package init(
        hasFrames: Bool, input: Bool, output: Bool, detachKeys: DetachKeys? = nil, exitsWhenUnread: Bool = true
    ) {
        self.hasFrames = hasFrames
        self.input = input
        self.output = output
        self.detachKeys = detachKeys
        self.exitsWhenUnread = exitsWhenUnread
    }

    package func copy(_ connection: inout EngineConnection) async throws -> Ending {
        let isRaw = detachKeys != nil && input && LocalTerminal.isInput
        if isRaw { try LocalTerminal.makeRaw() }
        defer { if isRaw { LocalTerminal.restore() } }
        let sender = connection.sender
        return try await withThrowingTaskGroup(of: Ending.self) { group in
            group.addTask {
                do { return try await sendInput(to: sender, isRaw: isRaw) } catch {
                    // The program would wait for the rest of its input for ever.
                    sender.close()
                    throw error
                }
            }
            guard output else { return try await group.next() ?? .ended }
            let isWhole = try await receiveOutput(from: &connection)
            // Stop waiting for input. Input that broke off because the program exited is not an error.
            group.cancelAll()
            let ending = try await group.next() ?? .ended
            guard isWhole else {
                throw CommandFailure("the connection to the container was lost, so the output is incomplete")
            }
            return ending
        }
    }

    private func sendInput(to sender: EngineConnection.Sender, isRaw: Bool) async throws -> Ending {
        guard input else { return .ended }
        let reader = try InputReader()
        var keys = detachKeys
        while let bytes = try await reader.next() {
            let typed = isRaw ? keys?.scan(bytes.readableBytesView) : nil
            do {
                try await sender.send(typed.map { ByteBuffer(bytes: $0.input) } ?? bytes)
            } catch { return try inputWasCut() }
            if typed?.isWhole == true {
                sender.close()
                return .detached
            }
        }
        do { if !Task.isCancelled { try await sender.finish() } } catch { return try inputWasCut() }
        return .ended
    }

    /// If output is awaited, the exit code follows, and tells whether the program has missed the input.
    private func inputWasCut() throws -> Ending {
        guard output else { throw CommandFailure("the connection to the container ended before all input was sent") }
        return .ended
    }

    /// - Returns: false if the output ends within a frame.
    private func receiveOutput(from connection: inout EngineConnection) async throws -> Bool {
        var output = ProgramOutput(hasFrames: hasFrames, exitsWhenUnread: exitsWhenUnread)
        do {
            while let bytes = try await connection.next() { try await output.write(bytes) }
        } catch let failure as CommandFailure {
            throw failure
        } catch is OutputWriter.Unread {
            throw CommandFailure("the command was interrupted: the program that reads its output has ended")
        } catch let error as ChannelError where error == .alreadyClosed || error == .ioOnClosedChannel {
            // `sendInput` closed the connection, because the user detached.
        } catch {
            throw CommandFailure("the connection to the container was lost: \(error)")
        }
        return !output.isWithinFrame
    }
}
