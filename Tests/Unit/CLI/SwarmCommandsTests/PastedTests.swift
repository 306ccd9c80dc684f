import EngineFakes
import EnginePorts
import Testing

@testable import CommandSupport
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Tokens, keys and names as users paste them.
@Suite struct PastedTests {
    private let swarmctl = CommandLineTool.swarmctl
    private let bare = "SWMTKN-1-\(String(repeating: "d", count: 50))-\(String(repeating: "s", count: 25))"
    private var token: String { bare + "-192.0.2.1:2377,[2001:db8::1]:2377,node-a.example:2377" }

    @Test func theTokenIsFoundInWhatSurroundsIt() throws {
        let texts = [
            token, "  \(token)\r\n", "'\(token)'", "\u{201C}\(token)\u{201D}", "$ sudo swarmctl join \(token)",
            "To add a worker, run:\n\n    swarmctl join '\(token)'\n\nTo add a manager, run 'swarmctl token manager'",
        ]
        for text in texts {
            let join = try PastedJoin(text)
            #expect(join.token == token && join.managers.isEmpty && !join.lacksAddresses, "\(text)")
        }
    }

    @Test func aLineBreakMayBeAnywhereAfterThePrefix() throws {
        for index in "SWMTKN".count..<token.count {
            let join = try PastedJoin("\(token.prefix(index))\r\n  \(token.dropFirst(index))")
            #expect(join.token == token && join.managers.isEmpty, "\(index)")
        }
    }

    @Test func addressesAfterTheTokenAreManagers() throws {
        let own = try PastedJoin("swarmctl join \(token) 192.0.2.9:2377")
        #expect(own.token == token && own.managers == ["192.0.2.9:2377"])
        let docker = try PastedJoin("docker swarm join --token \(bare) 192.0.2.9:2377")
        #expect(docker.token == bare && docker.managers == ["192.0.2.9:2377"] && docker.lacksAddresses)
    }

    @Test func optionsWithinThePastedTextAreNotDropped() {
        for text in ["swarmctl join --label a=b \(token)", "\(token) --renew", "\(token) other"] {
            #expect(throws: CommandFailure.self) { try PastedJoin(text) }
        }
    }

    @Test func inputIsReadUntilTheTokenIsComplete() throws {
        var lines = ["", "swarmctl join \(token.prefix(40))", String(token.dropFirst(40)), "later"][...]
        let join = try PastedJoin.read(isTerminal: false, nextLine: { lines.popFirst() })
        #expect(join.token == token && Array(lines) == ["later"])
    }

    @Test func joinSendsTheCleanTokenAndExplainsOneOfDocker() async throws {
        let bare = bare
        try await FakeEngine.serve(member: .init(state: .inactive)) { engine in
            let docker = try await swarmctl("join", bare, "192.0.2.9:2377", on: engine)
            #expect(docker.status == 1 && docker.stderr.contains("is one of Docker Swarm"), "\(docker)")
            let joined = try await swarmctl("join", " swarmctl join 'SWMTKN-worker'\r\n", on: engine)
            #expect(joined.status == 0, "\(joined)")
        }
    }

    @Test func onlyKeysOfTheClusterLoseQuotesAndSpaces() {
        #expect(Pasted.key("\"SWMKEY-1-a+b /c\"\r") == "SWMKEY-1-a+b/c")
        #expect(Pasted.key("it's a phrase") == "it's a phrase")
    }

    @Test func namesMayEndWithACarriageReturn() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", "services: {web: {image: \"web:1\"}}", on: engine)
            let commands = [
                ["stack", "ps", "app\r"], ["service", "inspect", "app_web \r"], ["service", "scale", "app_web=2\r"],
                ["stack", "diff", "-c", folder.file, "app\r"], ["service", "rm", "app_web\r"],
            ]
            for command in commands {
                let result = try await swarmctl.run(command, on: engine)
                #expect(result.status == (command[1] == "diff" ? 2 : 0), "\(command): \(result)")
            }
        }
    }
}
