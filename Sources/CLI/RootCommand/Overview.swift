import ArgumentParser

/// The help that fits a screen of 24 lines. Manual pages and completions are made from the whole tree of commands.
enum Overview {
    private static let everyday = [
        "init", "join", "stack", "app", "status", "service", "logs", "exec", "node", "http", "git", "secret", "volume",
        "kit", "dashboard", "check",
    ]
    private static let nameColumns = 11
    private static let helpWords = ["help", "--help", "-h"]

    /// Nil unless the arguments ask for the help of `swarmctl` itself.
    static func text(for arguments: [String]) -> String? {
        var rest: [String] = []
        var words = arguments[...]
        while let word = words.popFirst() {
            if Swarmctl.connectionOptions.contains(word), words.popFirst() != nil { continue }
            if !helpWords.contains(word) { rest.append(word) }
        }
        guard arguments.isEmpty || arguments.contains(where: helpWords.contains) else { return nil }
        if rest == ["--all"] { return Swarmctl.helpMessage() }
        guard rest.isEmpty else { return nil }
        let rows = everyday.flatMap { name in
            Swarmctl.subcommands.filter { $0._commandName == name }.map {
                "  \(name)\(String(repeating: " ", count: nameColumns - name.count))\($0.configuration.abstract)"
            }
        }
        return """
            OVERVIEW: \(Swarmctl.configuration.abstract)

            USAGE: swarmctl <subcommand>, such as `swarmctl stack deploy -c compose.yml`

            \(rows.joined(separator: "\n"))

            `swarmctl help --all` lists all commands, including Docker's run, ps and build.
            `swarmctl COMMAND --help` shows a command's options and examples.
            """
    }
}
