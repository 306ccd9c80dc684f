internal import NIOCore
internal import Synchronization

/// The callbacks of one end of a link. They all run on the link's event loop and must not block.
public struct LinkUse: Sendable {
    /// Returns the next frame to send; nil if none is pending. Polled while the channel is writable, and after each
    /// ring of the link's bell, so frames queued in between are sent as a batch.
    public var next: @Sendable () -> LinkFrame?
    /// Called with each frame except keepalives, the hello and a refusal. Throwing closes the link and sends the error
    /// to the peer.
    public var receive: @Sendable (LinkFrame) throws -> Void
    /// Called once, when the link has closed.
    public var end: @Sendable () -> Void

    public init(
        next: @escaping @Sendable () -> LinkFrame? = { nil },
        receive: @escaping @Sendable (LinkFrame) throws -> Void = { _ in },
        end: @escaping @Sendable () -> Void = {}
    ) {
        self.next = next
        self.receive = receive
        self.end = end
    }
}

/// Wakes a link when frames are pending. Any thread may ring it, also before the link opens and after it has closed.
public final class LinkBell: Sendable {
    private struct Listener {
        let number: UInt64
        let loop: any EventLoop
        let send: @Sendable () -> Void
    }

    private struct State {
        var listener: Listener?
        var listeners: UInt64 = 0
        /// Coalesces rings until the link has handled the first.
        var isRinging = false
    }

    private let state = Mutex(State())

    public init() {}

    public func ring() {
        let rung = state.withLock { state -> Listener? in
            guard let listener = state.listener, !state.isRinging else { return nil }
            state.isRinging = true
            return listener
        }
        guard let rung else { return }
        rung.loop.execute { [self] in
            // A late ring for a closed link must not affect its successor.
            let isHeard = state.withLock { state in
                guard state.listener?.number == rung.number else { return false }
                state.isRinging = false
                return true
            }
            if isHeard { rung.send() }
        }
    }

    /// Registers a link. Earlier rings are not delivered, so the link must check for pending frames itself.
    ///
    /// - Returns: the number to pass to ``disconnect(_:)``.
    func connect(_ loop: any EventLoop, _ send: @escaping @Sendable () -> Void) -> UInt64 {
        state.withLock { state in
            state.listeners += 1
            state.isRinging = false
            state.listener = Listener(number: state.listeners, loop: loop, send: send)
            return state.listeners
        }
    }

    /// Does nothing if another link has connected since.
    func disconnect(_ number: UInt64) {
        state.withLock { state in
            guard state.listener?.number == number else { return }
            state.listener = nil
            state.isRinging = false
        }
    }
}
