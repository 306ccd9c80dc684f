// swift-format-ignore-file: AlwaysUseLowerCamelCase

import DockerSchema
import Glibc
import LinuxSystem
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

    /// Runs the helper, and returns its exit code and standard output. It inherits standard error.
    private static func run(_ arguments: [String], input: String) throws -> (status: Int32, output: String) {
        do throws(Errno) {
            let question = try Pipe()
            let source = question.reading
            let sink = question.writing
            // A registry name fits into the pipe's buffer, so this cannot block.
            try sink.write(all: Array(input.utf8))
            try sink.close()
            let answer = try Pipe()
            let reader = answer.reading
            let writer = answer.writing
            let process = try ChildProcess.spawn(
                command: arguments, descriptors: [source.number, writer.number, 2], keepsOthers: true)
            try writer.close()
            let output = try reader.readAll(maximumBytes: .max)
            return (try ChildProcess.wait(process).exitCode, String(decoding: output, as: UTF8.self))
        } catch { throw CommandFailure("cannot run \(arguments[0]): \(Tool.errorText(error.rawValue))") }
    }
}
