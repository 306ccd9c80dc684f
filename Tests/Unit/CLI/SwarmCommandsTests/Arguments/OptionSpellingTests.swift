import Testing

@testable import CommandSupport
@testable import ContainerCommands
@testable import RootCommand
@testable import SwarmClient

@Suite struct OptionSpellingTests {
    @Test(arguments: [
        ("-it alpine sh -c x", "--interactive --tty alpine sh -c x"),
        ("-itp 80:80 a", "-p 80:80 --interactive --tty a"),
        ("-p80:80 -e=A=1 a -e", "-p 80:80 -e A=1 a -e"), ("--rm --rm=false --tty=true a", "--tty a"),
        ("--init=false --no-init a", "--no-init a"), ("--init --name=x -- a --init", "--name x --init a --init"),
        ("--memory-swap -1 a", "--memory-swap=-1 a"), ("--entrypoint= a", "--entrypoint  a"), ("-h x a", "-h x a"),
    ])
    func optionsEndAtTheFirstWord(given: String, expected: String) throws {
        let (options, words) = try OptionSpelling(of: CreateCommand.self).arranged(words(given))
        #expect((options + words).joined(separator: " ") == expected)
    }

    @Test func aSwitchIsTrueOrFalse() throws {
        let spelling = try OptionSpelling(of: CreateCommand.self)
        #expect(throws: CommandFailure.self) { try spelling.arranged(["--rm=maybe", "a"]) }
    }

    /// A switch missing from the hard-coded list would consume the next word as its value.
    @Test(arguments: [CreateCommand.self, RunCommand.self, ExecCommand.self] as [any ProgramCommand.Type])
    func theHardCodedSwitchListMatchesTheParser(command: any ProgramCommand.Type) throws {
        let said = try OptionSpelling(of: command)
        #expect(Set(command.spelling?.switches ?? []) == Set(said.switches) && command.spelling?.endAtWord == true)
    }

    /// This holds for all commands and any position of the switch. The container program's arguments stay unchanged.
    @Test(arguments: [
        ("service create --detach=false --name a b --x=true -d=0", "service create --name a b --x=true -d=0"),
        ("service create --tty=false -d=1 a", "service create --no-tty --detach a"),
        ("service update a --detach=true --read-only=false", "service update a --detach --no-read-only"),
        ("service ls -q=true", "service ls --quiet"), ("service scale a=1 -d=T", "service scale a=1 --detach"),
        ("stack deploy --prune=false -c a=1 b", "stack deploy -c a=1 b"),
        ("stack rm --detach --detach=false a", "stack rm a"),
        ("swarm init --autolock=false", "init"), ("network create --internal=1 a", "network create --internal a"),
        ("node ls --quiet=maybe", "node ls --quiet=maybe"), ("image prune --yes=true", "image prune --force"),
        ("attach --sig-proxy=false --no-stdin=true a=true", "attach --no-sig-proxy --no-stdin a=true"),
        ("lab exec n1 -- a --b=true", "lab exec n1 -- a --b=true"),
        ("exec -t=false a b -t=false", "exec a b -t=false"), ("update --autolock=false", "update --autolock=false"),
    ])
    func allCommandsTakeValuesOfSwitches(given: String, expected: String) throws {
        #expect(try Swarmctl.placed(words(given)) == words(expected))
    }

    private func words(_ line: String) -> [String] { line.split(separator: " ").map(String.init) }
}
