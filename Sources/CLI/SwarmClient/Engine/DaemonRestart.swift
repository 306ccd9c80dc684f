import AsyncHTTPClient
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Synchronization

/// How a request failed because the daemon went away.
package enum Disconnection: Hashable {
    /// No connection was established, so the daemon has not seen the request.
    case beforeRequest
    /// The connection broke, so the daemon may have carried out the request.
    case duringRequest

    /// Nil for errors that a restart does not explain, such as a missing permission or an untrusted certificate.
    package init?(_ error: any Error) {
        switch error {
        case let error as IOError where [ECONNREFUSED, ENOENT].contains(error.errnoCode): self = .beforeRequest
        case is NIOConnectionError: self = .beforeRequest
        case let error as IOError where [ECONNRESET, EPIPE].contains(error.errnoCode): self = .duringRequest
        case let error as HTTPClientError where error == .remoteConnectionClosed: self = .duringRequest
        case HTTPParserError.invalidEOFState, ChannelError.ioOnClosedChannel, NIOSSLError.uncleanShutdown:
            self = .duringRequest
        default: return nil
        }
    }
}

/// Decides whether a request is sent again after a disconnection. Pure.
struct DaemonOutage {
    enum Decision: Hashable {
        case fail
        /// `isFirst` marks the start of an outage.
        case retry(isFirst: Bool)
    }

    /// A daemon that has never answered is not restarting, so its absence fails at once.
    private var hasAnswered = false
    private var since: ContinuousClock.Instant?

    mutating func onAnswer() { (hasAnswered, since) = (true, nil) }

    mutating func on(_ disconnection: Disconnection, isRead: Bool, now: ContinuousClock.Instant) -> Decision {
        guard hasAnswered, isRead || disconnection == .beforeRequest else { return .fail }
        guard let since else {
            since = now
            return .retry(isFirst: true)
        }
        return now - since < .seconds(ClientLimits.restartSeconds) ? .retry(isFirst: false) : .fail
    }
}

/// Retries the requests of one command while its daemon restarts. They share one timeout.
package final class DaemonRestart: Sendable {
    private let outage = Mutex(DaemonOutage())

    package init() {}

    package static func announce() {
        if Console.isTerminal { Console.status("") }
        Console.error("The daemon is away: trying again for \(ClientLimits.restartSeconds) s")
    }

    package func outlast<Value>(isRead: Bool, _ attempt: () async throws -> Value) async throws -> Value {
        while true {
            do {
                let value = try await attempt()
                outage.withLock { $0.onAnswer() }
                return value
            } catch let failure as CommandFailure {
                if failure.httpStatus != nil { outage.withLock { $0.onAnswer() } }
                guard let disconnection = failure.disconnection,
                    case .retry(let isFirst) = outage.withLock({ $0.on(disconnection, isRead: isRead, now: .now) })
                else { throw failure }
                if isFirst { DaemonRestart.announce() }
                try await Task.sleep(for: .milliseconds(ClientLimits.retryMilliseconds))
            }
        }
    }
}
