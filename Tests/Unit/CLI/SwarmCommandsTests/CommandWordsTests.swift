import DockerSchema
import Testing

@testable import CommandSupport
@testable import StackClient
@testable import SwarmCommands

struct CommandWordsTests {
    @Test(arguments: [
        ("sleep 1000", ["sleep", "1000"]), ("sh -c 'exit 7'", ["sh", "-c", "exit 7"]),
        // Text with an unclosed quote is split at spaces, for compatibility.
        ("echo #1 it's", ["echo", "#1", "it's"]),
    ]) func aCommandIsSplitAsAShellDoes(text: String, words: [String]) {
        #expect(SpecOptions.words(text) == words)
    }

    @Test func templatesOfEventsHaveTheNamesOfDockersClient() throws {
        let event = try DockerJSON.decode(
            JSONValue.self, from: Array(#"{"Type":"node","scope":"swarm","timeNano":12,"id":"a"}"#.utf8))
        let template = try Template("{{.Type}} {{.Scope}} {{.TimeNano}} {{.ID}} {{.scope}}")
        #expect(try template.render(EventsCommand.withFields(event)) == "node swarm 12 a swarm")
    }
}
