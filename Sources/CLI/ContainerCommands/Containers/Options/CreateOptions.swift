import ArgumentParser
import CommandSupport
import DockerSchema
import SwarmClient

/// The options of `run` and `create`.
struct CreateOptions: ParsableArguments {
    @Option(help: "Name of the container (default: a random one)") var name: String?
    @Option(help: "When to pull the image") var pull = PullPolicy.missing
    @Option(help: "Platform of the image, such as linux/arm64 (default: this node's)") var platform: String?
    @Flag(name: .shortAndLong, help: "Suppress the output of the pull") var quiet = false
    @Option(help: "Write the container ID to this file") var cidfile: String?
    /// No effect: images are verified by digest, and there is no other check to disable.
    @Flag(help: .hidden) var disableContentTrust = false
    @OptionGroup var credentials: CredentialOptions
    @OptionGroup(title: "Program") var program: ProgramOptions
    @OptionGroup(title: "Network") var network: ContainerNetworkOptions
    @OptionGroup(title: "Files") var storage: StorageOptions
    @OptionGroup(title: "Limits") var resources: ResourceOptions
    @OptionGroup(title: "More limits") var limits: FixedLimitOptions
    @OptionGroup(title: "Isolation") var isolation: IsolationOptions
    @OptionGroup(title: "Health") var health: HealthOptions
    @Option(
        help: "Log driver: json-file, local, syslog, journald, gelf, fluentd or none (default: json-file)",
        completion: .list(["json-file", "local", "syslog", "journald", "gelf", "fluentd", "none"]))
    var logDriver: String?
    @Option(help: "Log driver option, such as max-size=10m; repeatable") var logOpt: [String] = []

    enum PullPolicy: String, ExpressibleByArgument, CaseIterable {
        case always, missing, never
    }

    /// Builds the body of the create request.
    func definition(image: String, arguments: [String], _ surroundings: Surroundings) throws -> Docker.ContainerCreate {
        var create = Docker.ContainerCreate(config: Docker.ContainerConfig())
        create.config.Image = image
        create.config.Cmd = arguments.nonEmptyList.map { Docker.Words($0) }
        create.config.Healthcheck = try health.applied(to: nil)
        try program.apply(to: &create, surroundings)
        try network.apply(to: &create)
        try storage.apply(to: &create, surroundings)
        var host = create.HostConfig ?? Docker.HostConfig()
        try resources.apply(to: &host)
        try limits.apply(to: &host)
        limits.settings.apply(to: &create.config, &host)
        try isolation.apply(to: &host, surroundings)
        host.ContainerIDFile = cidfile
        if logDriver != nil || !logOpt.isEmpty {
            if logDriver == "none", !logOpt.isEmpty {
                throw CommandFailure("--log-opt cannot be used with --log-driver none")
            }
            host.LogConfig = Docker.LogConfig(driver: logDriver, Config: try FlagValue.pairs(logOpt))
        }
        create.HostConfig = host
        return create
    }
}
