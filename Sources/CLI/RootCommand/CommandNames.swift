import ArgumentParser
import Primitives
import SwarmCommands

/// Translates Docker's command names, and suggests alternatives for unknown commands.
enum CommandNames {
    /// The subcommands of `docker swarm`, and their names here.
    private static let swarm = [
        "ca": "ca", "init": "init", "join": "join", "join-token": "token", "leave": "leave", "unlock": "unlock",
        "unlock-key": "unlock-key", "update": "update",
    ]
    private static let synonyms = ["list": "ls", "remove": "rm", "up": "deploy"]
    /// The commands that replace or delete data. No misspelling is corrected to one of them.
    private static let harmful: Set<String> = ["cp", "leave", "prune", "recover", "release", "restore", "rm", "use"]

    /// Translates `swarm init` to `init`, `service list` to `service ls`, `stack up` to `stack deploy`.
    static func translated(_ arguments: ArraySlice<String>) -> ArraySlice<String> {
        var words = arguments
        if words.first == "swarm", let name = words.dropFirst().first.flatMap({ swarm[$0] }) {
            words = [name] + words.dropFirst(2)
            if name == "join" { words = join(words) }
        }
        var commands = Swarmctl.subcommands
        for index in words.indices {
            if find(words[index], in: commands) == nil, let name = synonyms[words[index]],
                find(name, in: commands) != nil
            {
                words[index] = name
            }
            guard let command = find(words[index], in: commands) else { break }
            commands = command.configuration.subcommands
        }
        return words
    }

    /// Translates `join --token TOKEN HOST:PORT` to `join TOKEN --manager HOST:PORT`.
    private static func join(_ arguments: ArraySlice<String>) -> ArraySlice<String> {
        var words = Array(arguments)
        var token: String?
        if let index = words.firstIndex(of: "--token"), index + 1 < words.count {
            token = words[index + 1]
            words.removeSubrange(index...index + 1)
        } else if let index = words.firstIndex(where: { $0.hasPrefix("--token=") }) {
            token = String(words.remove(at: index).dropFirst("--token=".count))
        }
        guard let token else { return arguments }
        if words.count > 1, let manager = words.last, manager.contains(":") {
            words.removeLast()
            words += ["--manager", manager]
        }
        return (words + [token])[...]
    }

    private static func find(
        _ name: String, in commands: [any ParsableCommand.Type]
    ) -> (any ParsableCommand.Type)? {
        commands.first { $0._commandName == name || $0.configuration.aliases.contains(name) }
    }

    /// Returns the error for an unknown command, with suggestions; nil if the word is an option or an argument of the
    /// command.
    ///
    /// - Parameters:
    ///   - word: the argument after the command names.
    ///   - type: nil for the program itself.
    static func fault(
        of word: String?, behind names: [String], _ type: (any ParsableCommand.Type)?
    ) -> String? {
        if names == ["update"], let word, !word.hasPrefix("-") {
            return "`swarmctl update` changes the cluster's settings: did you mean `swarmctl stack update \(word)` or "
                + "`swarmctl service update \(word)`?"
        }
        let commands = type?.configuration.subcommands ?? Swarmctl.subcommands
        guard let word, !word.hasPrefix("-"), word != "help", !commands.isEmpty,
            type?.configuration.defaultSubcommand == nil
        else { return nil }
        let known = commands.filter { $0.configuration.shouldDisplay }.map { $0._commandName }
        let place = (["swarmctl"] + names).joined(separator: " ")
        var meant = Misspelling.near(word, among: known).filter { !harmful.contains($0) }.map { "\(place) \($0)" }
        // As after `docker compose`.
        if type == nil, word == "up" { meant = ["swarmctl stack deploy"] }
        if meant.isEmpty, type == nil {
            // A subcommand without its group, such as `scale` or `deploy`.
            let groups = commands.filter { find(word, in: $0.configuration.subcommands) != nil }
            meant = groups.map { "swarmctl \($0._commandName) \(word)" }
        }
        let hint =
            meant.isEmpty
            ? "`\(place) \(type == nil ? "help --all" : "--help")` lists all commands"
            : "did you mean " + meant.prefix(3).map { "`\($0)`" }.joined(separator: " or ") + "?"
        return "unknown command `\(place) \(word)`: \(hint)"
    }

    /// Returns an error for an option of `service create` that `service update` only has as an `-add` and `-rm` pair.
    static func fault(ofOptions arguments: [String], for type: (any ParsableCommand.Type)?) -> String? {
        guard type is ServiceUpdate.Type else { return nil }
        let help = Swarmctl.helpMessage(for: ServiceUpdate.self)
        for argument in arguments where argument.hasPrefix("--") {
            let name = argument.prefix { $0 != "=" }
            guard help.contains(" \(name)-add "), !help.contains(" \(name) ") else { continue }
            return "\(name) works only with `service create`: use \(name)-add or \(name)-rm"
        }
        return nil
    }
}
