import Primitives
import SwarmClient

/// Rewrites option syntax that `docker` accepts but ArgumentParser reads differently: `-itp 80:80`, `-p80:80`,
/// `--rm=false`, `--entrypoint=`.
package struct OptionSpelling: Hashable, Sendable {
    /// An option without a value.
    package struct Switch: Hashable, Sendable {
        /// The long names without dashes. The first is passed to ArgumentParser.
        var names: [String]
        var letter: Character?
        /// Whether a `--no-…` form exists. Without one, `false` is the same as omitting the option.
        var hasOpposite: Bool

        package init(_ names: [String], _ letter: Character? = nil, hasOpposite: Bool = false) {
            self.names = names
            self.letter = letter
            self.hasOpposite = hasOpposite
        }

        /// The argument for ArgumentParser; nil if none is needed.
        fileprivate func option(isOn: Bool) -> String? {
            let name = names.first ?? letter.map(String.init) ?? ""
            return isOn ? (names.isEmpty ? "-" : "--") + name : hasOpposite ? "--no-" + name : nil
        }

        fileprivate func isMeant(by option: String) -> Bool {
            names.contains { option == "--" + $0 } || letter.map { option == "-\($0)" } ?? false
        }

        fileprivate func isDenied(by option: String) -> Bool {
            hasOpposite && names.contains { option == "--no-" + $0 }
        }
    }

    /// All other options take a value.
    package var switches: [Switch]
    /// Whether the first non-option ends the options, so that the remaining arguments belong to a program.
    package var endAtWord = false

    package init(switches: [Switch], endAtWord: Bool = false) {
        self.switches = switches
        self.endAtWord = endAtWord
    }

    /// Rewrites the arguments of a command that ends with a program's command line.
    ///
    /// - Returns: the options in ArgumentParser's syntax, and the remaining words.
    /// - Throws: ``CommandFailure`` for a switch that is neither true nor false.
    package func arranged(_ arguments: some Collection<String>) throws -> (options: [String], words: [String]) {
        var options: [String] = []
        var states: [(Switch, Bool)] = []
        var rest = Array(arguments)[...]
        while let argument = rest.first, argument.hasPrefix("-"), argument != "-" {
            rest.removeFirst()
            if argument == "--" { break }
            let isLong = argument.hasPrefix("--")
            let (given, found) =
                isLong ? try long(argument, &rest) : try letters(argument.dropFirst(), &rest)
            options += given
            for state in found {
                states.removeAll { $0.0 == state.0 }
                states.append(state)
            }
        }
        return (options + states.compactMap { option, isOn in option.option(isOn: isOn) }, Array(rest))
    }

    /// Rewrites the arguments of other commands, whose options may appear anywhere: `--name=true` becomes `--name`, and
    /// the last occurrence wins. Other arguments are unchanged.
    package func withoutValues(_ arguments: some Collection<String>) -> [String] {
        let end = arguments.firstIndex(of: "--") ?? arguments.endIndex
        var options: [String] = []
        for argument in arguments[..<end] {
            let parts = argument.split(separator: "=", maxSplits: 1).map(String.init)
            guard OptionSpelling.hasTruth(argument), let isOn = Bool(goNotation: parts[1]),
                let option = switches.first(where: { $0.isMeant(by: parts[0]) })
            else {
                options.append(argument)
                continue
            }
            options.removeAll { option.isMeant(by: $0) || option.isDenied(by: $0) }
            if let option = option.option(isOn: isOn) { options.append(option) }
        }
        return options + arguments[end...]
    }

    /// Whether the argument looks like a switch with a boolean value: `--name=true`, `-n=0`.
    package static func hasTruth(_ argument: String) -> Bool {
        let parts = argument.split(separator: "=", maxSplits: 1)
        return argument.hasPrefix("-") && parts.count == 2 && Bool(goNotation: String(parts[1])) != nil
    }

    /// `--name`, `--name=value` or `--name value`.
    private func long(
        _ argument: String, _ rest: inout ArraySlice<String>
    ) throws -> (options: [String], states: [(Switch, Bool)]) {
        let parts = argument.dropFirst(2).split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let name = String(parts.first ?? "")
        let value = parts.count > 1 ? String(parts[1]) : nil
        if let option = switches.first(where: { $0.names.contains(name) }) {
            return ([], [(option, try value.map { try isOn($0, argument) } ?? true)])
        }
        if let option = switches.first(where: { $0.isDenied(by: argument) }) { return ([], [(option, false)]) }
        return (OptionSpelling.option("--" + name, value ?? rest.popFirst()), [])
    }

    /// `-it`, `-p80:80`, `-itp 80:80` or `-p=80:80`.
    private func letters(
        _ letters: Substring, _ rest: inout ArraySlice<String>
    ) throws -> (options: [String], states: [(Switch, Bool)]) {
        var states: [(Switch, Bool)] = []
        var letters = letters
        while let letter = letters.popFirst() {
            let value = letters.first == "=" ? String(letters.dropFirst()) : letters.isEmpty ? nil : String(letters)
            guard let option = switches.first(where: { $0.letter == letter }) else {
                return (OptionSpelling.option("-\(letter)", value ?? rest.popFirst()), states)
            }
            if letters.first == "=" {
                states.append((option, try isOn(String(letters.dropFirst()), "-\(letter)\(letters)")))
                break
            }
            states.append((option, true))
        }
        return ([], states)
    }

    /// A value that looks like an option must be joined to its name with `=`; an empty value must not.
    private static func option(_ name: String, _ value: String?) -> [String] {
        guard let value else { return [name] }
        return value.hasPrefix("-") ? [name + "=" + value] : [name, value]
    }

    private func isOn(_ text: String, _ argument: String) throws -> Bool {
        guard let isOn = Bool(goNotation: text) else {
            throw CommandFailure("\(argument): \"\(text)\" is not true or false", status: .wrongUsage)
        }
        return isOn
    }
}
