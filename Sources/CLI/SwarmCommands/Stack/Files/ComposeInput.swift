import ClusterModel
import Compose
import DockerSchema
import Primitives
import StackClient
import SwarmClient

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

/// Compose files that have been read, and all that a loader needs for them.
struct ComposeInput {
    var files: [ComposeFile]
    /// If empty, the `.env` next to the first file applies.
    var envFiles: [ComposeFile]
    /// Whether the user has named the env files, so that they override the stored variables.
    var namesEnvFiles = false
    var stored = StoredVariables()
    /// Returns a new loader for each attempt.
    var loader: () -> ComposeLoader
    /// Appended to the error for a required variable that is not set.
    var variableAdvice = ""

    /// Runs `body` without asking the managers for keys.
    ///
    /// - Throws: ``CommandFailure`` with file, line and column.
    func read<Value>(
        _ keyring: Keyring, _ body: (ComposeLoader, [ComposeFile]) throws(ComposeError) -> Value
    ) throws -> Value {
        try attempt(keyring, body).result.get()
    }

    /// Runs `body` until the managers have been asked for the key of each encrypted file that it meets.
    ///
    /// - Parameter stack: whose key applies; nil for the stack that the files name.
    func read<Value>(
        _ keyring: Keyring, _ engine: EngineClient, stack: String?,
        _ body: (ComposeLoader, [ComposeFile]) throws(ComposeError) -> Value
    ) async throws -> (value: Value, clearText: ClearText) {
        while true {
            let (result, loader) = attempt(keyring, body)
            guard keyring.hasQuestions else { return (try result.get(), loader.clearText) }
            try await keyring.ask(engine, stack: stack ?? (try? loader.defaultName(for: files))?.name)
        }
    }

    /// The stack's name; nil if the files give no valid one, which loading them reports.
    func name(given: String?, _ keyring: Keyring, _ engine: EngineClient) async throws -> String? {
        if let given { return given }
        return try await read(keyring, engine, stack: nil) { loader, files throws(ComposeError) -> String? in
            (try? loader.defaultName(for: files))?.name
        }.value
    }

    /// - Returns: the reason why the stored variables could not be read.
    mutating func addVariables(ofStack name: String?, _ engine: EngineClient) async throws -> CommandFailure? {
        guard let name else { return nil }
        do { stored = try await engine.variables(ofStack: name) } catch let failure as CommandFailure {
            // The loader is about to blame variables that are not set.
            if files.contains(where: { $0.bytes.contains(UInt8(ascii: "$")) }) {
                Console.warning("the stored variables of stack \(name) cannot be read: \(failure.message)")
            }
            return failure
        }
        return nil
    }

    /// Loads the plan, and from then on keeps its decrypted values out of all messages and diffs.
    func plan(stack: String?, _ keyring: Keyring, _ engine: EngineClient) async throws -> StackPlan {
        nonisolated(nonsending) func load(
            translatesGuards: Bool, addsRouteOptions: Bool = false, macvlans: Set<String> = []
        ) async throws -> (
            StackPlan, ClearText
        ) {
            try await read(keyring, engine, stack: stack) { loader, files throws(ComposeError) in
                var loader = loader
                (loader.stack, loader.translatesGuards) = (stack, translatesGuards)
                (loader.addsRouteOptions, loader.macvlanNetworks) = (addsRouteOptions, macvlans)
                return try loader.load(files)
            }
        }
        var (plan, clearText) = try await load(translatesGuards: true, addsRouteOptions: true)
        let isContained = plan.services.map(\.spec.task.container).contains {
            $0.hasGuards || $0.userNamespace != .host
        }
        let external: [String] = plan.networks.compactMap { if case .external(let name, _) = $0 { name } else { nil } }
        if isContained, !external.isEmpty {
            let networks: [Docker.Network] = try await engine.get(["networks"])
            let macvlans = Set(networks.filter { $0.Driver == "macvlan" }.map(\.Name)).intersection(external)
            if !macvlans.isEmpty {
                (plan, clearText) = try await load(translatesGuards: true, addsRouteOptions: true, macvlans: macvlans)
            }
        }
        if isContained
            || plan.services.contains(where: { $0.spec.labels.keys.contains(where: HTTPRoute.isOptionLabel) }),
            try await engine.hasNode(before: StoredFeature.routeOption.since)
        {
            (plan, clearText) = try await load(translatesGuards: true)
        }
        // Older versions deployed such a stack without these routes. The managers would now refuse all of it.
        if plan.services.contains(where: { $0.spec.labels.keys.contains(where: HTTPRoute.isAccessLabel) }),
            try await engine.hasNode(before: StoredFeature.access.since)
        {
            (plan, clearText) = try await load(translatesGuards: false)
        }
        try await plan.markOptionalEgress(engine)
        // An older manager would store the label and ignore it.
        let mapped = plan.services.indices.filter { plan.services[$0].spec.task.container.userNamespace != .host }
        if !mapped.isEmpty, try await engine.hasNode(before: StoredFeature.userNamespace.since) {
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
        HiddenValues.hide(Self.hiddenTexts(of: secrets + quoted, spelledOutIn: texts))
        return plan
    }

    /// The values and each of their lines, because a failed task's last lines show a private key indented, or in part.
    static func hiddenTexts(of secrets: [String], spelledOutIn texts: [String]) -> [String] {
        let lines = secrets.filter { $0.contains(where: \.isNewline) }.flatMap { $0.split(whereSeparator: \.isNewline) }
            .map { String($0.drop(while: \.isWhitespace)) }.filter { line in !texts.contains { $0.contains(line) } }
        return (secrets + lines).filter { $0.utf8.count >= CommandLimits.hiddenValueBytes }
    }

    private func attempt<Value>(
        _ keyring: Keyring, _ body: (ComposeLoader, [ComposeFile]) throws(ComposeError) -> Value
    ) -> (result: Result<Value, CommandFailure>, loader: ComposeLoader) {
        var loader = self.loader()
        loader.decrypt = { try keyring.decrypt($0) }
        do throws(ComposeError) {
            try loader.addEnvironment(stored: stored, for: files, overriddenBy: namesEnvFiles ? envFiles : [])
            if envFiles.isEmpty {
                try loader.addEnvironment(beside: files.first?.name ?? "")
            } else {
                try loader.addEnvironment(dotEnv: envFiles)
            }
            return (.success(try body(loader, files)), loader)
        } catch {
            let text = loader.clearText.masked(error).description
            let shown = loader.checkout.map { text.replacing($0 + "/", with: "") } ?? text
            return (.failure(CommandFailure(shown + (error.lacksVariable ? variableAdvice : ""))), loader)
        }
    }
}
