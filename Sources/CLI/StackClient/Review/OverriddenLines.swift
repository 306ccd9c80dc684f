import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import SourceSchema
import SwarmClient

/// Finds the stored variables that replace a line of `.env` in a service without the user expecting it.
struct OverriddenLines {
    /// A variable whose new value in a service is not its line's.
    struct Line: Hashable {
        var service: String
        var variable: String
        var origin: DotEnvLines.Origin
        /// Whether the service runs with another value. False if it lacks the variable.
        var replacesValue: Bool
    }

    let stack: String
    /// Only those that change a service, sorted by service and variable.
    private(set) var lines: [Line] = []

    init(_ plan: StackPlan, running: [Docker.ServiceSpec]) {
        stack = plan.name
        let formers: [String?: Docker.ServiceSpec] = running.byName
        for service in plan.services {
            let name: String = service.spec.name
            let old: [String] = formers[name]?.TaskTemplate?.ContainerSpec?.Env ?? []
            for (variable, origin) in (plan.dotEnvLines[name]?.overridden ?? [:]).sorted(by: { $0.key < $1.key }) {
                let former: String? = old.first { $0.hasPrefix(variable + "=") }
                if let former, service.spec.task.container.environment.contains(former) { continue }
                lines.append(Line(service: name, variable: variable, origin: origin, replacesValue: former != nil))
            }
        }
    }

    /// The running values that change for the first time, although nobody has set their variables since the last
    /// deployment. Version 0.9.0 passed the lines on, so a stored value may have been without effect for months.
    func firstChanges(since procedures: [ServiceProcedure]) -> [DeploymentLoss] {
        let unexpected: [Line] = lines.filter { line in
            let known = ServiceVariables(text: procedures.first { $0.service == line.service }?.variableNames)
            return line.replacesValue && line.origin != .justSet && known.lines?.contains(line.variable) != true
                && !known.setSinceDeployment.contains(line.variable)
        }
        return Self.byVariable(unexpected).map { variable, services in
            DeploymentLoss(
                summary: "the stored variable \(variable) would replace the running value in \(services), because it "
                    + "overrides its line of .env in env_file too",
                remedy: "Store the value that all services should have with `swarmctl stack env set \(stack) "
                    + "\(variable)=VALUE`, or remove it with `swarmctl stack env rm \(stack) \(variable)`")
        }
    }

    /// A deployer's values in the services that only an administrator may deploy. The files have not named these
    /// variables for those services, and one such as `NODE_OPTIONS` would run the deployer's code there.
    func deployersValues(refused findings: [PolicyFinding]) -> [DeploymentLoss] {
        let privileged: [Line] = lines.filter { line in
            line.origin == .deployer && findings.contains { $0.Subject == "service \(line.service)" }
        }
        return Self.byVariable(privileged).map { variable, services in
            DeploymentLoss(
                summary: "a deployer has stored \(variable), which would replace its line of .env in \(services), "
                    + "where only an administrator may deploy",
                remedy: "Check the value with `swarmctl stack config --decrypt`, and store it yourself")
        }
    }

    private static func byVariable(_ lines: [Line]) -> [(variable: String, services: String)] {
        Dictionary(grouping: lines, by: \.variable).sorted { $0.key < $1.key }.map { variable, own in
            (variable, own.map(\.service).joined(separator: ", "))
        }
    }
}

extension OverriddenLines {
    /// Asks the managers only if a stored variable changes a service through `env_file`.
    static func losses(in survey: StackSurvey, _ engine: EngineClient) async throws -> [DeploymentLoss] {
        let found = OverriddenLines(survey.plan, running: survey.deployed.map(\.Spec))
        var losses: [DeploymentLoss] = []
        if found.lines.contains(where: \.replacesValue) {
            losses += found.firstChanges(since: try await engine.procedures(ofStack: found.stack))
        }
        if found.lines.contains(where: { $0.origin == .deployer }) {
            let verdict = try await PolicyVerdict(on: survey.plan, removing: [], ofAnyUser: true, engine)
            losses += found.deployersValues(refused: verdict?.findings ?? [])
        }
        return losses
    }
}
