import ArgumentParser

/// A container command whose arguments end with a program's command line.
protocol ProgramCommand: EngineCommand {
    /// The arguments after the options.
    var words: [String] { get }
    /// A predefined spelling, for commands with so many options that ArgumentParser takes 10 ms to describe them.
    static var spelling: OptionSpelling? { get }
}

extension ProgramCommand {
    static var spelling: OptionSpelling? { nil }

    /// ArgumentParser treats an unknown option as the first word, so reject it here.
    mutating func validate() throws {
        if let first = words.first, first.hasPrefix("-") { throw ValidationError("Unknown option '\(first)'") }
    }
}
