import Access
import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import Glibc
import LinuxSystem
import Logging
import NIOCore
import Primitives
import Synchronization
import UserAPI

/// Opens sessions for programs on this machine that act for a user: the forced command of sshd, and the dashboard.
///
/// A session is a socket of its own, for the requesting account alone, so these programs need no other protocol than
/// the API's. Every account may connect with a password or a session's secret. Only the SSH account and root may vouch for an
/// SSH key.
final class LoginSocket: Sendable {
    private typealias Connection = NIOAsyncChannel<ByteBuffer, ByteBuffer>

    private let api: EngineAPI
    private let path: String
    private let folder: String
    private let logger: Logger
    private let unidentified = UnidentifiedConnections()
    private let sessions = Mutex<[UserID: Int]>([:])

    init(api: EngineAPI, path: String, logger: Logger) {
        self.api = api
        self.path = path
        folder = String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
        self.logger = logger
    }

    func listen() async throws -> ConnectionListener {
        try File.createFolders(folder, mode: 0o711)
        // Another account may have created the folder, or a link in its place, and could then replace the sockets.
        let opened = try File.open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
        guard fchown(opened.number, geteuid(), .max) == 0, fchmod(opened.number, 0o711) == 0 else {
            throw Failure(.permissionDenied, "cannot take over \(folder): \(Errno.current)")
        }
        removeSockets()
        let socket = try LocalSocket(at: path, mode: 0o666)
        return try await ConnectionListener(try socket.descriptor.duplicate().release()) { channel in
            channel.eventLoop.makeCompletedFuture {
                try self.unidentified.add(channel)
                let peer = try LocalPeer(of: channel)
                return (peer, try Connection(wrappingChannelSynchronously: channel))
            }
        } handle: { (peer: LocalPeer, connection: Connection) in
            // An error means that the client has left.
            try? await connection.executeThenClose { inbound, outbound in
                var input = inbound.makeAsyncIterator()
                do {
                    try await self.serve(peer, connection.channel, &input, outbound)
                } catch let refusal as PasswordRefusal {
                    var answer = AccessJSON.LoginAnswer(Refusal: refusal.description)
                    if refusal == .needsCode { answer.NeedsCode = true }
                    if refusal == .sessionEnded { answer.HasEnded = true }
                    if case .wait(let seconds) = refusal { answer.RetryInSeconds = seconds }
                    try await LoginSocket.send(answer, to: outbound)
                } catch {
                    let reason = error is Failure ? "\(error)" : "this manager cannot open a session: \(error)"
                    try await LoginSocket.send(AccessJSON.LoginAnswer(Refusal: reason), to: outbound)
                }
            }
        }
    }

    /// Also removes the sockets of a daemon that was killed.
    func removeSockets() {
        for name in (try? File.names(in: folder)) ?? [] where name.hasSuffix(".sock") { unlink("\(folder)/\(name)") }
    }

    private static func send(
        _ answer: AccessJSON.LoginAnswer, to output: NIOAsyncChannelOutboundWriter<ByteBuffer>
    ) async throws {
        try await output.write(ByteBuffer(bytes: try Reply.line(answer)))
    }

