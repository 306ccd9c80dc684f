import AccessSchema
import DockerSchema
import Glibc
import StackClient
package import SwarmClient

/// A socket that serves this machine's API as a user. It exists until ``close()``, the end of this value or of the
/// process, or until the user's rights change.
package final class UserSession: Sendable {
    package enum Proof: Sendable {
        /// The fingerprint of a key that sshd has verified.
        case sshKey(String)
        case ticket(String)
    }

    static let usualSocket = AccessJSON.LoginRequest.socket(besideRunFolder: "/run/swarm")
    /// Longer than a manager waits for a leader.
    private static let answerSeconds: Int32 = 60
    private static let answerBytes = 64 << 10

    package let user: String
    /// `unix://…`.
    package let host: String
    package let engine: EngineClient
    private let connection: Int32

    private init(user: String, host: String, connection: Int32) throws {
        engine = try EngineClient(host: host, environment: [:])
        self.user = user
        self.host = host
        self.connection = connection
    }

    deinit { Glibc.close(connection) }

    /// - Parameters:
    ///   - address: the IP address of the person's machine, for the audit log.
    ///   - socket: the daemon's login socket.
    /// - Throws: ``CommandFailure``, with the status `unreachable` if there is no login socket.
    package static func open(_ proof: Proof, from address: String?, at socket: String = usualSocket) async throws
        -> UserSession
    {
        var request = AccessJSON.LoginRequest()
        request.Origin = address
        switch proof {
        case .sshKey(let fingerprint): request.SSHKey = fingerprint
        case .ticket(let ticket): request.Ticket = ticket.trimmed
        }
        return try await BlockingIO.run { [request] in
            let (answer, connection) = try ask(request, at: socket)
            do {
                guard let user = answer.User, let path = answer.Socket else {
                    throw CommandFailure("the daemon has opened no session")
                }
                return try UserSession(user: user, host: "unix://" + path, connection: connection)
            } catch {
                Glibc.close(connection)
                throw error
            }
        }
    }

    /// Blocks until the daemon has answered. The caller closes the connection.
    static func ask(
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
            if let refusal = answer.Refusal { throw CommandFailure(refusal) }
            return (answer, connection)
        } catch {
            Glibc.close(connection)
            throw error
        }
    }

    package func close() { shutdown(connection, Int32(SHUT_RDWR)) }

    package var hasEnded: Bool { BlockingIO.wait(for: POLLIN, of: connection, milliseconds: 0) }

    /// Blocks until the session has ended.
    func waitForEnd() { _ = BlockingIO.wait(for: POLLIN, of: connection) }
}
