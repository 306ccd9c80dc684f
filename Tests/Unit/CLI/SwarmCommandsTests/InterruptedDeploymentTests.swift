import ClusterModel
import ClusterState
import EngineFakes
import Foundation
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

@Suite struct InterruptedDeploymentTests {
    /// CI sends SIGTERM when a job is cancelled. Ctrl-C takes the same code path.
    @Test(.timeLimit(.minutes(5)))
    func `An interrupted deployment reports its progress and undoes nothing`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let text = "services: {db: {image: a}, web: {image: a}, worker: {image: a}}"
            try Data(text.utf8).write(to: URL(fileURLWithPath: folder.file))
            let pidFile = engine.socketPath + ".pid"
            let (answers, source) = AsyncStream.makeStream(of: Void.self)
            await engine.cluster.before(creating: "app_web") {
                let text = try String(contentsOfFile: pidFile, encoding: .utf8)
                kill(try #require(pid_t(text.trimmingCharacters(in: .whitespacesAndNewlines))), SIGTERM)
                // Withhold the response until swarmctl has exited.
                for await _ in answers {}
            }
            let shell = CommandLineTool(path: "/bin/sh")
            let command = [CommandLineTool.swarmctl.path, "stack", "deploy", "-c", folder.file]
            let output = try await shell.run(
                ["-c", #"echo $$ >"$0"; exec "$@""#, pidFile] + command + ["--on-failure", "rollback", "app"],
                on: engine)
            source.finish()
            #expect(output.status == 143)
            #expect(
                output.stderr == """
                    swarmctl: interrupted: stack app is only partly deployed
                      done: network app_default, service app_db
                      not done: service app_web, service app_worker
                    Nothing is undone automatically: deploy again to continue, or run `swarmctl stack rm app` to remove the stack

                    """, "\(output)")
            #expect(try await engine.cluster.tables().service(named: "app_db") != nil)
        }
    }

    @Test func `The interruption notice names the rollback command if there is a revision`() {
        let notes = DeploymentNotes(stack: "app", services: ["app_web"])
        #expect(notes.text == "interrupted: nothing was changed in stack app")
        notes.begin("service app_web")
        notes.remember(3)
        notes.finish("service app_web")
        #expect(notes.text.hasPrefix("interrupted: the cluster goes on with the deployment of stack app\n"))
        notes.show(complete: ["app_db"], open: ["app_web: 2 running, 1 of 2 updated"])
        #expect(
            notes.text.contains(
                "of stack app\n  done: app_db\n  not done: app_web: 2 running, 1 of 2 updated\n`swarmctl stack ps app` shows"
            ))
        #expect(notes.text.hasSuffix(", or run `swarmctl stack rollback --to 3 app` to restore the previous state"))
        notes.undo()
        #expect(
            notes.text.hasPrefix(
                "interrupted while stack app was being rolled back: run `swarmctl stack rollback --to 3"))
    }

    @Test(.timeLimit(.minutes(5))) func `An interrupted update reports that the cluster continues it`()
        async throws
    {
        try await FakeEngine.serve { engine in
            let swarmctl = CommandLineTool.swarmctl
            #expect(try await swarmctl("service", "create", "--name", "web", "web:1", on: engine).status == 0)
            await engine.cluster.failTasks(with: "no such image", of: "web:2")
            let script = """
                "$0" service update --image web:2 web >"$HOME/lines" &
                until grep -qs running "$HOME/lines"; do sleep 0.1; done
                kill -TERM $!; wait $!
                """
            let output = try await CommandLineTool(path: "/bin/sh")("-c", script, swarmctl.path, on: engine)
            #expect(output.status == 143)
            #expect(
                output.stderr == """
                    swarmctl: interrupted: the cluster goes on with the update of service web: 0/1 running
                    `swarmctl service ps web` shows how far it is. Nothing is undone automatically: `swarmctl service rollback web` goes back

                    """, "\(output)")
        }
    }
}
