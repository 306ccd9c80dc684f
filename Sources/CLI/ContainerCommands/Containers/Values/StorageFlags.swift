import CommandSupport
import SwarmClient

/// `--volume [SOURCE:]TARGET[:OPTIONS]`.
enum VolumeFlag {
    enum Value: Hashable {
        /// A directory or a named volume, in the API's syntax.
        case bind(String)
        /// An anonymous volume at this path.
        case anonymous(String)
    }

    static func parse(_ text: String, _ surroundings: Surroundings) throws -> Value {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard (1...3).contains(parts.count), parts.allSatisfy({ !$0.isEmpty }) else {
            throw CommandFailure("volume \"\(text)\" is not [SOURCE:]TARGET[:OPTIONS]")
        }
        let target = parts[parts.count == 1 ? 0 : 1]
        guard target.hasPrefix("/") else {
            throw CommandFailure("volume \"\(text)\": \"\(target)\" is not an absolute path in the container")
        }
        guard parts.count > 1 else { return .anonymous(target) }
        return .bind(([surroundings.absolute(parts[0])] + parts.dropFirst()).joined(separator: ":"))
    }
}

/// `--tmpfs TARGET[:OPTIONS]`.
enum TmpfsFlag {
    static func parse(_ text: String) -> (target: String, options: String) {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        return (parts[0], parts.count > 1 ? parts[1] : "")
    }
}
