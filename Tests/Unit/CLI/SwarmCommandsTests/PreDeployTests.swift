import ClusterModel
import ClusterState
import Compose
import Deploying
import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import StackClient
@testable import SwarmClient

/// `x-pre-deploy`: jobs that run before services are created or updated.
@Suite struct PreDeployTests {
    private static let file = """
        services:
          web: {image: "web:1", x-pre-deploy: {command: ./migrate up, image: "migrate:1"}, environment: {A: 1}}
        """

    private func said(_ output: CommandLineTool.Output) -> [String] {
        output.stdout.split(separator: "\n").map(String.init).filter { $0.contains("service app_web") }
    }

    @Test func theJobRunsOnlyBeforeAServiceIsCreatedOrUpdated() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let running = "Running x-pre-deploy of service app_web: migrate:1 ./migrate up"
            let first = try await folder.stack("deploy", Self.file, on: engine)
            #expect(first.status == 0 && said(first) == [running, "Creating service app_web"], "\(first)")
            let again = try await folder.stack("deploy", Self.file, on: engine)
            #expect(said(again) == ["Unchanged service app_web"], "\(again)")
            let changed = Self.file.replacing("A: 1", with: "A: 2")
            let diff = try await folder.stack("diff", changed, on: engine)
            #expect(diff.stdout.contains("    x-pre-deploy runs first: migrate:1 ./migrate up\n"), "\(diff)")
            let second = try await folder.stack("deploy", changed, "--detach", on: engine)
            #expect(said(second) == [running, "Updating service app_web"], "\(second)")
            #expect(try await engine.cluster.tables().services.sorted.map(\.spec.name) == ["app_web"])
        }
    }

    @Test func aFailedJobLeavesTheServiceUnchanged() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", Self.file, on: engine)
            await engine.cluster.failTasks(with: "task: non-zero exit (1)", of: "migrate:1")
            let failed = try await folder.stack("deploy", Self.file.replacing("web:1", with: "web:2"), on: engine)
            #expect(failed.status == 2, "\(failed)")
            #expect(
                failed.stderr.hasPrefix(
                    "swarmctl: x-pre-deploy failed, so service app_web was not changed: app_web_pre-deploy: "
                ),
                "\(failed)")
            #expect(
                failed.stderr.contains("non-zero exit (1)")
                    && failed.stderr.contains("\nLast lines of its output:\n  hello"))
            let services = try await engine.cluster.tables().services.sorted
            #expect(services.map(\.spec.name) == ["app_web"])
            #expect(services.first?.spec.task.container.image.hasPrefix("web:1") == true)
        }
    }

    /// With two concurrent pipelines, a running migration must not be aborted.
    @Test func aSecondDeploymentWaitsForARunningJob() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            func job() async throws -> ServiceID? {
                try await engine.cluster.tables().services.sorted.first { $0.spec.name == "app_web_pre-deploy" }?.id
            }
            await engine.cluster.holdTasks(of: "migrate:1")
            async let first = folder.stack("deploy", Self.file, on: engine)
            var running: ServiceID?
            while running == nil {
                running = try await job()
                try await Task.sleep(for: .milliseconds(20))
            }
            let second = try await folder.stack("deploy", Self.file, "--prune", "--timeout", "300ms", on: engine)
            #expect(second.status == 3, "\(second)")
            #expect(
                second.stderr.hasPrefix(
                    "swarmctl: x-pre-deploy of service app_web, which another deployment of stack app began, is not done after "
                ),
                "\(second)")
            #expect(try await job() == running)
            async let third = folder.stack("deploy", Self.file, on: engine)
            try await engine.cluster.finishTasks(of: "migrate:1")
            let (made, same) = try await (first, third)
            #expect(made.status == 0 && same.status == 0, "\(made) \(same)")
            #expect(try await engine.cluster.tables().services.sorted.map(\.spec.name) == ["app_web"])
        }
    }

    @Test func aJobLeftByAKilledDeploymentIsRemoved() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let left = try await CommandLineTool.swarmctl(
                "service", "create", "--detach", "--mode", "replicated-job", "--name", "app_web_pre-deploy", "--label",
                "swarm.pre-deploy=app_web", "--label", "com.docker.stack.namespace=app", "migrate:1", on: engine)
            #expect(left.status == 0, "\(left)")
            let deployed = try await folder.stack("deploy", Self.file, on: engine)
            #expect(deployed.status == 0, "\(deployed)")
            #expect(try await engine.cluster.tables().services.sorted.map(\.spec.name) == ["app_web"])
        }
    }

    @Test func theJobInheritsTheNewSpecWithoutPortsAliasesOrReservations() throws {
        var container = ContainerSpec(image: "web:2")
        container.command = ["/entry"]
        container.arguments = ["serve"]
        container.environment = ["A=1", "B=2"]
        container.hostname = "web"
        container.user = "7"
        container.labels = [ClusterTask.stackLabel: "app"]
        container.readiness = Readiness(.tcp(80))
        var spec = ServiceSpec(name: "app_web", task: TaskSpec(container: container), mode: .replicated(3))
        spec.labels = [StackLabels.namespace: "app", SlotHomes.label: "true", "traefik.enable": "true"]
        spec.task.networks = [
            NetworkAttachmentSpec(network: NetworkID(value: 1), aliases: ["web"], address: IPv4Address(10, 0, 0, 9))
        ]
        spec.task.reservations.memoryBytes = 1 << 30
        spec.ports = [PortConfig(targetPort: 80, publishedPort: 80)]
        var hook = ServiceProcedure.Hook()
        hook.command = ["migrate"]
        hook.environment = ["B=3"]
        let job = hook.job(for: spec, hasTasks: true)
        #expect(job.name == "app_web_pre-deploy" && job.mode == .replicatedJob(completions: 1, concurrent: 1))
        #expect(job.ports.isEmpty && job.task.reservations == Resources() && job.task.restart.condition == .none)
        #expect(job.task.networks == [NetworkAttachmentSpec(network: NetworkID(value: 1))], "nobody finds it there")
        #expect(
            job.labels == [
                StackLabels.namespace: "app", "swarm.pre-deploy": "app_web", "swarm.affinity.with": "app_web",
            ])
        let made = job.task.container
        #expect(made.image == "web:2" && made.command == ["/entry"] && made.arguments == ["migrate"])
        #expect(made.environment == ["A=1", "B=3"] && made.hostname.isEmpty && made.user == "7")
        #expect(made.readiness == nil && made.healthcheck?.test == ["NONE"])
        hook.image = "migrate:1"
        let other = hook.job(for: spec, hasTasks: false)
        #expect(other.task.container.command.isEmpty && other.task.container.user.isEmpty)
        #expect(other.labels["swarm.affinity.with"] == nil)
        #expect(ServiceSpec.nameOfHook(for: String(repeating: "a", count: 63)).count == 63)
    }
}
