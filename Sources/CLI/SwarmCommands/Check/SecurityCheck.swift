import Access
import AccessSchema
import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import HostCheck
import Operations
import StackClient
import SwarmClient

/// `check --security`. It is a type of its own because plain `check` connects to no daemon.
struct SecurityCheck: ClusterCommand {
    @OptionGroup var connection: ConnectionOptions
    var format: String?
    var isStrict = false

    func run(_ engine: EngineClient) async throws {
        // Only administrators may list users. Other callers would get an incomplete report.
        let users: [AccessJSON.User] = try await engine.get(["users"])
        let cluster: Docker.Swarm = try await engine.get(["swarm"])
        let services: [Docker.Service] = try await engine.get(["services"])
        guard let advice = try await engine.problems().Advice else {
            throw CommandFailure("the manager cannot read the state of the cluster: see `swarmctl status`")
        }
        var facts = SecurityFacts(cluster: cluster.Spec, services: services, users: users, advice: advice)
        facts.networks = try await engine.get(["networks"])
        let deployers = Rights.limited(deploy: users.flatMap(\.Deploy), view: [])
        let stacks = Set(services.compactMap { $0.Spec.Labels?[ClusterTask.stackLabel] })
        for stack in stacks.sorted() where deployers.mayDeploy(stack) {
            facts.policies.append(try await engine.get(["stacks", stack, "policy"], as: PolicyView.self))
        }
        let findings = try facts.findings()
        if let format {
            try CheckCommand.listing(findings).print(try OutputOptions.with(format: format))
        } else {
            for line in CheckCommand.lines(findings) { Console.row(line) }
        }
        if isStrict, findings.contains(where: { $0.severity == .warning }) {
            throw ExitCode(CommandFailure.Status.refused.rawValue)
        }
    }
}
