import ArgumentParser
import CommandSupport
import DockerSchema
import MachineSetup
import Operations
import SwarmClient

struct TokenCommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "token", abstract: "Print the command that adds a node to the cluster",
        discussion: """
            EXAMPLES
              swarmctl token worker
              swarmctl token manager -q
              swarmctl token worker --expires 1h
              swarmctl token worker --rotate         # invalidate the old tokens
              swarmctl token worker --format cloud-init --package URL --sha256 SUM

            --format prints user data for a machine that installs swarmd and joins at its first boot: cloud-init for \
            most cloud images, ignition for Fedora CoreOS and Flatcar.
            """)

    /// The default for user data, which stays readable at the provider and on the machine.
    private static let firstBootValidity = "24h"

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Role of the new node") var role: JoinRole
    @Flag(help: "Create a new token and invalidate the old ones") var rotate = false
    @Flag(name: .shortAndLong, help: "Print only the token") var quiet = false
    @Option(
        help: ArgumentHelp(
            "Time until the token expires, or never (default: never; 24h with --format)", valueName: "duration"))
    var expires: String?
    @Option(help: "Print user data for a machine's first boot") var format: FirstBoot.Format?
    @Option(help: ArgumentHelp("With --format: address of the .deb or .tar.gz to install", valueName: "url"))
    var package: String?
    @Option(name: .customLong("sha256"), help: ArgumentHelp("With --format: checksum of that file", valueName: "sum"))
    var checksum: String?
    @Option(help: "With --format: interface at which other nodes reach the machine: INTERFACE[:PORT]")
    var advertiseAddr: String?
    @Option(name: .customLong("label"), help: "With --format: add a label to the node: KEY=VALUE; repeatable")
    var labels: [String] = []

    /// The token's validity in Go's notation; nil if it does not expire.
    private var validity: String? {
        let text = expires ?? (format == nil ? nil : TokenCommand.firstBootValidity)
        return text == "never" ? nil : text
    }

    func validate() throws {
        if let validity, try FlagValue.duration(validity) < 1_000_000_000 {
            throw ValidationError("--expires \(validity): must be 1s or more, or never")
        }
        _ = try firstBoot()
    }

    private func firstBoot() throws -> FirstBoot? {
        guard let format else {
            if package == nil, checksum == nil, advertiseAddr == nil, labels.isEmpty { return nil }
            throw ValidationError(
                "--package, --sha256, --advertise-addr and --label need --format cloud-init or --format ignition")
        }
        if quiet { throw ValidationError("--quiet prints only the token, and --format user data: give one of them") }
        guard let package, let checksum else {
            throw ValidationError(
                "--format needs --package, the address from which the machine downloads swarmd, and --sha256, that "
                    + "file's line in SHA256SUMS")
        }
        _ = try FlagValue.pairs(labels)
        let options = labels.map { "--label=\($0)" } + (advertiseAddr.map { ["--advertise-addr=\($0)"] } ?? [])
        return try FirstBoot(format, package: package, checksum: checksum, joinOptions: options)
    }

    func run(_ engine: EngineClient) async throws {
        if rotate {
            // A refusal of the expiry must come before the old tokens are lost.
            if validity != nil { _ = try await engine.joinToken(role, validity: validity) }
            let swarm = try await engine.get(["swarm"], as: Docker.Swarm.self)
            let flag = role == .worker ? "rotateWorkerToken" : "rotateManagerToken"
            try await engine.send(
                "POST", ["swarm", "update"], [("version", String(swarm.Version.Index)), (flag, "true")], swarm.Spec)
            if !quiet, format == nil { Console.line("Successfully rotated the \(role.rawValue) token.\n") }
        }
        if let firstBoot = try firstBoot() {
            Console.data(try firstBoot.userData(token: await engine.joinToken(role, validity: validity)))
        } else if quiet {
            Console.line(try await engine.joinToken(role, validity: validity))
        } else {
            try await TokenCommand.printJoinLine(engine, role: role, validity: validity)
        }
        if let validity, !quiet { Console.error("The token expires in \(validity).") }
    }

    static func printJoinLine(_ engine: EngineClient, role: JoinRole, validity: String? = nil) async throws {
        let line = try await engine.joinLine(role, validity: validity)
        Console.line("To add a \(role.rawValue) to this swarm, run the following command:\n")
        Console.line("    \(line)\n")
    }
}
