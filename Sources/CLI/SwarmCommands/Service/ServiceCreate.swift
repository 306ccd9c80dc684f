import ArgumentParser
import ClusterModel
import CommandSupport
import Compose
import DockerSchema
import FoundationEssentials
import Glibc
import Operations
import StackClient
import SwarmClient

struct ServiceCreate: ClusterCommand, WaitingCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Create a service",
        discussion: """
            EXAMPLES
              swarmctl service create --name web --replicas 2 --publish 8080:80 nginx
              swarmctl service create --name db --secret password \\
                --mount type=volume,source=data,target=/var/lib/db db:16
              swarmctl service create --name agent --mode global agent:1 -- --verbose
              swarmctl service create --name api --limit-cpu 0.5 \\
                --autoscale-max 10 --autoscale-cpu 70% api:1

            Jobs run until their tasks are complete; with a schedule, they run at these times:

              swarmctl service create --name convert --mode replicated-job \\
                --replicas 10 --max-concurrent 2 tools:1
              swarmctl service create --name backup --mode replicated-job \\
                --label 'swarm.job.schedule=0 3 * * *' tools:1
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @OptionGroup(title: "Service") var options: SpecOptions
    @OptionGroup(title: "Autoscaling") var autoscaling: AutoscaleOptions
    @OptionGroup(title: "Canary and sleep") var traffic: TrafficOptions
    @OptionGroup(title: "Lists (repeatable)") var lists: ListOptions
    @Option(help: "Name of the service (default: the image's name)") var name: String?
    @Option(
        help: "Service mode: replicated, global, replicated-job or global-job",
        completion: .list(["replicated", "global", "replicated-job", "global-job"]))
    var mode = "replicated"
    @Flag(help: "Do not ask the registry for the image's digest") var noResolveImage = false
    @Argument(help: "Image of the service") var image: String
    @Argument(parsing: .captureForPassthrough, help: "Command and arguments, instead of the image's") var command:
        [String] = []

    func run(_ engine: EngineClient) async throws {
        let query = noResolveImage ? [] : [("resolveImage", "true")]
        let spec = try spec(environment: ProcessInfo.processInfo.environment)
        let headers = try registry.headers(for: image)
        let routes = [ServiceSpec(routesOf: spec)]
        try await engine.announceRoutes(of: routes)
        let notice = noResolveImage ? nil : ImageLookup.notice(of: [image])
        let created = try await withNotice(notice, after: CommandLimits.imageSilenceSeconds) {
            try await engine.post(["services", "create"], query, spec, headers: headers, as: Docker.Created.self)
        }
        for warning in created.Warnings ?? [] { Console.error("WARNING: \(warning)") }
        Console.line(created.ID)
        guard !wait.detach else { return }
        let requested = RequestedSpec(spec, version: created.Version)
        let monitor = try options.update.updateMonitor.map { Duration.nanoseconds(try FlagValue.duration($0)) }
        try await ServiceWait(engine: engine, options: wait, requested: requested, monitor: monitor).run(created.ID)
        if routes[0].httpRoutes.isEmpty { return }
        // The daemon may have chosen the name.
        let stored = try await engine.get(["services", created.ID], as: Docker.Service.self)
        await engine.reportRoutes(of: [ServiceSpec(routesOf: stored.Spec)], isQuiet: wait.quiet)
    }

    func spec(environment: [String: String]) throws -> Docker.ServiceSpec {
        var spec = Docker.ServiceSpec(Name: name ?? ServiceCreate.name(from: image))
        switch mode {
        case "replicated":
            spec.Mode = Docker.ServiceMode(Replicated: Docker.ReplicatedService(Replicas: 1))
        case "global": spec.Mode = Docker.ServiceMode(Global: Docker.Empty())
        case "replicated-job": spec.Mode = Docker.ServiceMode(ReplicatedJob: Docker.JobMode(TotalCompletions: 1))
        case "global-job": spec.Mode = Docker.ServiceMode(GlobalJob: Docker.Empty())
        default: throw CommandFailure("--mode \"\(mode)\": use replicated, global, replicated-job or global-job")
        }
        // Stable names are the default, except for jobs, which rarely receive connections.
        spec.setEndpointMode(mode.hasSuffix("-job") ? "dnsrr" : StableNames.mode)
        try options.apply(to: &spec)
        if let job = spec.Mode?.ReplicatedJob, job.MaxConcurrent == nil {
            spec.Mode?.ReplicatedJob?.MaxConcurrent = job.TotalCompletions
        }
        try lists.apply(to: &spec, environment: environment)
        traffic.apply(to: &spec)
        autoscaling.apply(to: &spec)
        // Without a replica count, the managers start with the autoscaling minimum.
        if spec.isAutoscaled, options.replicas == nil { spec.Mode?.Replicated?.Replicas = nil }
        spec.TaskTemplate?.ContainerSpec?.Image = image
        let words = command.first == "--" ? Array(command.dropFirst()) : command
        spec.TaskTemplate?.ContainerSpec?.Args = words.isEmpty ? nil : words
        return spec
    }

    /// Derives a service name from the image: `web` from `registry:5000/team/web:1`.
    ///
    /// - Returns: nil if that is not a valid service name (`web.app`); the daemon then chooses one.
    static func name(from image: String) -> String? {
        let repository = image.split(separator: "@").first ?? ""
        let last = repository.split(separator: "/").last ?? ""
        let name = String(last.split(separator: ":").first ?? "")
        return name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-" || $0 == "_") } ? name : nil
    }
}

/// The options of `create` that may be repeated.
struct ListOptions: ParsableArguments {
    @Option(name: [.customShort("l"), .customLong("label")], help: "Label of the service: KEY=VALUE")
    var labels: [String] = []
    @Option(name: .customLong("container-label"), help: "Label of the containers: KEY=VALUE") var containerLabels:
        [String] = []
    @Option(name: .shortAndLong, help: "Environment variable: KEY=VALUE, or KEY for its current value here") var env:
        [String] = []
    @Option(help: "Read KEY=VALUE lines from this file") var envFile: [String] = []
    @Option(
        name: [.customShort("p"), .long],
        help: "Publish a port on every node: PUBLISHED:TARGET[/PROTOCOL], or target=PORT,published=PORT[,mode=host]")
    var publish: [String] = []
    @Option(help: "Mount: type=volume|bind|tmpfs|image,source=SOURCE,target=PATH[,readonly]") var mount: [String] = []
    @Option(help: "Attach to a network: NAME, or name=NAME,alias=NAME,ip=ADDRESS") var network: [String] = []
    @Option(help: "Give containers a secret as a file: NAME, or source=NAME,target=FILE[,uid=,gid=,mode=]") var secret:
        [String] = []
    @Option(help: "Give containers a config as a file: NAME, or source=NAME,target=PATH[,uid=,gid=,mode=]") var config:
        [String] = []
    @Option(help: "Run only on nodes that match, such as node.labels.zone==eu or 'node.labels.zone in (eu, us)'")
    var constraint: [String] = []
    @Option(help: "Spread tasks evenly over values of a node label: spread=node.labels.zone") var placementPref:
        [String] = []
    @Option(help: "Reserve other resources of the node for each task, such as gpu=1") var genericResource: [String] =
        []
    @Option(help: "Additional group of the user: NAME|GID") var group: [String] = []
    @Option(help: "Add a Linux capability, such as NET_ADMIN") var capAdd: [String] = []
    @Option(help: "Drop a Linux capability, or ALL") var capDrop: [String] = []
    @Option(help: "Kernel parameter: KEY=VALUE") var sysctl: [String] = []
    @Option(help: "Ulimit: NAME=SOFT[:HARD], such as nofile=1024") var ulimit: [String] = []
    @Option(help: "DNS server") var dns: [String] = []
    @Option(help: "DNS option, such as ndots:2") var dnsOption: [String] = []
    @Option(help: "DNS search domain") var dnsSearch: [String] = []
    @Option(
        name: .customLong("add-host"), help: "Add a line to /etc/hosts: NAME:ADDRESS, where host-gateway means the node"
    )
    var hosts: [String] = []
    @OptionGroup var devices: DeviceOptions

    func apply(to spec: inout Docker.ServiceSpec, environment: [String: String]) throws {
        spec.Labels = (spec.Labels ?? [:]).merging(try FlagValue.pairs(labels)) { $1 }
        var task = spec.TaskTemplate ?? Docker.TaskSpec()
        var container = task.ContainerSpec ?? Docker.ContainerSpec()
        try apply(to: &container, environment: environment)
        task.ContainerSpec = container
        if !constraint.isEmpty || !placementPref.isEmpty {
            var placement = task.Placement ?? Docker.Placement()
            placement.Constraints = constraint.nonEmptyList
            placement.Preferences = try placementPref.map(PlacementFlag.parse).nonEmptyList
            task.Placement = placement
        }
        if !genericResource.isEmpty {
            var resources = task.Resources ?? Docker.ResourceRequirements()
            var reservations = resources.Reservations ?? Docker.Resources()
            reservations.GenericResources = try genericResource.map(GenericResourceFlag.parse)
            resources.Reservations = reservations
            task.Resources = resources
        }
        task.Networks = try network.map(NetworkFlag.parse).nonEmptyList
        spec.TaskTemplate = task
        let ports = try publish.flatMap(PortFlag.parse)
        if !ports.isEmpty { spec.EndpointSpec = Docker.EndpointSpec(Mode: spec.EndpointSpec?.Mode, Ports: ports) }
    }

    private func apply(to container: inout Docker.ContainerSpec, environment: [String: String]) throws {
        let fromFiles = try envFile.flatMap(EnvironmentFile.read)
        container.Env = FlagValue.environment(fromFiles + env, own: environment).nonEmptyList
        container.Labels = containerLabels.isEmpty ? nil : try FlagValue.pairs(containerLabels)
        container.Mounts = try mount.map(MountFlag.parse).nonEmptyList
        container.Secrets = try secret.map(FileFlag.secret).nonEmptyList
        container.Configs = try config.map(FileFlag.config).nonEmptyList
        container.Groups = group.nonEmptyList
        container.CapabilityAdd = capAdd.nonEmptyList
        container.CapabilityDrop = capDrop.nonEmptyList
        container.Sysctls = sysctl.isEmpty ? nil : try FlagValue.pairs(sysctl)
        container.Ulimits = try ulimit.map(UlimitFlag.parse).nonEmptyList
        container.Hosts = try hosts.map(HostFlag.parse).nonEmptyList
        try devices.apply(to: &container)
        container.dns.Nameservers = dns.nonEmptyList
        container.dns.Options = dnsOption.nonEmptyList
        container.dns.Search = dnsSearch.nonEmptyList
    }
}
