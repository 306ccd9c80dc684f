import AccessSchema
import ArgumentParser
import Crypto
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

struct ContextAdd: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Create a context from an invitation",
        discussion: """
            Creates a key that never leaves this machine, checks that the cluster is the one that issued the \
            invitation, and has the key certified. `swarmctl user add` prints the invitation.

            EXAMPLES
              swarmctl context add prod SWMINV-1-…
              swarmctl --context prod stack ls
              docker --context prod service ls
            """)

    @Argument(help: "Name of the context") var name: String
    @Argument(help: "The invitation, or - to read it from standard input") var invitation: String
    @Option(help: "Description of the context (default: the user's name)") var description: String?

    func run() async throws {
        let invitation: Invitation
        do {
            invitation = try Invitation(parsing: self.invitation == "-" ? Console.inputLine() ?? "" : self.invitation)
        } catch let failure as Failure { throw CommandFailure(failure.message) }
        let store = ContextStore(environment: ProcessInfo.processInfo.environment)
        // Everything that can fail here comes before the invitation is used up.
        try store.prepare(name)
        let key = P256.Signing.PrivateKey()
        do {
            try store.write(key.pemRepresentation, as: "key.pem", of: name)
            let (host, engine) = try await manager(of: invitation, store)
            let request = AccessJSON.EnrolmentRequest(
                Secret: invitation.secret, PublicKey: key.publicKey.pemRepresentation, Comment: ClientMachine.hostName)
            let answer: AccessJSON.Enrolment = try await engine.post(["enrolment"], [], request)
            try store.write(answer.Certificate, as: "cert.pem", of: name)
            let context = StoredContext(name, host: host, description: description ?? answer.User)
            try store.complete(context)
            await ContextAdd.learnManagers(of: context, invitation, user: answer.User, in: store)
            Console.line(name)
            Console.error(
                "You are \(answer.User ?? "a user") at \(host). Use it with --context \(name), in swarmctl and docker, or "
                    + "with `swarmctl context use \(name)`.")
        } catch {
            try? store.remove(name)
            throw error
        }
    }

    /// Only warns of a failure: the invitation is used up, and the next command learns the advertised addresses.
    private static func learnManagers(
        of context: StoredContext, _ invitation: Invitation, user: String?, in store: ContextStore
    ) async {
        do {
            let engine = try EngineClient(
                host: context.host, certificates: try store.certificates(of: context), environment: [:])
            var known = ContextManagers(address: context.host, try await engine.probedSwarm(), user: user)
            known?.keep(invited: invitation.addresses.map { "tcp://\($0)" })
            store.remember(known, of: context.Name)
        } catch { Console.error("WARNING: the context does not know the other managers yet: \(error)") }
    }

    /// Returns the first manager that has the invitation's authority, with a client that trusts nothing else.
    private func manager(of invitation: Invitation, _ store: ContextStore) async throws -> (String, EngineClient) {
        var faults: [String] = []
        for address in invitation.addresses {
            let host = "tcp://\(address)"
            do {
                // Nothing secret is sent on this connection, and the digest verifies its answer.
                let authority = try await ContextAdd.authority(
                    at: EngineClient(
                        host: host, certificates: ClientCertificates(skipsVerification: true), environment: [:]))
                guard Array(SHA256.hash(data: Array(authority.utf8))) == invitation.authorityDigest else {
                    throw CommandFailure("this is not the cluster that issued the invitation")
                }
                let file = try store.write(authority, as: "ca.pem", of: name)
                let engine = try EngineClient(
                    host: host, certificates: ClientCertificates(authority: file), environment: [:])
                _ = try await ContextAdd.authority(at: engine)
                return (host, engine)
            } catch let failure as CommandFailure { faults.append("\(address): \(failure.message)") }
        }
        throw CommandFailure(
            (["no manager of the invitation was reached, and the invitation was not sent:"] + faults)
                .joined(separator: "\n")
                + "\nManagers listen only while an invitation is valid or a user has a certificate. Check firewalls, or ask "
                + "for a new invitation: `swarmctl user invite NAME --address HOST`", status: .unreachable)
    }

    private static func authority(at engine: EngineClient) async throws -> String {
        let response = try await engine.answer("GET", ["enrolment"], within: ClientLimits.connectSeconds)
        return try await engine.decoded(response, as: AccessJSON.Enrolment.self).Certificate
    }
}
