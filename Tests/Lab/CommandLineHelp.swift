import Foundation

/// A program's commands and options as it reports them itself: the content of `--help`, as data.
struct CommandLineHelp: Decodable {
    struct Verb: Decodable {
        var commandName: String
        var aliases: [String]?
        var subcommands: [Verb]?
        var arguments: [Argument]?
    }

    struct Argument: Decodable {
        struct Name: Decodable {
            var kind: String
            var name: String
            var text: String { (kind == "long" ? "--" : "-") + name }
        }

        /// `option`, `flag` or `positional`.
        var kind: String
        var names: [Name]?
        var valueName: String?
        var isOptional: Bool
        var isRepeating: Bool
        var defaultValue: String?
        var allValues: [String]?
    }

    var command: Verb

    init(of program: String) throws {
        let result = try Command.run([program, "--experimental-dump-help"])
        guard result.status == 0 else { throw LabError("\(program): \(result.errors)") }
        self = try JSONDecoder().decode(CommandLineHelp.self, from: Data(result.output.utf8))
    }
}

extension CommandLineHelp.Verb {
    /// This command and all its subcommands, recursively.
    var all: [CommandLineHelp.Verb] { [self] + (subcommands ?? []).flatMap(\.all) }

    private var names: Set<String> { Set([commandName] + (aliases ?? [])) }

    private var options: [String: CommandLineHelp.Argument] {
        let pairs = (arguments ?? []).flatMap { argument in (argument.names ?? []).map { ($0.text, argument) } }
        return Dictionary(pairs) { first, _ in first }
    }

    private var words: [CommandLineHelp.Argument] { (arguments ?? []).filter { $0.kind == "positional" } }

    /// Lists the usages of this command that the same command of another program does not accept.
    func missing(in other: CommandLineHelp.Verb, _ path: String = "") -> [String] {
        let path = path + commandName
        var missing = names.subtracting(other.names).sorted().map { "\(path): the name \($0)" }
        let theirs = other.options
        for (name, option) in options.sorted(by: { $0.key < $1.key }) {
            missing += option.missing(in: theirs[name]).map { "\(path) \(name): \($0)" }
        }
        let known = Set(options.keys)
        missing += (other.arguments ?? []).filter { argument in
            argument.kind != "positional" && !argument.isOptional
                && known.isDisjoint(with: (argument.names ?? []).map(\.text))
        }.map { "\(path) does not do without \($0.valueName ?? "an option")" }
        // The same number of positional arguments must still be accepted.
        for (index, word) in words.enumerated() {
            let their = index < other.words.count ? other.words[index] : other.words.last { $0.isRepeating }
            missing += word.missing(in: their).map { "\(path) \(word.valueName ?? ""): \($0)" }
        }
        missing += other.words.dropFirst(words.count).filter { !$0.isOptional }.map {
            "\(path) does not do without \($0.valueName ?? "a word")"
        }
        for command in subcommands ?? [] {
            let found = (other.subcommands ?? []).first { $0.names.contains(command.commandName) }
            missing += found.map { command.missing(in: $0, path + " ") } ?? ["\(path) \(command.commandName)"]
        }
        return missing
    }
}

extension CommandLineHelp.Argument {
    fileprivate func missing(in other: CommandLineHelp.Argument?) -> [String] {
        guard let other else { return ["all of it"] }
        var missing: [String] = []
        if kind != other.kind { missing.append("it was of the kind \(kind)") }
        if isOptional, !other.isOptional { missing.append("it could be left out") }
        if isRepeating, !other.isRepeating { missing.append("it could be repeated") }
        if let defaultValue, defaultValue != other.defaultValue {
            missing.append("without it, it was \(defaultValue)")
        }
        if let theirs = other.allValues { missing += (allValues ?? []).filter { !theirs.contains($0) } }
        return missing
    }
}
