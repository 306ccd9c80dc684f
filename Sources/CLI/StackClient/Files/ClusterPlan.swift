import ClusterModel
package import Compose
import DockerSchema
import Primitives
import SettingParsers
package import SwarmClient

extension EngineClient {
    /// Loads a plan that this cluster can take, and labels its decrypted and stored values.
    ///
    /// - Parameter read: loads the files, with a loader that its argument has adapted.
    /// - Returns: also the texts that no message may show.
    package nonisolated(nonsending) func plan(
        of files: [ComposeFile],
        read: nonisolated(nonsending) ((inout ComposeLoader) -> Void) async throws -> (StackPlan, ClearText)
    ) async throws -> (plan: StackPlan, hidden: [String]) {
        var (plan, clearText) = try await read { _ in }
        let isContained = plan.services.map(\.spec.task.container).contains {
            $0.hasGuards || $0.userNamespace != .host
        }
        let external: [String] = plan.networks.compactMap { if case .external(let name, _) = $0 { name } else { nil } }
        if isContained, !external.isEmpty {
            let networks: [Docker.Network] = try await get(["networks"])
            let macvlans = Set(networks.filter { $0.Driver == "macvlan" }.map(\.Name)).intersection(external)
            if !macvlans.isEmpty {
                (plan, clearText) = try await read { $0.macvlanNetworks = macvlans }
            }
        }
        try await plan.markOptionalEgress(self)
        try await plan.reserveDeclaredGPUs(self)
        plan.warnings = plan.warnings.map { clearText.masked($0) }
        for (index, key) in plan.refusedKeys.enumerated() {
            plan.refusedKeys[index].error = clearText.masked(key.error)
        }
        // A value that the compose files spell out, such as a service's name, is no secret.
        let texts = files.map { String(decoding: $0.bytes, as: UTF8.self) } + [plan.name]
        let values = clearText.values
        let secrets = values.filter { value in !texts.contains { $0.contains(value) } }
        plan.labelEncryptedSettings(values: values, secrets: secrets)
        let variables = clearText.variables.mapValues { $0.intersection(secrets) }
        plan.warnings += try plan.exposures(of: variables).map {
            clearText.masked(ComposeWarning($0, at: Place(file: files.first?.name ?? ""), cause: .hint))
        }
        let hosts: [String] = plan.services.flatMap(\.spec.httpRoutes).flatMap(\.hosts).map(\.description)
        let hidden = plan.storedSecrets.values.filter { value in !hosts.contains { $0.contains(value) } }
        // The daemon's refusals may quote a value with escapes.
        let quoted = hidden.filter { $0 != plan.name }.flatMap {
            [$0, String($0.debugDescription.dropFirst().dropLast())]
        }
        return (plan, HiddenValues.texts(of: secrets + quoted, spelledOutIn: texts))
    }
}

extension HiddenValues {
    /// The values and each of their lines, because a failed task's last lines show a private key indented, or in part.
    package static func texts(of secrets: [String], spelledOutIn texts: [String]) -> [String] {
        let lines = secrets.filter { $0.contains(where: \.isNewline) }.flatMap { $0.split(whereSeparator: \.isNewline) }
            .map { String($0.drop(while: \.isWhitespace)) }.filter { line in !texts.contains { $0.contains(line) } }
        return (secrets + lines).filter { $0.utf8.count >= CommandLimits.hiddenValueBytes }
    }
}

extension StackPlan {
    /// Lets the tasks reserve their GPUs if a node declares some as generic resources.
    fileprivate mutating func reserveDeclaredGPUs(_ engine: EngineClient) async throws {
        guard mayReserveGPUs else { return }
        let nodes: [Docker.NodeDescription] = try await engine.get(["nodes"], as: [Docker.Node].self)
            .compactMap(\.Description)
        func units(of node: Docker.NodeDescription) -> [Docker.GenericResource] {
            (node.Resources.GenericResources ?? []).filter {
                ($0.DiscreteResourceSpec?.Kind ?? $0.NamedResourceSpec?.Kind) == Self.gpuResource
            }
        }
        guard let declaring = nodes.first(where: { !units(of: $0).isEmpty }) else { return }
        reserveGPUs()
        let cards: [String] = nodes.flatMap { $0.Devices ?? [] }.filter { $0.hasPrefix(DeviceRequest.nvidiaKind) }
        let named: [String] = nodes.flatMap(units).compactMap(\.NamedResourceSpec?.Value)
        guard let card = cards.first, !named.contains(where: cards.contains) else { return }
        let text: String =
            "node \(declaring.Hostname) declares the generic resource gpu, so tasks reserve that, and do not get "
            + "\(card): remove that option of its swarmd to share the cards"
        engine.output.warning(text)
    }

    /// Lets the edition's `x-egress` step back on the nodes that cannot filter, and drops the rule of internal networks
    /// where it closes nothing. Other clusters keep their specs.
    fileprivate mutating func markOptionalEgress(_ engine: EngineClient) async throws {
        guard services.contains(where: { $0.hasDefaultEgress || $0.defaults?.closesNetworks == true }) else { return }
        let lacking = try await engine.get(["nodes"], as: [Docker.Node].self).flatMap {
            $0.Description?.Shortfalls ?? []
        }
        guard lacking.contains(Shortfall.Kind.egressRules.name) else { return }
        for (index, service) in services.enumerated() {
            if let defaults = service.defaults, defaults.closesNetworks {
                if service.spec.joinsIngress { continue }
                let stated: String? = defaults.stated.task.container.labels[EgressRule.label]
                services[index].spec.task.container.labels[EgressRule.label] = stated
            }
            if service.hasDefaultEgress {
                services[index].spec.task.container.labels[EgressRule.optionalLabel] = "true"
            }
        }
    }
}
