import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EngineFakes
import EnginePorts
import Foundation
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// `swarmctl login`, `logout` and `registry ls`.
@Suite struct LoginTests {
    private let swarmctl = CommandLineTool.swarmctl

    @Test func loginStoresCredentialsInTheCluster() async throws {
        try await FakeEngine.serve { engine in
            let command = ["login", "registry:5000", "--username", "ann", "--password-stdin"]
            let wrong = try await swarmctl.run(command, on: engine, input: "wrong")
            #expect(wrong.status == 1 && wrong.stderr == "swarmctl: wrong password\n", "\(wrong)")
            let right = try await swarmctl.run(command, on: engine, input: "right\n")
            #expect(right.stdout == "Login Succeeded; all nodes pull from registry:5000 as ann\n", "\(right)")
            #expect(try await engine.cluster.tables().cluster?.logins.map(\.auth.password) == ["right"])
            let list = try await swarmctl("registry", "ls", on: engine)
            #expect(list.stdout.contains("registry:5000") && list.stdout.contains("ann"), "\(list)")
            #expect(!list.stdout.contains("right"))
            #expect(try await swarmctl("logout", "registry:5000", on: engine).status == 0)
            #expect(try await swarmctl("registry", "ls", "-q", on: engine).stdout.isEmpty)
            let silent = try await swarmctl("login", "--username", "ann", on: engine)
            #expect(silent.status == 1 && silent.stderr.contains("use --password-stdin"), "\(silent)")
        }
    }

    @Test func loginWithoutAClusterStoresCredentialsInDockersConfigFile() async throws {
        try await FakeEngine.serve(member: SwarmMembership(state: .inactive)) { engine in
            let folder = URL(fileURLWithPath: engine.socketPath).deletingLastPathComponent()
            let file = folder.appendingPathComponent(".docker/config.json")
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(#"{"psFormat": "table", "auths": {"old:1": {"auth": "eA=="}}}"#.utf8).write(to: file)
            let environment = ["SWARM_REGISTRY_PASSWORD": "right"]
            for registry in ["registry:5000", "docker.io"] {
                let login = try await swarmctl.run(
                    ["login", registry, "--username", "ann"], on: engine, environment: environment)
                #expect(login.stdout == "Login Succeeded; stored in \(file.path)\n", "\(login)")
            }
            let attributes = try FileManager.default.attributesOfItem(atPath: file.path)
            #expect(attributes[.posixPermissions] as? Int == 0o600)
            let text = try String(contentsOf: file, encoding: .utf8)
            #expect(text.contains("psFormat") && text.contains("old:1") && text.contains(DockerConfigFile.hubKey))
            for image in ["registry:5000/web", "web"] {
                let account = try RegistryAccount.find(
                    for: image, environment: ["DOCKER_CONFIG": file.deletingLastPathComponent().path])
                #expect(account == RegistryAccount(username: "ann", password: "right"))
            }
            #expect(try await swarmctl("logout", on: engine).status == 0)
            let again = try await swarmctl("logout", on: engine)
            #expect(again.status == 1 && again.stderr.contains("not logged in to docker.io"), "\(again)")
        }
    }

    @Test func loginIsRejectedOnAWorker() async throws {
        let worker = SwarmMembership(nodeID: NodeID(value: 77), address: "10.1.0.1", state: .active, isManager: false)
        try await FakeEngine.serve(member: worker) { engine in
            let output = try await swarmctl.run(
                ["login", "registry:5000", "-u", "ann", "--password-stdin"], on: engine, input: "right")
            #expect(output.status == 1 && output.stderr.contains("this node is a worker"), "\(output)")
        }
    }
}
