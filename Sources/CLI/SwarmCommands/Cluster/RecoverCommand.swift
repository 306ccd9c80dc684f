import ArgumentParser
import CommandSupport
import DockerSchema
import Glibc
import SwarmClient

struct RecoverCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover", abstract: "Continue with this manager only, after most managers are permanently lost",
        discussion: """
            This manager keeps the certificates, join tokens, services, networks, secrets, workers and running containers. The \
            command shows what it will do and asks for confirmation. If lost managers can still be started, start them instead: \
            otherwise changes that only they know are lost.

            EXAMPLES
              swarmctl recover --dry-run
              swarmctl recover
              swarmctl recover --yes --advertise-addr 192.0.2.20
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "New address at which other nodes reach this one: ADDRESS|INTERFACE[:PORT]")
    var advertiseAddr: String?
    @Option(help: "New address to listen on") var listenAddr: String?
    @Option(help: "New address for traffic between containers") var dataPathAddr: String?
    @Flag(help: "Only show what would be done") var dryRun = false
    @Flag(name: .shortAndLong, help: "Do not ask for confirmation") var yes = false

    func run(_ engine: EngineClient) async throws {
        var request = Docker.RecoveryRequest()
        request.AdvertiseAddr = advertiseAddr
        request.ListenAddr = listenAddr
        request.DataPathAddr = dataPathAddr
        let path = ["swarm", "recover"]
        let plan = try await engine.post(path, [("dryrun", "true")], request, as: Docker.RecoveryPlan.self)
        for line in RecoverCommand.lines(plan) { Console.line(line) }
        if dryRun { return }
        if !yes, try !Console.confirms("Continue? [y/N] ") { throw CommandFailure("canceled: nothing was changed") }
        let done = try await engine.post(path, [], request, as: Docker.RecoveryPlan.self)
        Console.line("This manager (\(done.NodeID)) continues alone. `swarmctl token manager` shows how to add others.")
        Console.line(RecoverCommand.strandedWorkers)
    }

    /// Explains how to reconnect workers that only know the addresses of lost managers.
    static let strandedWorkers =
        "Workers that do not know this manager's address keep their containers for an hour. Within that time, run `swarmctl join "
        + "--renew TOKEN` on each, with the token of `swarmctl token worker`. If one is lost for good, `swarmctl node rm` starts "
        + "its tasks elsewhere at once."

    static func name(of manager: Docker.LostManager) -> String {
        "\(manager.Hostname.isEmpty ? manager.ID : manager.Hostname) (\(manager.Addr))"
    }

    static func lines(_ plan: Docker.RecoveryPlan) -> [String] {
        func count(_ number: Int, _ noun: String) -> String { "\(number) \(noun)\(number == 1 ? "" : "s")" }
        let lost = plan.LostManagers.map { name(of: $0) }
        let kept = [
            count(plan.Services, "service"), count(plan.Tasks, "task"), count(plan.Networks, "network"),
            count(plan.Secrets, "secret"), count(plan.Configs, "config"), count(plan.Workers, "worker"),
        ]
        return [
            "This manager continues as the only one:",
            "  node              \(plan.NodeID) at \(plan.Addr)",
            "  kept              certificates and join tokens; " + kept.joined(separator: ", "),
            "  lost managers     " + (lost.isEmpty ? "-" : lost.joined(separator: ", ")),
            "  state             as of change \(plan.Index); changes that only the lost managers know are lost",
            "  lock              " + (plan.Locked ? "managers need their unlock key, as before" : "none"),
            "  workers           keep their containers; if this manager's address changes, for an hour until they join again",
            "If enough of the lost managers can still be started, start them instead. Managers that return later keep their",
            "old state until they leave (`swarmctl leave --force`) and join again. Do this with each one before you start the",
            "next: a majority of them would form a second cluster.",
        ]
    }
}
