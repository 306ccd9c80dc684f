internal import NIOSSL
public import Primitives
internal import Synchronization

/// The node's current credentials, and the clock against which its own and its peers' certificates are checked. A
/// renewal takes effect for all open listeners and clients.
public final class CredentialStore: Sendable {
    /// The wall clock.
    public let clock: @Sendable () -> Timestamp
    private struct State {
        var credentials: Credentials
        /// Cached certificate chain and key for handshakes.
        var presentation: NIOSSLContextConfigurationOverride?
    }

    private let state: Mutex<State>
    private let onDistrust = Mutex<(@Sendable () -> Void)?>(nil)

    public init(_ credentials: Credentials, clock: @escaping @Sendable () -> Timestamp) {
        self.clock = clock
        state = Mutex(State(credentials: credentials))
    }

    public var current: Credentials { state.withLock { $0.credentials } }

    /// The certificate chain and key to present, built once for all handshakes; nil if building them fails.
    var presentation: NIOSSLContextConfigurationOverride? {
        state.withLock { state in
            if state.presentation == nil { state.presentation = try? state.credentials.presentation() }
            return state.presentation
        }
    }

    public func replace(with credentials: Credentials) {
        let former = state.withLock { state in
            defer { state = State(credentials: credentials) }
            return state.credentials
        }
        if former.roots.allSatisfy(credentials.roots.contains) { return }
        onDistrust.withLock { $0 }?()
    }

    /// Sets the callback for when a root is no longer trusted, so that connections accepted under it can be closed.
    func whenDistrusting(_ body: @escaping @Sendable () -> Void) { onDistrust.withLock { $0 = body } }
}
