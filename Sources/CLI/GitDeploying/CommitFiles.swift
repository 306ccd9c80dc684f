import ClusterModel
import Compose
import DockerSchema
import Dockerfile
import Primitives
import SwarmClient

/// Chooses the compose files of a commit. Pure.
enum CommitFiles {
    /// Merged last, in previews only: the first of these that a folder has.
    static let previewNames = ["compose.preview.yml", "compose.preview.yaml"]
    /// The service of a repository that has only a Dockerfile.
    static let onlyService = "web"
    static let timeoutVariable = "SWARM_DEPLOY_TIMEOUT"

    /// - Parameters:
    ///   - given: the files that the stack's source names.
    ///   - dotEnv: the content of the repository's `.env`.
    ///   - readsOverride: the choice of the stack's last commit; nil if 0.9.0 has deployed it.
    ///   - read: the content of a file, also through a link; empty if there is none.
    /// - Returns: no file for a repository that has only a Dockerfile.
    static func find(
        in tree: CommitTree, given: [String]?, dotEnv: [UInt8], isPreview: Bool, variables: [String: String] = [:],
        readsOverride: Bool? = false, read: (String) -> [UInt8] = { _ in [] }
    ) throws -> ProjectFiles {
        var found = ProjectFiles(names: given ?? [])
        if found.names.isEmpty {
            let all = ComposeLoader.settings(inEnvironmentFile: dotEnv, environment: variables).merging(variables) {
                $1
            }
            do throws(ComposeError) {
                found = try ProjectFiles(
                    variables: all, readsOverride: readsOverride, exists: tree.has, read: read)
            } catch { throw CommandFailure(error.message) }
        }
        let names = found.names
        guard !names.isEmpty || tree.has("Dockerfile") || tree.has("dockerfile") else {
            throw CommandFailure("the commit has neither a compose.yml nor a Dockerfile in its top folder: add one")
        }
        guard isPreview, !names.isEmpty else { return found }
        // The top folder's file comes first, so that the one beside a compose file wins.
        var seen = Set(names.map { String(UnixPath.joined("/", $0).dropFirst()) })
        for folder in ["/"] + names.map({ $0 + "/.." }) {
            let paths = previewNames.map { String(UnixPath.joined(folder, $0).dropFirst()) }
            guard let path = paths.first(where: { tree.has($0) || !read($0).isEmpty }) else { continue }
            if seen.insert(path).inserted { found.names.append(path) }
        }
        return found
    }

    /// The deployment's timeout, from the source's variables or else from `.env`; nil for the default.
    static func timeout(variables: [String: String], dotEnv: [UInt8]) throws -> Duration? {
        let name = timeoutVariable
        guard let text = try variables[name] ?? value(of: name, in: dotEnv) else { return nil }
        let allowed = Duration.seconds(1)...Duration.seconds(CommitLimits.longestTimeoutSeconds)
        guard let time = Duration(goNotation: text), allowed.contains(time) else {
            throw CommandFailure(
                "\(name): \(text.debugDescription) is not a duration from 1s to \(CommitLimits.longestTimeoutSeconds / 60)m"
            )
        }
        return time
    }

    /// Reads a setting that is needed before the loader runs.
    private static func value(of name: String, in dotEnv: [UInt8]) throws -> String? {
        guard let value = ComposeLoader.settings(inEnvironmentFile: dotEnv)[name] else { return nil }
        guard !value.contains("ENC[") else { throw CommandFailure(ProjectFiles.encryptionFault(of: name)) }
        return value
    }

    /// The compose file of a repository that has only a Dockerfile.
    ///
    /// - Parameter stored: the names of the stack's stored variables.
    static func generated(host: HostName?, hasDotEnv: Bool, stored: [String] = []) -> ComposeFile {
        let names = stored.filter { $0 != timeoutVariable }.map { "\"\($0)\"" }.joined(separator: ", ")
        let lines: [String?] = [
            "services:", "  \(onlyService):", "    build: .",
            "    deploy: {update_config: {order: start-first}, rollback_config: {order: start-first}}",
            host.map { "    x-http: \"\($0)\"" }, hasDotEnv ? "    env_file: .env" : nil,
            names.isEmpty ? nil : "    environment: [\(names)]",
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