    private func serve(
        _ peer: LocalPeer, _ channel: any Channel,
        _ input: inout NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator,
        _ output: NIOAsyncChannelOutboundWriter<ByteBuffer>
    ) async throws {
        var line: [UInt8] = []
        while line.last != UInt8(ascii: "\n") {
            guard let piece = try await input.next(isolation: #isolation) else { return }
            line += piece.readableBytesView
            guard line.count <= UserLimits.loginRequestBytes else {
                throw Failure(.invalidArgument, "the request is larger than \(UserLimits.loginRequestBytes) bytes")
            }
        }
        let request = try DockerJSON.decode(AccessJSON.LoginRequest.self, from: line)
        let address = request.Origin.flatMap { IPAddress($0) }?.description ?? "local, uid \(peer.uid)"
        let origin = address + (request.SSHKey == nil ? " (dashboard)" : " (ssh)")
        if let step = request.Provider, step.Step != .finish {
            var answer = AccessJSON.LoginAnswer()
            answer.Provider = try await api.userAPI.offer(for: step, at: address)
            return try await LoginSocket.send(answer, to: output)
        }
        let (grant, browser) = try await identify(request, peer, address, origin)
        if request.IsQuery == true || request.IsLogout == true {
            return try await LoginSocket.send(.init(User: grant.name), to: output)
        }
        try count(grant, by: 1)
        defer { try? count(grant, by: -1) }
        try await channel.eventLoop.submit { try self.api.users.bind(channel, to: grant) }.get()
        unidentified.remove(channel)

        let socket = try LocalSocket(at: "\(folder)/\(UserSecret.fresh(bytes: 8)).sock", mode: 0o600)
        defer { unlink(socket.path) }
        guard chown(socket.path, peer.uid, .max) == 0 else {
            throw Failure(.internal, "cannot hand \(socket.path) to uid \(peer.uid): \(Errno.current)")
        }
        let server = EngineServer(api: api.acting(under: grant, from: origin), socket: socket, logger: logger) {
            var answer = AccessJSON.LoginAnswer(User: grant.name, Socket: socket.path)
            answer.Browser = browser
            try? await LoginSocket.send(answer, to: output)
        }
        let serving = Task {
            defer { ConnectionEnd.cut(channel) }
            try await server.run()
        }
        while (try? await input.next(isolation: #isolation)) != nil {}
        serving.cancel()
        _ = await serving.result
    }

    private func count(_ grant: Grant, by step: Int) throws {
        try sessions.withLock { sessions in
            let count = sessions[grant.user, default: 0] + step
            guard count <= UserLimits.sessionsPerUser else {
                throw Failure(
                    .resourceExhausted,
                    "the user \(grant.name) has \(UserLimits.sessionsPerUser) sessions at this manager, which is the limit"
                )
            }
            sessions[grant.user] = count == 0 ? nil : count
        }
    }

    /// - Returns: also the browser's token, after a password.
    private func identify(
        _ request: AccessJSON.LoginRequest, _ peer: LocalPeer, _ address: String, _ origin: String
    ) async throws -> (Grant, String?) {
        if let step = request.Provider {
            do {
                return (try await api.userAPI.logIn(by: step, request, at: address, from: origin), nil)
            } catch let failure as Failure where failure.code == .permissionDenied {
                // The provider has vouched for this person, so strangers cannot fill the log.
                logger.warning("no single sign-on from \(origin): \(failure)")
                throw failure
            }
        }
        let isQuery = request.IsQuery == true
        switch (request.SSHKey.flatMap(KeyFingerprint.digest), request.Link, request.Name) {
        case (let key?, nil, nil):
            guard peer.uid == geteuid() || peer.account == LocalPeer.sshAccount else {
                throw Failure(.permissionDenied, "only the account \(LocalPeer.sshAccount) logs in with SSH keys")
            }
            return (try Grant(key: key, isSSH: true, in: try await api.managerTables(), at: api.cluster.now()), nil)
        case (nil, let link?, nil):
            if isQuery { return (try api.userAPI.holder(ofLink: link).grant, nil) }
            return try await api.userAPI.setPassword(byLink: link, request, at: address, from: origin)
        case (nil, nil, let name?) where !isQuery:
            do {
                return try await api.userAPI.logIn(name.lowercased(), request, at: address, from: origin)
            } catch let refusal as PasswordRefusal where refusal.isGuess {
                // A name that is no user's may be a password in the wrong field.
                let user = api.users.applied()?.user(named: name.lowercased())?.name ?? "an unknown user"
                logger.warning("no login of \(user) from \(origin): \(refusal)")
                throw refusal
            }
        case (nil, nil, nil) where request.Session != nil:
            let secret = request.Session ?? ""
            if request.IsLogout == true { return (try await api.userAPI.endSession(secret, from: origin), nil) }
            return (try await api.userAPI.resumeSession(secret, from: origin), nil)
        default:
            throw Failure(
                .invalidArgument, "a login needs either the fingerprint of an SSH key, a link, a name or a session")
        }
    }
}
