import Compose
import SwarmClient

/// `--env-file` and `--label-file` of containers and services.
extension EnvironmentFile {
    static func read(_ path: String) throws -> [String] {
        try lines(of: try Surroundings.current.contents(path), at: path)
    }

    /// - Returns: `KEY=VALUE` or `KEY`.
    static func lines(of text: String, at path: String) throws -> [String] {
        do throws(ComposeError) {
            return try variables(in: text, file: path).map { $0.key + ($0.value.map { "=" + $0 } ?? "") }
        } catch {
            throw CommandFailure(error.description)
        }
    }
}
