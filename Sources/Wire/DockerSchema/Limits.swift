/// All limits of this module.
enum SchemaLimits {
    /// Maximum nesting of arrays and objects, because parsing them is recursive.
    static let jsonDepth = 512
    /// Maximum size of the text that a log is searched for.
    static let grepBytes = 1 << 10
    /// A longer log line is searched in parts of about this size.
    static let searchedLineBytes = 256 << 10
    /// Maximum size of the matches that a search for the last N keeps per log.
    static let keptMatchBytes = 16 << 20
    /// Maximum memory of those matches for all logs together, and what each match takes in addition to its text.
    static let allKeptMatchBytes = 64 << 20
    static let matchOverheadBytes = 128
    /// The kernel's maximum length of a path component.
    static let fileNameBytes = 255
}
