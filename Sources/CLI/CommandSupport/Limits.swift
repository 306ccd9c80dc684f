package import SwarmClient

extension CommandLimits {
    /// A list leaves a column out rather than truncate it below this width.
    static let readableColumnCharacters = 12
    /// Spaces between the columns of a list that is too wide for the terminal.
    static let narrowGapCharacters = 2
    /// Refresh interval of `stats`.
    package static let statsMilliseconds = 1000
    /// Nodes that `top` shows above services and tasks, however small the terminal is.
    static let topNodes = 4
}
