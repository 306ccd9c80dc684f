import ArgumentParser
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Testing

@testable import Operations
@testable import SwarmClient
@testable import SwarmCommands

/// `stack restart`, and the other commands for a stack's upkeep.
@Suite struct RestartTests {
    private static let file: String = """
        services:
          app: {image: "web:1", depends_on: [db]}
          db: {image: "db:1"}
          once: {image: "web:1", deploy: {mode: replicated-job}}
        """

    private let swarmctl = CommandLineTool.swarmctl

    @Test func `Dependencies restart first, jobs stay, and the next deployment changes nothing`() async throws {
        try await FakeEngine.serve { engine in
            let folder: ComposeFolder = try ComposeFolder()
            #expect(try await folder.stack("deploy", Self.file, on: engine).status == 0)
            let result = try await swarmctl("stack", "restart", "--detach", "app", on: engine)
            #expect(result.stdout == "app_once is a job, and is not restarted\napp_db\napp_app\n", "\(result)")
            let before: [Service] = try await engine.cluster.tables().services(ofStack: "app")
            let forced: [String] = before.filter { $0.spec.task.forceUpdate == 1 }.map(\.spec.name).sorted()
            #expect(forced == ["app_app", "app_db"])
            #expect(try await folder.stack("deploy", Self.file, "--detach", on: engine).status == 0)
            let after: [Service] = try await engine.cluster.tables().services(ofStack: "app")
            #expect(after.map(\.taskVersion) == before.map(\.taskVersion))
        }
    }

    @Test func `A stopped stack is not restarted, and a misspelt one is named`() async throws {
        try await FakeEngine.serve { engine in
            _ = try await ComposeFolder().stack("deploy", "services: {web: {image: 'web:1'}}", on: engine)
            for verb in ["restart", "ps"] {
                let result = try await swarmctl("stack", verb, "apq", on: engine)
                #expect(result.stderr.contains("there is no stack apq: did you mean app?"), "\(result)")
            }
            #expect(try await swarmctl("logs", "app", on: engine).stderr.contains("`swarmctl stack logs app`"))
            #expect(try await swarmctl("stack", "stop", "--detach", "app", on: engine).status == 0)
            let refused = try await swarmctl("stack", "restart", "app", on: engine)
            #expect(refused.status == 1 && refused.stderr.contains("nothing was restarted"), "\(refused)")
        }
    }

    @Test(arguments: ["--yes", "--force"]) func `A restore takes either confirmation`(flag: String) throws {
        let command: StackRestoreCommand = try StackRestoreCommand.parse(["shop", flag])
        #expect(command.yes || command.force)
    }

    @Test func `Only a stack's own plain volumes are offered for deletion`() async throws {
        let file: String = """
            services:
              web:
                image: web:1
                volumes: ["own:/a", "shared:/b", "outer:/c", "named:/d", "bound:/e", "copied:/f"]
            volumes:
              own:
              shared:
              copied:
              outer: {external: true, name: app_outer}
              named: {name: media}
              bound: {driver_opts: {type: none, o: bind, device: /srv}}
            """
        try await FakeEngine.serve { engine in
            let deployed = try await ComposeFolder().stack("deploy", file, "--detach", "--new-volumes", on: engine)
            #expect(deployed.status == 0, "\(deployed)")
            let text: String = try await swarmctl("service", "inspect", "app_web", on: engine).stdout
            let services: [Docker.Service] = try DockerJSON.decode([Docker.Service].self, from: text.utf8)
            var list: Docker.ClusterVolumeList = Docker.ClusterVolumeList()
            for name in ["app_own", "app_shared", "app_outer", "media", "app_bound", "app_copied", "app_other"] {
                var volume: Docker.ClusterVolume = Docker.ClusterVolume(Name: name, NodeID: "2", Node: "n2")
                volume.Services = name == "app_shared" ? ["app_web", "blog_web"] : ["app_web"]
                volume.Users = name == "app_copied" ? ["backup"] : ["app_web.1.abc"]
                list.Volumes.append(volume)
            }
            #expect(list.own(ofStack: "app", with: services).map(\.reference) == ["n2/app_own"])
        }
    }
}
