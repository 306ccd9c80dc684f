import Glibc
import LaunchProtocol
import LinuxSystem

/// Attached clients and their input to the container's program.
extension Monitor {
    /// The program's standard input.
    final class InputStream {
        let target: OwnedDescriptor
        /// Input not yet written to the program. While it is not empty, clients are not read.
        var pending: [UInt8] = []
        /// Close the stream once `pending` is written.
        var isEnding = false
        var isWatched = false

        init(_ target: consuming OwnedDescriptor) { self.target = target }
    }

    func attach(_ selection: StreamSelection, _ waiter: Waiter) {
        do throws(LaunchFailure) {
            guard attachedClients.count < SupervisorLimits.attachedClientsMax else {
                throw LaunchFailure(
                    stage: "attach", errno: EAGAIN, reason: "\(attachedClients.count) clients are attached already")
            }
            try during("attach") { () throws(Errno) in
                let pair = try StreamSocketPair()
                let near = pair.first
                let far = pair.second
                try near.setNonBlocking()
                attachedClients[nextToken] = AttachedClient(near, selection)
                nextToken += 1
                reply(.done, descriptors: [far.number], to: waiter)
            }
            watchStreams()
        } catch {
            reply(.failed(error), to: waiter)
        }
    }

    /// Handles an epoll event of an attached client.
    func serve(_ client: AttachedClient, _ event: EventQueue.Event) {
        if event.readiness.contains(.writable) { client.flush() }
        if !event.readiness.isDisjoint(with: [.hungUp, .failed]) { client.leave() }
        if mayWrite(client), let bytes = client.receive() {
            if bytes.isEmpty {
                endInput(of: client)
            } else if client.hasInput, let input {
                // Once the program's input is closed, `input` is nil and the client's bytes are dropped.
                input.pending += bytes
                flushInput()
            }
        }
        if client.isGone ? client.hasEnded : client.isLeaving && !client.isBehind {
            attachedClients[event.token] = nil
            if client.interest != nil { try? events.remove(client.socket) }
            client.finish()
        }
        watchStreams()
    }

    /// Whether the client's socket may be read now.
    private func mayWrite(_ client: AttachedClient) -> Bool {
        if client.hasEnded { return false }
        return !client.hasInput || input?.pending.isEmpty ?? true
    }

    func watch(_ client: AttachedClient, _ token: UInt64) {
        var wanted: EventQueue.Interest? = []
        if mayWrite(client) {
            wanted?.insert(.readable)
        } else if client.isGone {
            // Unregister, or epoll would report the hang-up endlessly.
            wanted = nil
        }
        if client.isBehind { wanted?.insert(.writable) }
        if wanted == client.interest { return }
        switch (client.interest, wanted) {
        case (nil, let wanted?): try? events.add(client.socket, token: token, wanted)
        case (_, let wanted?): try? events.change(client.socket, token: token, wanted)
        case (_, nil): try? events.remove(client.socket)
        }
        client.interest = wanted
    }

    // MARK: The program's input

    /// Handles EOF on a client's input.
    private func endInput(of client: AttachedClient) {
        guard client.hasInput, let input else { return }
        if case .pipes(.ofFirstClient) = configuration.streams {
            input.isEnding = true
            flushInput()
        } else {
            // As in Docker: if the program's input stays open, detach the client instead of making it wait for the
            // exit.
            client.isLeaving = true
        }
    }

    /// Writes pending input to the program.
    func flushInput() {
        guard let input else { return }
        do throws(Errno) {
            while !input.pending.isEmpty {
                input.pending.removeFirst(try input.target.write(someOf: input.pending[...]))
            }
            if input.isEnding { closeInput() }
        } catch {
            // Any error except EAGAIN means that the program no longer reads.
            if error != .tryAgain { closeInput() }
        }
    }

    private func closeInput() {
        guard let input else { return }
        // A terminal's descriptor is a duplicate, so closing it would not remove it from epoll.
        if input.isWatched { try? events.remove(input.target) }
        self.input = nil
    }

    func watchInput() {
        guard let input, input.isWatched == input.pending.isEmpty else { return }
        if input.isWatched {
            try? events.remove(input.target)
        } else {
            try? events.add(input.target, token: Token.input, .writable)
        }
        input.isWatched.toggle()
    }
}
