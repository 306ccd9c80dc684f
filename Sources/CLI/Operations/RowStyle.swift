import DockerSchema
import SwarmClient

/// The reader of a list's rows, which decides how exact their fields are.
package struct RowStyle: Sendable {
    /// Whether the rows are a table for humans. Other formats may be read by programs.
    var isTable: Bool
    /// Whether images keep their digests.
    package var isWhole: Bool
    var hasWholeIDs: Bool

    package init(isTable: Bool, isWhole: Bool = false, hasWholeIDs: Bool = false) {
        self.isTable = isTable
        self.isWhole = isWhole
        self.hasWholeIDs = isWhole || hasWholeIDs
    }
}

extension String {
    /// The first characters of an id.
    package func shortID(_ isWhole: Bool) -> String { isWhole ? self : String(prefix(CommandLimits.shortIDCharacters)) }
}
