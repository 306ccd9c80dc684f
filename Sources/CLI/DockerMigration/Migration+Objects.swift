import AsyncHTTPClient
import ByteStreams
import ClusterModel
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import NIOCore
import Operations
import StackClient
import SwarmClient

/// Copies the objects that services need. Docker's services keep running, and each step can be repeated.
extension Migration {
    func copy(_ plan: ObjectPlan, _ sides: SpecTranslation) async throws {
        // Networks with a subnet come first, so that the cluster does not give it to another one.
        for network in plan.networks where network.IPAM.Config != nil { try await copy(network) }
        for network in plan.networks where network.IPAM.Config == nil { try await copy(network) }
        for config in plan.configs {
            try await here.manager.send("POST", ["configs", "create"], [], config.Spec)
            Console.line("Copied config \(config.Spec.Name ?? "")")
        }
        for start in stride(from: 0, to: plan.secrets.count, by: MigrationLimits.secretsPerHelper) {
            try await copy(
                secrets: Array(plan.secrets[start...].prefix(MigrationLimits.secretsPerHelper)), sides.docker)
        }
        for (id, labels) in plan.labels.sorted(by: { $0.key < $1.key }) {
            let node = try await here.manager.get(["nodes", id], as: Docker.Node.self)
            var spec = node.Spec
            spec.Labels = (spec.Labels ?? [:]).merging(labels) { own, _ in own }
            try await here.manager.send(
                "POST", ["nodes", id, "update"], [("version", String(node.Version.Index))], spec)
            Console.line("Copied the labels of node \(sides.here.hostname(id))")
        }
        for image in plan.images {
            for node in image.targets {
                try await copy(image, to: try here.engine(node))
                Console.line(
                    "\(image.source == nil ? "Pulled" : "Copied") image \(image.name) to \(sides.here.hostname(node))")
            }
        }
    }

    private func copy(_ network: Docker.Network) async throws {
        var request = Docker.NetworkCreate(Name: network.Name)
        (request.Driver, request.Labels) = (network.Driver, network.Labels)
        (request.Internal, request.Attachable) = (network.Internal, network.Attachable)
        request.EnableIPv6 = network.EnableIPv6 ? true : nil
        request.Options = network.Options.filter { ["encrypted", NetworkSpec.mtuOption].contains($0.key) }
        // Programs may have the subnet in their settings, as pg_hba.conf does.
        request.IPAM = network.IPAM.Config.map { Docker.IPAM(Driver: "default", Config: $0) }
        do {
            try await here.manager.send("POST", ["networks", "create"], [], request)
        } catch let failure as CommandFailure where failure.httpStatus != nil {
            request.IPAM = nil
            try await here.manager.send("POST", ["networks", "create"], [], request)
            Console.error("NOTE: network \(network.Name) has another subnet than on Docker: \(failure.message)")
        }
        Console.line("Copied network \(network.Name)")
    }

    func copy(_ image: ObjectPlan.Image, to target: EngineClient) async throws {
        do {
            let progress: HTTPClientResponse.Body
            if let source = image.source {
                // Without a tag, Docker would save all tags of the repository.
                let query = image.id ?? EngineClient.pullQuery(of: image.name).map(\.1).joined(separator: ":")
                let archive = try await docker.engine(source).stream("GET", ["images", "get"], [("names", query)])
                progress = try await target.stream(
                    "POST", ["images", "load"], headers: [("Content-Type", "application/x-tar")],
                    body: .stream(archive, length: .unknown))
            } else {
                progress = try await target.stream(
                    "POST", ["images", "create"], EngineClient.pullQuery(of: image.name),
                    headers: try registry.headers(for: image.name))
            }
            try await ProgressLines.print(progress, isQuiet: true)
        } catch var failure as CommandFailure {
            failure.message = "image \(image.name): \(failure.message)"
            if image.source == nil { failure.message += "\nIf the registry needs an account, add --with-registry-auth" }
            throw failure
        }
    }

    /// Returns an image of Docker's node for helpers that run programs. Only images of services are tried, because the
    /// node already runs those.
    func shellImage(on node: String, _ cluster: MigrationCluster) async throws -> String? {
        let known = (cluster.machines[node]?.images ?? [:]).sorted { ($0.value.Size, $0.key) < ($1.value.Size, $1.key) }
        return try await MigrationHelpers(engine: try docker.engine(node))
            .shellImage(among: helperImage.map { [$0] } ?? known.map(\.key))
    }

    static func lacksShell(_ place: String) -> CommandFailure {
        CommandFailure(
            "Docker has no image with sh, cat, find, rm and sleep on \(place): pull one there, such as busybox, and name "
                + "it with --helper-image")
    }

    // MARK: Secrets

