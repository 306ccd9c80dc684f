import ClusterModel
import Compose
import DockerSchema
import Dockerfile
import Primitives
import SwarmClient

/// Chooses the compose files of a commit. Pure.
enum CommitFiles {
    static let usualNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"]
    /// Merged last, in previews only: the first of these that a folder has.
    static let previewNames = ["compose.preview.yml", "compose.preview.yaml"]
    /// The service of a repository that has only a Dockerfile.
    static let onlyService = "web"
    static let timeoutVariable = "SWARM_DEPLOY_TIMEOUT"

    /// - Parameters:
    ///   - given: the files that the stack's source names.
    ///   - dotEnv: the content of the repository's `.env`.
    ///   - isLinked: whether a path that the tree lacks leads to a file through a link.
    /// - Returns: no file for a repository that has only a Dockerfile.
    static func names(
        in tree: CommitTree, given: [String]?, dotEnv: [UInt8], isPreview: Bool,
        isLinked: (String) -> Bool = { _ in false }
    ) throws -> [String] {
        var names =
            try given.flatMap { $0.isEmpty ? nil : $0 }
            ?? (value(of: "COMPOSE_FILE", in: dotEnv) ?? "").split(separator: ":").map(String.init)
        if names.isEmpty { names = Array(usualNames.filter(tree.has).prefix(1)) }
        guard !names.isEmpty || tree.has("Dockerfile") || tree.has("dockerfile") else {
            throw CommandFailure("the commit has neither a compose.yml nor a Dockerfile in its top folder: add one")
        }
        guard isPreview, !names.isEmpty else { return names }
        // The top folder's file comes first, so that the one beside a compose file wins.
        var seen = Set(names.map { String(UnixPath.joined("/", $0).dropFirst()) })
        for folder in ["/"] + names.map({ $0 + "/.." }) {
            let paths = previewNames.map { String(UnixPath.joined(folder, $0).dropFirst()) }
            guard let path = paths.first(where: { tree.has($0) || isLinked($0) }) else { continue }
            if seen.insert(path).inserted { names.append(path) }
        }
        return names
    }

    /// The value for `--timeout`, from the source's variables or else from `.env`; nil for the default.
    static func timeout(variables: [String: String], dotEnv: [UInt8]) throws -> String? {
        let name = timeoutVariable
        guard let text = try variables[name] ?? value(of: name, in: dotEnv) else { return nil }
        let allowed = Duration.seconds(1)...Duration.seconds(CommitLimits.longestTimeoutSeconds)
        guard let time = Duration(goNotation: text), allowed.contains(time) else {
            throw CommandFailure(
                "\(name): \(text.debugDescription) is not a duration from 1s to \(CommitLimits.longestTimeoutSeconds / 60)m"
            )
        }
        return text
    }

    /// The value for the rollback's `--timeout`; nil for the default. A short timeout is meant for the commit's own
    /// tasks, and does not cut the wait for the former ones.
    static func rollbackTimeout(after timeout: String?) -> String? {
        let time = timeout.flatMap { Duration(goNotation: $0) } ?? .zero
        return time > .seconds(CommandLimits.waitSeconds) ? timeout : nil
    }

    /// Reads a setting that is needed before the loader runs.
    private static func value(of name: String, in dotEnv: [UInt8]) throws -> String? {
        guard let value = ComposeLoader.settings(inEnvironmentFile: dotEnv)[name] else { return nil }
        guard !value.contains("ENC[") else {
            throw CommandFailure(
                "\(name) in .env is encrypted, but is read before any file is decrypted: encrypt with "
                    + "`sops --unencrypted-regex '^\(name)$'`")
        }
        return value
    }

    /// The compose file of a repository that has only a Dockerfile.
    static func generated(host: HostName?, hasDotEnv: Bool) -> ComposeFile {
        let lines = [
            "services:", "  \(onlyService):", "    build: .",
            "    deploy: {update_config: {order: start-first}, rollback_config: {order: start-first}}",
            host.map { "    x-http: \"\($0)\"" }, hasDotEnv ? "    env_file: .env" : nil,
        ]
        return ComposeFile(name: "Dockerfile", bytes: Array(lines.compactMap { $0 }.joined(separator: "\n").utf8))
    }

    /// The host of such a repository, among those that the stack is allowed: the first plain one, or else the stack's
    /// name below the first wildcard.
    static func host(of stack: String, allowed: [String]) -> HostName? {
        let label = String(stack.map { $0 == "_" ? "-" : $0 })
        let names =
            allowed.filter { !$0.contains("*") } + allowed.filter { $0.hasPrefix("*.") }.map { label + $0.dropFirst() }
        return names.compactMap { try? HostName($0) }.first
    }

    /// Refuses to deploy only the Dockerfile over a stack that has more: its compose file was renamed, or has an unusual
    /// name, and pruning would remove the database.
    static func checkOnlyService(replacing deployed: [Docker.ServiceSpec], of stack: String) throws {
        let losses = deployed.filter { $0.Labels?[ServiceSpec.hookLabel] == nil }.flatMap { spec -> [String] in
            guard spec.Name == "\(stack)_\(onlyService)" else { return ["service \(spec.Name ?? "")"] }
            let mounts = spec.TaskTemplate?.ContainerSpec?.Mounts ?? []
            return mounts.filter { $0.mountType == "volume" }.compactMap(\.Source).filter { !$0.isEmpty }
                .map { "volume \($0)" }
        }
        guard !losses.isEmpty else { return }
        throw CommandFailure(
            "the commit has no compose.yml in its top folder, and with only its Dockerfile the stack would lose "
                + "\(losses.sorted().joined(separator: ", ")): name the compose file with COMPOSE_FILE=… in .env, or take "
                + "these from the stack first")
    }
}
