import EngineFakes
import EnginePorts
import Testing

@testable import StackClient
@testable import SwarmClient

/// `swarmctl` on a terminal, started by a shell that uses the terminal again afterwards.
@Suite struct TerminalTests {
    private func session(_ command: String, on engine: FakeEngine) throws -> TerminalSession {
        let line = "stty rows 30 cols 100; \(CommandLineTool.swarmctl.path) \(command); echo code=$?; stty -a"
        return try TerminalSession(CommandLineTool(path: "/bin/sh"), ["-c", line], on: engine)
    }

    private func wait(for text: String, in session: TerminalSession) async throws {
        while !session.text.contains(text) { try await Task.sleep(for: .milliseconds(5)) }
    }

    @Test(.timeLimit(.minutes(5))) func runForwardsTheTerminalAndRestoresItsMode() async throws {
        try await FakeEngine.serve { engine in
            // Clients send the terminal size only after the program has started.
            let program = "'until stty size | grep 100; do sleep 0.1; done; read word; echo got $word; exit 5'"
            let session = try session("run --rm -it web:1 sh -c \(program)", on: engine)
            try await wait(for: "30 100", in: session)
            try session.type("abc\r")
            #expect(await session.end() == 0)
            try await wait(for: " icanon", in: session)
            #expect(session.text.contains("got abc\ncode=5\n") && session.text.contains(" echo "), "\(session.text)")
        }
    }

    @Test(.timeLimit(.minutes(5))) func theDetachKeysLeaveAProgramRunning() async throws {
        try await FakeEngine.serve { engine in
            let session = try session("run -it --name left web:1 sh -c 'echo here; exec sleep 25'", on: engine)
            try await wait(for: "here", in: session)
            try session.type("\u{10}\u{11}")
            #expect(await session.end() == 0)
            try await wait(for: " icanon", in: session)
            #expect(session.text.contains("code=0\n"), "\(session.text)")
            #expect(try await engine.containers.container("left").state.phase == .running)
            try await engine.containers.remove("left", force: true, withVolumes: false)
        }
    }

    @Test(.timeLimit(.minutes(5))) func topHandlesKeysAndRestoresTheTerminal() async throws {
        try await FakeEngine.serve { engine in
            let session = try session("top", on: engine)
            try await wait(for: "sort: c cpu", in: session)
            try session.type("s")
            try await wait(for: "SERVICE", in: session)
            try session.type("q")
            #expect(await session.end() == 0)
            try await wait(for: " icanon", in: session)
            #expect(session.text.contains("code=0\n") && session.text.contains(" echo "), "\(session.text)")
        }
    }
}
