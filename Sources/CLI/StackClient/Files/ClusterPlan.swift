import ClusterModel
package import Compose
import DockerSchema
import Primitives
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
        nonisolated(nonsending) func load(
            translatesGuards: Bool, addsRouteOptions: Bool = false, macvlans: Set<String> = []
        ) async throws -> (
            StackPlan, ClearText
        ) {
            try await read { loader in
                (loader.translatesGuards, loader.addsRouteOptions) = (translatesGuards, addsRouteOptions)
                loader.macvlanNetworks = macvlans
            }
        }
        var (plan, clearText) = try await load(translatesGuards: true, addsRouteOptions: true)
        let isContained = plan.services.map(\.spec.task.container).contains {
            $0.hasGuards || $0.userNamespace != .host
        }
        let external: [String] = plan.networks.compactMap { if case .external(let name, _) = $0 { name } else { nil } }
        if isContained, !external.isEmpty {
            let networks: [Docker.Network] = try await get(["networks"])
            let macvlans = Set(networks.filter { $0.Driver == "macvlan" }.map(\.Name)).intersection(external)
            if !macvlans.isEmpty {
                (plan, clearText) = try await load(translatesGuards: true, addsRouteOptions: true, macvlans: macvlans)
            }
        }
        if isContained
            || plan.services.contains(where: { $0.spec.labels.keys.contains(where: HTTPRoute.isOptionLabel) }),
            try await hasNode(before: StoredFeature.routeOption.since)
        {
            (plan, clearText) = try await load(translatesGuards: true)
        }
        // Older versions deployed such a stack without these routes. The managers would now refuse all of it.
        if plan.services.contains(where: { $0.spec.labels.keys.contains(where: HTTPRoute.isAccessLabel) }),
            try await hasNode(before: StoredFeature.access.since)
        {
            (plan, clearText) = try await load(translatesGuards: false)
        }
        try await plan.markOptionalEgress(self)
        // An older manager would store the label and ignore it.
        let mapped = plan.services.indices.filter { plan.services[$0].spec.task.container.userNamespace != .host }
        if !mapped.isEmpty, try await hasNode(before: StoredFeature.userNamespace.since) {
            let reason = "version \(StoredFeature.userNamespace.since) is not on every node (`swarmctl node ls`)"
            for index in mapped {
                let (key, mode) = (plan.services[index].key, plan.services[index].spec.task.container.userNamespace)
                if mode == .required {
                    throw CommandFailure(UserNamespace.refusal(of: "service \(key)", reason).message)
                }
                plan.services[index].spec.task.container.userNamespace = .host
                plan.warnings.append(
                    ComposeWarning(
                        "service \(key) runs without a user namespace: \(reason)",
                        at: Place(file: files.first?.name ?? ""),
                        cause: mode == .auto ? .setting : .hint))
            }
        }
        plan.warnings = plan.warnings.map { clearText.masked($0) }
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
    /// Lets the edition's `x-egress` step back on the nodes that cannot filter. Other clusters keep their specs.
    fileprivate mutating func markOptionalEgress(_ engine: EngineClient) async throws {
        guard services.contains(where: \.hasDefaultEgress) else { return }
        let lacking = try await engine.get(["nodes"], as: [Docker.Node].self).flatMap {
            $0.Description?.Shortfalls ?? []
        }
        guard lacking.contains(Shortfall.Kind.egressRules.name) else { return }
        for index in services.indices where services[index].hasDefaultEgress {
            services[index].spec.task.container.labels[EgressRule.optionalLabel] = "true"
        }
    }
}
