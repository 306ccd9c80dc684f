import ClusterModel
import Compose

/// Chooses the compose files of a commit. Pure.
enum CommitFiles {
    static let usualNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"]
    /// Merged last, in previews only.
    static let previewFile = "compose.preview.yml"
    /// The service of a repository that has only a Dockerfile.
    static let onlyService = "web"

    /// - Parameters:
    ///   - given: the files that the stack's source names.
    ///   - dotEnv: the text of the repository's `.env`.
    /// - Returns: no file for a repository that has only a Dockerfile.
    static func names(in tree: CommitTree, given: [String]?, dotEnv: String, isPreview: Bool) throws -> [String] {
        var names = try given.flatMap { $0.isEmpty ? nil : $0 } ?? listed(in: dotEnv)
        if names.isEmpty { names = Array(usualNames.filter(tree.has).prefix(1)) }
        guard !names.isEmpty || tree.has("Dockerfile") || tree.has("dockerfile") else {
            throw CommandFailure("the commit has neither a compose.yml nor a Dockerfile in its top folder: add one")
        }
        let addsPreview = isPreview && !names.isEmpty && tree.has(previewFile) && !names.contains(previewFile)
        return names + (addsPreview ? [previewFile] : [])
    }

    /// The files of the last line `COMPOSE_FILE=a.yml:b.yml`.
    private static func listed(in dotEnv: String) throws -> [String] {
        let key = "COMPOSE_FILE="
        let lines = dotEnv.split(whereSeparator: \.isNewline).map {
            $0.drop(while: \.isWhitespace).trimmingPrefix("export ")
        }
        guard let line = lines.last(where: { $0.hasPrefix(key) }) else { return [] }
        var value = line.dropFirst(key.count).drop(while: \.isWhitespace)
        if let quote = value.first, "\"'".contains(quote) {
            value = value.dropFirst().prefix { $0 != quote }
        } else {
            value = value.prefix { !$0.isWhitespace }
        }
        guard !value.hasPrefix("ENC[") else {
            throw CommandFailure(
                "COMPOSE_FILE in .env is encrypted, but chooses the files before any is decrypted: encrypt with "
                    + "`sops --unencrypted-regex '^COMPOSE_FILE$'`")
        }
        return value.split(separator: ":").map(String.init)
    }

    /// The compose file of a repository that has only a Dockerfile.
    ///
    /// - Parameter replicas: those of the deployed service, which a push keeps.
    static func generated(host: HostName?, hasDotEnv: Bool, replicas: UInt64) -> ComposeFile {
        let lines = [
            "services:", "  \(onlyService):", "    build: .",
            "    deploy: {replicas: \(replicas), update_config: {order: start-first}, rollback_config: {order: start-first}}",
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
}
