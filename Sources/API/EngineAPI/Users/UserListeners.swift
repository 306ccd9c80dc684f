import Access
import AccessSchema
import ClusterModel
import ClusterState
import EngineCore
import EnginePorts
import Glibc
import LinuxSystem
public import Logging
import NIOCore
import NIOSSL
import Primitives
import Synchronization
public import UserAPI

/// A manager's two ways in for users: TLS, and the ``LoginSocket``. Each is open only while a user needs it.
public actor UserListeners: UserListening {
    /// Where the node is now.
    public struct Place: Hashable, Sendable {
        /// The address to listen at.
        var listenHost: String
        /// The address that invitations name.
        var advertisedHost: String

        public init(listenHost: String, advertisedHost: String) {
            self.listenHost = listenHost
            self.advertisedHost = advertisedHost
        }
    }

    private struct Certified: Hashable {
        var authority: UserAuthority
        var hosts: [String]
    }

    /// Nil if TLS is turned off.
    package nonisolated let port: UInt16?
    /// Why a listener that users need is not open.
    package private(set) var problem: String?

    package nonisolated var advertisedHost: String? { place()?.advertisedHost }

    nonisolated let place: @Sendable () -> Place?
    private let logger: Logger
    private let loginSocket: String
    /// The API and its socket for logins; nil before ``run(serving:)``.
    private var served: (api: EngineAPI, logins: LoginSocket)?
    private nonisolated let context = Mutex<NIOSSLContext?>(nil)
    private var certified: Certified?
    private var tls: (host: String, task: Task<Void, any Error>)?
    private var local: Task<Void, any Error>?
    /// The latest pass. Each waits for its predecessor.
    private var pass: Task<Void, Never>?
    private var hasEnded = false

    /// - Parameter port: for TLS; nil turns it off.
    public init(port: UInt16?, loginSocket: String, logger: Logger, place: @escaping @Sendable () -> Place?) {
        self.port = port
        self.place = place
        self.logger = logger
        self.loginSocket = loginSocket
    }

    /// Runs until the task is cancelled.
    public func run(serving api: EngineAPI) async throws {
        served = (api, LoginSocket(api: api, path: loginSocket, logger: logger))
        let confirming = Task {
            while true {
                try await PollTimer.wait(UserLimits.confirmationInterval)
                await api.users.confirm { _ = try await api.cluster.tables() }
            }
        }
        defer { confirming.cancel() }
        repeat { await follow() } while (try? await PollTimer.wait(UserLimits.listenerInterval)) != nil
        hasEnded = true
        await follow()
        throw CancellationError()
    }

    /// Opens and closes the listeners as the applied state requires.
    package func follow() async {
        let next = Task { [previous = pass] in
            await previous?.value
            await adjust()
        }
        pass = next
        await next.value
    }

    private func adjust() async {
        guard let (api, logins) = served else { return }
        let (hasUsers, authority) = needs(of: api)
        var problems: [String] = []
        do { try await adjust(logins, isNeeded: hasUsers) } catch {
            problems.append("users cannot log in by SSH or at the dashboard of this manager: \(error)")
        }
        do { try await adjustTLS(authority, api) } catch {
            let reason = (error as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(error)"
            problems.append(
                "this manager cannot listen for users at port \(port ?? 0): \(reason). Free the port, or choose another "
                    + "with swarmd --users-address")
        }
        let found = problems.isEmpty ? nil : problems.joined(separator: "; ")
        if let found, found != problem { logger.error("\(found)") }
        problem = found
    }

    /// - Returns: the authority only if a user needs TLS.
    private func needs(of api: EngineAPI) -> (hasUsers: Bool, authority: UserAuthority?) {
        guard !hasEnded, let tables = api.users.applied(),
            tables.users.count > 0 || tables.cluster?.identityProvider != nil
        else { return (false, nil) }
        var usesTLS = false
        let now = api.cluster.now()
        tables.users.forEachUnordered { usesTLS = usesTLS || $0.usesTLS(at: now) }
        return (true, usesTLS ? tables.cluster?.userAuthority : nil)
    }

    private func adjust(_ logins: LoginSocket, isNeeded: Bool) async throws {
        if isNeeded, local == nil {
            let listener = try await logins.listen()
            local = Task { try await listener.run() }
        } else if !isNeeded, let task = local {
            task.cancel()
            local = nil
            logins.removeSockets()
        }
    }

    private func adjustTLS(_ authority: UserAuthority?, _ api: EngineAPI) async throws {
        let place = authority == nil ? nil : place()
        if let open = tls, open.host != place?.listenHost {
            // A request that is under way may wait for this pass, so this pass does not wait for the connections.
            open.task.cancel()
            tls = nil
            logger.info("the API no longer listens for users")
        }
        guard let authority, let place, let port else { return }
        let wanted = Certified(
            authority: authority,
            hosts: Set(authority.hosts + [place.advertisedHost, "localhost", "127.0.0.1", "::1"]).sorted())
        if wanted != certified {
            let made = try authority.serverContext(hosts: wanted.hosts)
            context.withLock { $0 = made }
            certified = wanted
        }
        guard tls == nil else { return }
        let connections = TLSConnections {
            guard let context = self.context.withLock({ $0 }) else { throw ChannelError.inappropriateOperationForState }
            return context
        } identify: { [logger] certificate, origin in
            await api.client(with: certificate, from: origin, logger)
        }
        let listener = try await connections.listen(host: place.listenHost, port: Int(port))
        tls = (place.listenHost, Task { try await listener.run() })
        logger.info("the API listens for users at port \(port) of \(place.listenHost)")
    }
}