    /// Docker hands secrets only to tasks, so a service mounts them, and `cat` writes each to the answer of an exec.
    /// That output passes through no log, and stays in memory here.
    private func copy(secrets: [Docker.Payload], _ cluster: MigrationCluster) async throws {
        let (node, image) = try await secretReader(cluster)
        let created = try await docker.manager.post(
            ["services", "create"], [], Self.helper(for: secrets, on: node, image: image), as: Docker.Created.self)
        do {
            var container = ""
            try await wait.until("the helper that reads Docker's secrets has not started") {
                let filter = try EngineClient.filters([("service", created.ID)])
                let status = try await docker.manager.get(["tasks"], filter, as: [Docker.Task].self).first?.Status
                if let status, ["failed", "rejected"].contains(status.State) {
                    throw CommandFailure(
                        "the helper that reads Docker's secrets has failed: \(status.Err ?? status.State)")
                }
                container = status?.ContainerStatus?.ContainerID ?? ""
                return status?.State == "running" ? [] : [status?.Err ?? status?.State ?? "it has no task"]
            }
            for secret in secrets {
                var spec = secret.Spec
                spec.Data = DockerJSON.base64(try await read(secret, in: container, try docker.engine(node)))
                spec.Labels = (spec.Labels ?? [:]).merging([ObjectPlan.originLabel: secret.ID]) { $1 }
                try await here.manager.send("POST", ["secrets", "create"], [], spec)
                Console.line("Copied secret \(spec.Name ?? "")")
            }
        } catch {
            try? await docker.manager.removeIfPresent(["services", created.ID])
            throw error
        }
        try await docker.manager.removeIfPresent(["services", created.ID])
    }

    /// Prefers the manager, which has the secrets anyway.
    private func secretReader(_ cluster: MigrationCluster) async throws -> (node: String, image: String) {
        let active = cluster.nodes.filter { $0.Spec.Availability == "active" && cluster.machines[$0.ID] != nil }.map(
            \.ID)
        for node in active.filter({ $0 == cluster.manager }) + active.filter({ $0 != cluster.manager }) {
            if let image = try await shellImage(on: node, cluster) { return (node, image) }
        }
        throw Self.lacksShell("an active node that was reached, so its secrets cannot be read")
    }

    private static func helper(for secrets: [Docker.Payload], on node: String, image: String) -> Docker.ServiceSpec {
        var container = Docker.ContainerSpec(Image: image)
        (container.Command, container.User) = (["sleep", String(MigrationLimits.secretHelperSeconds)], "0:0")
        (container.Healthcheck, container.StopSignal) = (MigrationHelpers.noHealthCheck, "SIGKILL")
        container.Secrets = secrets.map {
            Docker.SecretReference(
                File: Docker.FileTarget(Name: $0.ID, UID: "0", GID: "0", Mode: 0o400), SecretID: $0.ID,
                SecretName: $0.Spec.Name)
        }
        var task = Docker.TaskSpec()
        (task.ContainerSpec, task.LogDriver) = (container, Docker.Driver(Name: "none"))
        (task.RestartPolicy, task.Placement) = (Docker.RestartPolicy(), Docker.Placement())
        task.RestartPolicy?.Condition = "none"
        task.Placement?.Constraints = ["node.id==\(node)"]
        var spec = Docker.ServiceSpec(Name: "swarm-migration-\(secrets[0].ID)")
        (spec.Labels, spec.TaskTemplate) = ([MigrationHelpers.label: "true"], task)
        return spec
    }

    private func read(_ secret: Docker.Payload, in container: String, _ engine: EngineClient) async throws -> [UInt8] {
        // A lost connection looks like the end of the output, so a random mark follows the content.
        let mark = UUID().uuidString
        var request = Docker.ExecCreate()
        request.Cmd = ["sh", "-c", "cat \"$1\" && echo \"$2\"", "sh", "/run/secrets/\(secret.ID)", mark]
        request.AttachStdout = true
        let exec = try await engine.post(
            ["containers", container, "exec"], [], request, as: Docker.ContainerCreated.self
        ).Id
        let output = try await engine.send(
            "POST", ["exec", exec, "start"], [], Docker.ExecStart(Detach: false, Tty: false))
        var frames = OutputFrames()
        let bytes = frames.add(ByteBuffer(bytes: output)).filter { $0.stream == 1 }.flatMap(\.bytes.readableBytesView)
        let end = Array((mark + "\n").utf8)
        guard bytes.suffix(end.count).elementsEqual(end) else {
            throw CommandFailure("cannot read Docker's secret \(secret.Spec.Name ?? ""): `cat` failed, or was cut off")
        }
        return bytes.dropLast(end.count)
    }
}
