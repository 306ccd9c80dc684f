package import Compose
import SwarmClient

/// `--env-file` and `--label-file` of containers and services.
extension EnvironmentFile {
    package static func read(_ path: String) throws -> [String] {
        try lines(of: try Surroundings.current.contents(path), at: path)
    }

    /// - Returns: `KEY=VALUE` or `KEY`.
    package static func lines(of text: String, at path: String) throws -> [String] {
        do throws(ComposeError) {
            return try variables(in: text, file: path).map { $0.key + ($0.value.map { "=" + $0 } ?? "") }
        } catch {
            throw CommandFailure(error.description)
        }
    }
}

/// `--env` and `--env-file` of a container.
package enum EnvironmentOption {
    /// A bare `KEY` that is not set locally is passed unchanged, which unsets the image's value.
    package static func values(_ texts: [String], files: [String], _ surroundings: Surroundings) throws -> [String] {
        let own = surroundings.environment
        let lines = try files.flatMap { try EnvironmentFile.lines(of: surroundings.contents($0), at: $0) }
        // In files such keys are dropped, as in Docker.
        let fromFiles = FlagValue.environment(lines, own: own)
        return try fromFiles
            + texts.map { text in
                guard !text.isEmpty, !text.hasPrefix("=") else {
                    throw CommandFailure("--env \"\(text)\" has no name: use KEY=VALUE")
                }
                return text.contains("=") ? text : own[text].map { "\(text)=\($0)" } ?? text
            }
    }
}
