// swift-format-ignore-file: AlwaysUseLowerCamelCase

import DockerSchema
import Glibc
import Primitives
import SwarmClient

/// A Docker credential helper. `docker-credential-NAME get` reads a registry name and prints JSON; `list` also prints
/// JSON.
struct CredentialHelper {
    var name: String
    /// The search path, in the format of `PATH`.
    var path: String

    private struct Answer: Decodable {
        var Username: String
        var Secret: String
    }

    private var program: String { "docker-credential-\(name)" }

    private var place: String? {
        path.split(separator: ":").map { $0 + "/" + program }.first { access($0, X_OK) == 0 }
    }

    /// The registries it has accounts for, as Docker's clients name them; empty if the helper is missing or fails.
    func servers() throws -> [String] {
        guard let place else { return [] }
        let (status, output) = try CredentialHelper.run([place, "list"], input: "")
        return status == 0 ? Array(try DockerJSON.decode([String: String].self, from: output.utf8).keys) : []
    }

    /// Returns nil if the helper has no account for the registry.
    ///
    /// - Throws: ``CommandFailure`` if the helper is missing or fails.
    func account(at registry: String) throws -> RegistryAccount? {
        guard let place else {
            throw CommandFailure(
                "the account at \(registry) is stored by \(program), which is not in PATH: install it, or use --username and "
                    + "SWARM_REGISTRY_PASSWORD")
        }
        let (status, output) = try CredentialHelper.run([place, "get"], input: registry)
        // All helpers use this message (docker-credential-helpers, credentials/error.go).
        if output.contains("credentials not found") { return nil }
        guard status == 0 else {
            throw CommandFailure(
                "\(program) failed to return the account at \(registry): \(output.stripped)"
            )
        }
        // The error omits the output, which may contain a password.
        guard let answer = try? DockerJSON.decode(Answer.self, from: output.utf8) else {
            throw CommandFailure(
                "\(program) failed to return the account at \(registry): its answer lacks Username or Secret")
        }
        return RegistryAccount(username: answer.Username, password: answer.Secret)
    }

    /// Runs the helper, and returns its wait status and standard output. It inherits standard error.
    private static func run(_ arguments: [String], input: String) throws -> (status: Int32, output: String) {
        var (toProgram, fromProgram): ([Int32], [Int32]) = ([0, 0], [0, 0])
        guard pipe(&toProgram) == 0 else { throw CommandFailure("no pipe for \(arguments[0])") }
        defer { close(toProgram[0]) }
        guard pipe(&fromProgram) == 0 else {
            close(toProgram[1])
            throw CommandFailure("no pipe for \(arguments[0])")
        }
        defer { close(fromProgram[0]) }
        // If the helper inherited the write end of its input, it would never see EOF.
        for end in toProgram + fromProgram { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, toProgram[0], 0)
        posix_spawn_file_actions_adddup2(&actions, fromProgram[1], 1)
        let words: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
        defer { for word in words { free(word) } }
        var process: pid_t = 0
        let result = posix_spawn(&process, arguments[0], &actions, nil, words, environ)
        close(fromProgram[1])
        // A registry name fits into the pipe's buffer, so this cannot block.
        if result == 0 { _ = input.withCString { write(toProgram[1], $0, strlen($0)) } }
        close(toProgram[1])
        guard result == 0 else {
            throw CommandFailure("cannot run \(arguments[0]): \(String(cString: strerror(result)))")
        }
        var output: [UInt8] = []
        while let piece = BlockingIO.read(upTo: CommandLimits.uploadPieceBytes, from: fromProgram[0]) {
            output += piece
        }
        var status: Int32 = 0
        while waitpid(process, &status, 0) < 0, errno == EINTR {}
        return (status, String(decoding: output, as: UTF8.self))
    }
}
