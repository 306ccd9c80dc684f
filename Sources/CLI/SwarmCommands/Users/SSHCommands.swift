import AccessSchema
import ArgumentParser
import CommandSupport
import Crypto
import FoundationEssentials
import GitDeploying
import Glibc
import LinuxSystem
import Operations
import Primitives
import StackClient
import SwarmClient

/// sshd's `AuthorizedKeysCommand` for the account `swarm-git`.
struct SSHKeysCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ssh-keys", abstract: "Tell sshd whether an SSH key belongs to a user",
        discussion: "EXAMPLE: AuthorizedKeysCommand /usr/bin/swarmctl system ssh-keys %t %k", shouldDisplay: false)

    @Option(help: "The daemon's login socket") var socket = UserSession.usualSocket
    @Argument(help: "Type of the key") var type: String
    @Argument(help: "The key, in base64") var key: String

    /// Prints nothing for an unknown key, so that sshd goes on to the client's next one.
    func run() throws {
        guard let key = try? SSHPublicKey(parsing: "\(type) \(key)") else { return }
        var request = AccessJSON.LoginRequest()
        (request.SSHKey, request.IsQuery) = (KeyFingerprint.text(of: Array(SHA256.hash(data: key.bytes))), true)
        do { close(try UserSession.ask(request, at: socket).connection) } catch let failure as CommandFailure
            where failure.status == .refused
        { return Console.error("swarmctl: \(failure.message)") }
        Console.data(try SSHKeysCommand.line(for: key, program: CurrentProcess.folder + "/swarmctl", socket: socket))
    }

    /// The line of `authorized_keys`. A shell runs its command.
    static func line(for key: SSHPublicKey, program: String, socket: String) throws -> String {
        for path in [program, socket] {
            guard path.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber) || "/._-+".contains($0) }) else {
                throw CommandFailure("sshd cannot be given the path \(path): use only letters, digits and /._-+")
            }
        }
        let fingerprint = KeyFingerprint.text(of: Array(SHA256.hash(data: key.bytes)))
        return "restrict,command=\"\(program) system ssh-command --socket \(socket) \(fingerprint)\" \(key.text)"
    }
}

/// The command that an SSH client has asked for. It is only compared, never run.
enum SSHRequest: Hashable {
    case dial
    case push(repository: String)
    /// A login without a command.
    case greeting

    /// Nil for a command that users may not run.
    init?(_ command: String) {
        let words = command.split(separator: " ").map(String.init)
        if words.isEmpty {
            self = .greeting
        } else if ["docker", "swarmctl"].contains(words[0]), words.dropFirst() == ["system", "dial-stdio"] {
            self = .dial
        } else if let path = words.last, [["git-receive-pack"], ["git", "receive-pack"]].contains(words.dropLast()) {
            let isQuoted = path.count > 1 && path.hasPrefix("'") && path.hasSuffix("'")
            self = .push(repository: isQuoted ? String(path.dropFirst().dropLast()) : path)
        } else {
            return nil
        }
    }
}

/// The forced command of users' SSH keys.
struct SSHForcedCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ssh-command", abstract: "Serve an SSH login as the user of its key",
        discussion: "EXAMPLE: swarmctl system ssh-command SHA256:…", shouldDisplay: false)

    @Option(help: "The daemon's login socket") var socket = UserSession.usualSocket
    @Argument(help: "Fingerprint of the key that sshd has verified") var fingerprint: String

    func run() async throws {
        let environment = ProcessInfo.processInfo.environment
        let usage = "This account serves only `swarmctl -H ssh://…`, `docker -H ssh://…` and `git push`"
        guard let request = SSHRequest(environment["SSH_ORIGINAL_COMMAND"] ?? "") else {
            throw CommandFailure("the command is refused. \(usage)")
        }
        let address = environment["SSH_CONNECTION"]?.split(separator: " ").first.map(String.init)
        let session = try await UserSession.open(.sshKey(fingerprint), from: address, at: socket)
        // The session ends with this process. Its sockets may be all that the client still waits for.
        BlockingIO.detach {
            session.waitForEnd()
            Console.error(
                "swarmctl: the session of \(session.user) has ended: the user was changed or removed, or swarmd has stopped"
            )
            ProcessEnd.leave(CommandFailure.Status.refused.rawValue)
        }
        switch request {
        case .greeting: Console.line("You are \(session.user). \(usage).")
        case .dial: try await DialCommand.parse([]).run(session.engine)
        case .push(let repository):
            try await GitReceive.run(repository: repository, engine: session.engine)
        }
    }
}
