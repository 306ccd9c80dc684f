import ArgumentParser

/// A container command whose arguments end with a program's command line.
package protocol ProgramCommand: EngineCommand {
    /// The arguments after the options.
    var words: [String] { get }
    /// A predefined spelling, because ArgumentParser takes up to 10 ms to describe a command's options.
    static var spelling: OptionSpelling? { get }
}

extension ProgramCommand {
    package static var spelling: OptionSpelling? { nil }

    package mutating func validate() throws { try refuseUnknownOption() }

    /// ArgumentParser treats an unknown option as the first word, so reject it here.
    package func refuseUnknownOption() throws {
        if let first = words.first, first.hasPrefix("-") { throw ValidationError("Unknown option '\(first)'") }
    }
}
