package import ArgumentParser
import DockerSchema

extension OptionSpelling {
    /// Derives the switches from ArgumentParser's description of the command, so that none can be forgotten.
    ///
    /// - Parameter command: a command without subcommands.
    package init(of command: any ParsableCommand.Type) throws {
        let known = try DockerJSON.decode(Description.self, from: command._dumpHelp().utf8).command.arguments ?? []
        let flags = known.filter { $0.kind == "flag" }
        let names = Set(flags.flatMap(\.longNames))
        switches = flags.compactMap { flag in
            let isOpposite = flag.longNames.contains { $0.hasPrefix("no-") && names.contains(String($0.dropFirst(3))) }
            return isOpposite
                ? nil
                : Switch(
                    flag.longNames, flag.letters.first,
                    hasOpposite: flag.longNames.contains { names.contains("no-" + $0) })
        }
        endAtWord = known.contains { $0.kind == "positional" && $0.parsingStrategy == "allRemainingInput" }
    }

    private struct Description: Decodable {
        struct Command: Decodable { var arguments: [Argument]? }

        struct Argument: Decodable {
            struct Name: Decodable {
                var kind: String
                var name: String
            }

            var kind: String
            var names: [Name]?
            var parsingStrategy: String?

            var longNames: [String] { (names ?? []).filter { $0.kind == "long" }.map(\.name) }
            var letters: [Character] { (names ?? []).filter { $0.kind == "short" }.flatMap(\.name) }
        }

        var command: Command
    }
}
