import ArgumentParser
import CommandSupport
import Compose
import DockerSchema
import SwarmClient

/// The options for a container's program, user and environment.
struct ProgramOptions: ParsableArguments {
    @Flag(name: .shortAndLong, help: "Keep standard input open") var interactive = false
    @Flag(name: .shortAndLong, help: "Allocate a terminal") var tty = false
    @Option(
        name: .shortAndLong, help: "Attach only to stdin, stdout or stderr; repeatable",
        completion: .list(["stdin", "stdout", "stderr"])) var attach: [String] = []
    @Option(name: .shortAndLong, help: "Environment variable: KEY=VALUE, or KEY for its current value here; repeatable")
    var env: [String] = []
    @Option(help: "Read KEY=VALUE lines from this file; repeatable") var envFile: [String] = []
    @Option(help: "Replace the image's entrypoint") var entrypoint: String?
    @Option(name: .shortAndLong, help: "User to run as: NAME|UID[:GROUP|GID]") var user: String?
    @Option(help: "Additional group of the user: NAME|GID; repeatable") var groupAdd: [String] = []
    @Option(name: .shortAndLong, help: "Working directory in the container") var workdir: String?
    @Flag(
        name: .customLong("init"), inversion: .prefixedNo,
        help: "Run an init process that forwards signals and reaps processes")
    var initProcess: Bool?
    @Option(help: "Signal that stops the container (default: the image's, or SIGTERM)") var stopSignal: String?
    @Option(help: "Seconds to wait before killing the container on stop (default: 10)") var stopTimeout: Int?
    @Option(
        help: "Restart policy: no, always, unless-stopped or on-failure[:TIMES] (default: no)",
        completion: .list(["no", "always", "unless-stopped", "on-failure"])) var restart: String?
    @Flag(name: .customLong("rm"), help: "Remove the container and its anonymous volumes when it exits") var remove =
        false
    @Option(name: .shortAndLong, help: "Add a label: KEY=VALUE; repeatable") var label: [String] = []
    @Option(help: "Read KEY=VALUE lines from this file; repeatable") var labelFile: [String] = []
    @Option(help: "Add an annotation: KEY=VALUE; repeatable") var annotation: [String] = []

    func apply(to create: inout Docker.ContainerCreate, _ surroundings: Surroundings) throws {
        var config = create.config
        let streams = try Set(attach.map(ProgramOptions.stream))
        config.AttachStdin = interactive || streams.contains("stdin")
        config.AttachStdout = attach.isEmpty || streams.contains("stdout")
        config.AttachStderr = attach.isEmpty || streams.contains("stderr")
        config.Tty = tty
        config.OpenStdin = interactive
        // Standard input closes when the attached client disconnects.
        config.StdinOnce = interactive
        config.Env = try EnvironmentOption.values(env, files: envFile, surroundings).nonEmptyList
        // An empty entrypoint clears the image's.
        config.Entrypoint = entrypoint.map { Docker.Words([$0]) }
        config.User = user
        config.WorkingDir = workdir
        config.StopSignal = stopSignal
        config.StopTimeout = stopTimeout
        let labels = try labelFile.flatMap { try EnvironmentFile.lines(of: surroundings.contents($0), at: $0) } + label
        config.Labels = labels.isEmpty ? nil : try FlagValue.pairs(labels)
        create.config = config

        var host = create.HostConfig ?? Docker.HostConfig()
        host.GroupAdd = groupAdd.nonEmptyList
        host.Init = initProcess
        host.RestartPolicy = try restart.flatMap(RestartFlag.parse)
        host.AutoRemove = remove ? true : nil
        host.Annotations = annotation.isEmpty ? nil : try FlagValue.pairs(annotation)
        if remove, let policy = host.RestartPolicy?.Name, policy != "no" {
            throw CommandFailure("--restart and --rm cannot be used together: a removed container cannot restart")
        }
        create.HostConfig = host
    }

    private static func stream(_ text: String) throws -> String {
        let name = text.lowercased()
        guard ["stdin", "stdout", "stderr"].contains(name) else {
            throw CommandFailure("--attach \"\(text)\": use stdin, stdout or stderr")
        }
        return name
    }
}

/// `--restart no|always|unless-stopped|on-failure[:TIMES]`.
enum RestartFlag {
    /// - Returns: nil for an empty string.
    static func parse(_ text: String) throws -> Docker.ContainerRestartPolicy? {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard !text.isEmpty else { return nil }
        guard ["no", "always", "unless-stopped", "on-failure"].contains(parts[0]) else {
            throw CommandFailure("--restart \"\(text)\": use no, always, unless-stopped or on-failure[:TIMES]")
        }
        guard parts.count > 1 else { return Docker.ContainerRestartPolicy(Name: parts[0]) }
        guard parts[0] == "on-failure", let times = Int(parts[1]), times >= 0 else {
            throw CommandFailure("--restart \"\(text)\": only on-failure takes a number, such as on-failure:3")
        }
        return Docker.ContainerRestartPolicy(Name: parts[0], MaximumRetryCount: times)
    }
}
