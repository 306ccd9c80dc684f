import ArgumentParser
import CommandSupport
import DockerSchema
import Operations
import StackClient
import SwarmClient

/// `swarmctl ca`: shows the root certificate, and replaces it.
struct AuthorityCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ca", abstract: "Show or replace the cluster's root CA certificate",
        discussion: """
            Rotating the root CA also gives every node a new certificate. Nodes that are down can still return: the old root is \
            trusted until every node has its new certificate or is removed with `swarmctl node rm`.

            EXAMPLES
              swarmctl ca > root.pem
              swarmctl ca --rotate
              swarmctl ca rotate --detach
              swarmctl ca rotate --ca-cert ca.pem --ca-key key.pem --cert-expiry 720h
            """,
        subcommands: [AuthorityShow.self, AuthorityRotate.self], defaultSubcommand: AuthorityShow.self)
}

/// The options of a root rotation.
struct RotationOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Use this root certificate instead of a new one (PEM)", valueName: "file")) var caCert:
        String?
    @Option(help: ArgumentHelp("Key of that certificate (PEM)", valueName: "file")) var caKey: String?
    @Option(help: "Validity of node certificates from now on, such as 720h") var certExpiry: String?
    @OptionGroup var wait: WaitOptions

    var isEmpty: Bool { caCert == nil && caKey == nil && certExpiry == nil && !wait.detach }
}

struct AuthorityShow: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "show", abstract: "Print the root certificate (PEM); the default of `swarmctl ca`",
        discussion: "EXAMPLE: swarmctl ca show > ca.pem")

    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Replace the root certificate, like `swarmctl ca rotate`") var rotate = false
    @OptionGroup var options: RotationOptions

    func validate() throws {
        guard rotate || options.isEmpty else {
            throw ValidationError("--ca-cert, --ca-key, --cert-expiry and --detach need --rotate")
        }
    }

    func run(_ engine: EngineClient) async throws {
        if rotate { return try await AuthorityRotation(engine: engine, options: options).run() }
        Console.line(
            try await engine.get(["swarm"], as: Docker.Swarm.self).TLSInfo.TrustRoot.withoutOuterNewlines)
    }
}

struct AuthorityRotate: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rotate", abstract: "Replace the root certificate and the certificates of all nodes",
        discussion: """
            Waits until every node has its new certificate, then prints the new root certificate. After --timeout the rotation \
            continues in the background.

            EXAMPLES
              swarmctl ca rotate
              swarmctl ca rotate --detach
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var options: RotationOptions

    func run(_ engine: EngineClient) async throws {
        try await AuthorityRotation(engine: engine, options: options).run()
    }
}

/// Requests a new root certificate and waits until all nodes use it.
struct AuthorityRotation {
    var engine: EngineClient
    var options: RotationOptions

    func run() async throws {
        let swarm = try await engine.get(["swarm"], as: Docker.Swarm.self)
        var spec = swarm.Spec
        var config = spec.CAConfig ?? Docker.CAConfig()
        config.ForceRotate = (config.ForceRotate ?? 0) + 1
        config.SigningCACert = try options.caCert.map(AuthorityRotation.read)
        config.SigningCAKey = try options.caKey.map(AuthorityRotation.read)
        if let expiry = options.certExpiry { config.NodeCertExpiry = try FlagValue.duration(expiry) }
        spec.CAConfig = config
        try await engine.send("POST", ["swarm", "update"], [("version", String(swarm.Version.Index))], spec)
        if options.wait.detach { return }
        try await wait()
    }

    private static func read(_ path: String) throws -> String {
        do {
            return String(decoding: try InputFile.bytes(path, limit: ClientLimits.keyFileBytes), as: UTF8.self)
        } catch { throw CommandFailure("cannot read \(path): \(error)") }
    }

    private func wait() async throws {
        let clock = ContinuousClock()
        let start = clock.now
        let limit = try options.wait.limit()
        var printer = ProgressPrinter(isQuiet: options.wait.quiet)
        while true {
            let swarm = try await engine.get(["swarm"], as: Docker.Swarm.self)
            let nodes = try await engine.get(["nodes"], as: [Docker.Node].self)
            let progress = RotationProgress(swarm, nodes)
            printer.show(progress.summary, problems: [])
            if progress.isDone {
                printer.end()
                if options.wait.quiet { return }
                Console.error("Make a new backup: workers cannot return to an older one.")
                return Console.line(swarm.TLSInfo.TrustRoot.withoutOuterNewlines)
            }
            if let limit, clock.now - start >= limit {
                printer.end()
                throw CommandFailure(
                    "\(progress.summary); the rotation continues in the background: start these nodes, or remove lost ones "
                        + "with `swarmctl node rm`", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}
