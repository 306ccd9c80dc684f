import ArgumentParser
import Testing

@testable import RootCommand

/// The shortcuts that `swarmctl` takes before it runs a command.
@Suite struct StartTests {
    @Test(arguments: ["run --rm -e A=1 a sh -c --help", "exec -it a sh -h", "service ls -q", "-H x rm a help"])
    func aCommandAloneParsesAsInTheTree(line: String) throws {
        let arguments = try placed(line)
        let alone = try #require(Swarmctl.parsedAlone(arguments))
        #expect(String(reflecting: alone) == String(reflecting: try Swarmctl.parseAsRoot(arguments)))
    }

    @Test(arguments: ["service", "service ls --help", "ps -h", "ps --unknown", "run", "help ps", "--help"])
    func groupsHelpAndErrorsNeedTheTree(line: String) throws {
        #expect(Swarmctl.parsedAlone(try placed(line)) == nil)
    }

    /// A subcommand that is parsed alone would not see the options of its group.
    @Test func groupsHaveNoOptions() {
        func faults(_ command: any ParsableCommand.Type) -> [String] {
            let subcommands = command.configuration.subcommands
            let hasOptions = !subcommands.isEmpty && !Mirror(reflecting: command.init()).children.isEmpty
            return (hasOptions ? [command._commandName] : []) + subcommands.flatMap(faults)
        }
        #expect(faults(Swarmctl.self) == [])
    }

    @Test(arguments: [
        ("run --rm a", true), ("exec -it a sh", true), ("run --hostname x a", true), ("run --help", false),
        ("check", false), ("-H x run a", false), ("run --host=x a", false), ("exec -itH x a sh", false),
        ("exec -Hx a sh", false), ("create --tlskey k a", false),
    ])
    func onlyTheDaemonOfTheCommandIsContactedEarly(line: String, expected: Bool) throws {
        #expect(Swarmctl.connectsEarly(try placed(line)) == expected)
    }

    private func placed(_ line: String) throws -> [String] {
        try Swarmctl.placed(line.split(separator: " ").map(String.init))
    }
}
