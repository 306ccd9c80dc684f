package import AccessSchema
import DockerSchema
import Glibc
import StackClient
package import SwarmClient

/// Why the daemon has refused a password, a link or a session.
package struct LoginRefusal: Error, Hashable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        case refused
        /// The password is right.
        case needsCode
        case wait(seconds: Int64)
        /// The session to continue is over.
        case ended
    }

    package let message: String
    package let kind: Kind
    package var description: String { message }
}

/// A socket that serves this machine's API as a user. It exists until ``close()``, the end of this value or of the
/// process, or until the user's rights change.
package final class UserSession: Sendable {
    package enum Proof: Sendable {
        /// The fingerprint of a key that sshd has verified.
        case sshKey(String)
        /// `browser` is the ``UserSession/browser`` of an earlier session.
        case password(name: String, password: String, code: String?, browser: String?)
        /// Sets the password.
        case link(secret: String, password: String)
        /// Continues the session that began with this ``BrowserSession/secret``.
        case session(secret: String)
        /// The last step of a login through the OpenID Connect provider.
        case provider(AccessJSON.ProviderStep)
    }

    /// What the managers store of a browser's new session, so that it outlasts this value.
    package struct BrowserSession: Sendable {
        var secret: String
        var stays: Bool
        var client: String

        package init(secret: String, stays: Bool, client: String) {
            self.secret = secret
            self.stays = stays
            self.client = client
        }
    }

    package static let usualSocket = AccessJSON.LoginRequest.socket(besideRunFolder: "/run/swarm")
    /// Longer than a manager waits for a leader.
    private static let answerSeconds: Int32 = 60
    private static let answerBytes = 64 << 10

    package let user: String
    /// `unix://…`.
    package let host: String
    package let engine: EngineClient
    /// After a password or link: the token that makes the browser known at its next login.
    package let browser: String?
    private let connection: Int32

    private init(user: String, host: String, browser: String?, connection: Int32) throws {
        self.browser = browser
        engine = try EngineClient(host: host, environment: [:])
        self.user = user
        self.host = host
        self.connection = connection
    }

    deinit { Glibc.close(connection) }

    /// - Parameters:
    ///   - address: the IP address of the person's machine, for the audit log.
    ///   - socket: the daemon's login socket.
    /// - Throws: ``LoginRefusal`` for a password or link; else ``CommandFailure``, with the status `unreachable` if there
    ///   is no login socket.
    package static func open(
        _ proof: Proof, beginning session: BrowserSession? = nil, from address: String?, at socket: String = usualSocket
    ) async throws -> UserSession {
        var request = AccessJSON.LoginRequest()
        request.Origin = address
        request.Session = session?.secret
        request.Stays = session?.stays
        request.Client = session?.client
        switch proof {
        case .sshKey(let fingerprint): request.SSHKey = fingerprint
        case .provider(let step): request.Provider = step
        case .session(let secret): request.Session = secret
        case .password(let name, let password, let code, let browser):
            (request.Name, request.Password, request.Code, request.Browser) = (name.trimmed, password, code, browser)
        case .link(let secret, let password): (request.Link, request.Password) = (secret, password)
        }
        return try await BlockingIO.run { [request] in
            let (answer, connection) = try ask(request, at: socket)
            do {
                guard let user = answer.User, let path = answer.Socket else {
                    throw CommandFailure("the daemon has opened no session")
                }
                return try UserSession(
                    user: user, host: "unix://" + path, browser: answer.Browser, connection: connection)
            } catch {
                Glibc.close(connection)
                throw error
            }
        }
    }

    /// The name of the user whose password a link sets. The link stays valid.
    package static func user(ofLink secret: String, at socket: String = usualSocket) async throws -> String {
        var request = AccessJSON.LoginRequest()
        (request.Link, request.IsQuery) = (secret, true)
        return try await tell(request, at: socket).User ?? ""
    }

    /// A step of a login through the OpenID Connect provider that opens no session.
    package static func offer(for step: AccessJSON.ProviderStep, from address: String, at socket: String) async throws
        -> AccessJSON.ProviderOffer
    {
        var request = AccessJSON.LoginRequest()
        request.Provider = step
        request.Origin = address
        return try await tell(request, at: socket).Provider ?? AccessJSON.ProviderOffer()
    }

    /// Keeps a browser's session from ending as idle.
    package static func noteUse(ofSession secret: String, at socket: String) async throws {
        var request = AccessJSON.LoginRequest()
        request.Session = secret
        request.IsQuery = true
        _ = try await tell(request, at: socket)
    }

    /// Ends a browser's session at all managers.
    package static func logOut(session secret: String, from address: String, at socket: String) async throws {
        var request = AccessJSON.LoginRequest()
        request.Session = secret
        request.Origin = address
        request.IsLogout = true
        _ = try await tell(request, at: socket)
    }

    /// Sends a request that opens no socket.
    private static func tell(_ request: AccessJSON.LoginRequest, at socket: String) async throws
        -> AccessJSON.LoginAnswer
    {
        try await BlockingIO.run {
            let (answer, connection) = try ask(request, at: socket)
            Glibc.close(connection)
            return answer
        }
    }

    /// Blocks until the daemon has answered. The caller closes the connection.
    package static func ask(
        _ request: AccessJSON.LoginRequest, at socket: String
    ) throws -> (answer: AccessJSON.LoginAnswer, connection: Int32) {
        signal(SIGPIPE, SIG_IGN)
        let connection: Int32
        do { connection = try BlockingIO.connect(to: socket) } catch {
            throw CommandFailure(
                "cannot log in at \(socket): \(error). That needs a running manager of a cluster with users",
                status: .unreachable)
        }
        do {
            // After a failed write, the read below finds the reason or the end.
            _ = BlockingIO.write(try DockerJSON.encode(request) + [UInt8(ascii: "\n")], to: connection)
            var line: [UInt8] = []
            while line.last != UInt8(ascii: "\n") {
                guard BlockingIO.wait(for: POLLIN, of: connection, milliseconds: answerSeconds * 1000) else {
                    throw CommandFailure("the daemon did not answer within \(answerSeconds) s", status: .timedOut)
                }
                guard line.count < answerBytes, let piece = BlockingIO.read(upTo: answerBytes, from: connection) else {
                    throw CommandFailure("the daemon closed the connection of the login", status: .unreachable)
                }
                line += piece
            }
            let answer = try DockerJSON.decode(AccessJSON.LoginAnswer.self, from: line)
            guard let refusal = answer.Refusal else { return (answer, connection) }
            if answer.HasEnded == true { throw LoginRefusal(message: refusal, kind: .ended) }
            guard request.Name != nil || request.Link != nil || request.Provider != nil else {
                throw CommandFailure(refusal)
            }
            let wait = answer.RetryInSeconds.map { LoginRefusal.Kind.wait(seconds: $0) }
            throw LoginRefusal(message: refusal, kind: answer.NeedsCode == true ? .needsCode : wait ?? .refused)
        } catch {
            Glibc.close(connection)
            throw error
        }
    }

    package func close() { shutdown(connection, Int32(SHUT_RDWR)) }

    package var hasEnded: Bool { BlockingIO.wait(for: POLLIN, of: connection, milliseconds: 0) }

    /// Blocks until the session has ended.
    package func waitForEnd() { _ = BlockingIO.wait(for: POLLIN, of: connection) }
}
