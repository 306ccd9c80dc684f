import Access
import ClusterModel
package import Compose
import DockerSchema
import SwarmClient

extension ServiceSpec {
    mutating func label(encrypted names: [String]) {
        if !names.isEmpty { labels[StackLabels.encrypted] = names.joined(separator: ",") }
        let own = names.filter(DecryptedSettings.isOfContainer).joined(separator: ",")
        if !own.isEmpty { task.container.labels[StackLabels.encrypted] = own }
    }
}

extension StackPlan {
    /// Names the settings with decrypted or stored values in a label of their service. Later diffs and histories
    /// know from it what to mask, as the daemon knows what to hide from viewers.
    ///
    /// - Parameters:
    ///   - values: all decrypted values, which are searched for in variables.
    ///   - secrets: those that are searched for in other settings too.
    package mutating func labelEncryptedSettings(values: [String] = [], secrets: [String] = []) {
        let (words, stack) = (secrets.flatMap(Self.words), self.name)
        for index in services.indices where !values.isEmpty || !services[index].storedValues.isEmpty {
            let stored = services[index].storedValues
            let hidden = stored.filter { storedSecrets.values.contains($0) }
            // The dashboard's text has the label of the running service, for the values that it keeps.
            let listed = DecryptedSettings(stored.isEmpty ? [:] : services[index].spec.labels)
            let fields = SpecFields(Docker.ServiceSpec(services[index].spec)) { $0 }
            let names = fields.names { name, text in
                let isVariable = name.hasPrefix("environment.")
                if listed.contains(name) || words.contains(where: { text.contains($0) }) { return true }
                if isVariable, values.contains(where: { text.contains($0) }) { return true }
                if text != stack, stored.contains(text), text.utf8.count >= CommandLimits.encryptedWordBytes {
                    return true
                }
                return (isVariable ? stored : hidden).contains { Self.holds(text, $0) }
            }
            services[index].spec.label(encrypted: names)
        }
    }

    /// A message for each hidden variable that viewers can read all the same, such as an image's tag. It searches
    /// what the daemon would show them, so the settings must be labelled already.
    ///
    /// - Throws: ``CommandFailure`` for a stored value that only labels would show. Unlike a name or an address, it may
    ///   be a secret.
    package func exposures(of decrypted: [String: Set<String>] = [:]) throws -> [String] {
        let stored = storedSecrets.filter { usedStoredVariables[$0.key] != nil }
        let variables = decrypted.merging(stored.mapValues { Set([$0]) }) { $1 }
        guard !variables.isEmpty else { return [] }
        let outlines = services.map { ($0.key, SpecFields(Docker.ServiceSpec($0.spec.outline())) { $0 }) }
        let others = textsBesideSpecs
        return try variables.sorted { $0.key < $1.key }.compactMap { name, values -> String? in
            let sought = values.map(Self.words).filter { !$0.isEmpty }
            func shows(_ text: String) -> Bool { sought.contains { $0.allSatisfy { text.contains($0) } } }
            var places = outlines.flatMap { key, fields in
                fields.names { !$0.hasSuffix(StackLabels.image) && (shows($0) || shows($1)) }.map {
                    "services.\(key).\($0)"
                }
            }
            places += others.filter { ($0.names + $0.labels).contains(where: shows) }.map(\.place)
            guard !places.isEmpty else { return nil }
            if stored[name] != nil {
                let labels = outlines.flatMap { $0.1.names { Self.isFreeLabel($0) && shows($1) } }
                if labels.count + others.count(where: { $0.labels.contains(where: shows) }) == places.count {
                    throw CommandFailure(
                        "viewers would read the stored variable \(name) in \(places.joined(separator: ", ")): pass it "
                            + "under environment or secrets. If it is no secret, write it into the compose file")
                }
                return "viewers can read the stored variable \(name) in \(places.joined(separator: ", ")): if it is "
                    + "a secret, pass it under environment or secrets"
            }
            return "viewers can read \(name) of an encrypted file in \(places.joined(separator: ", ")): pass it under "
                + "environment or secrets, or name it \(name)_unencrypted if it is no secret"
        }
    }

    /// Whether a setting is a label other than those that say where a service is reached.
    private static func isFreeLabel(_ setting: String) -> Bool {
        let parts = setting.lowercased().split(separator: ".").drop { $0 == "deploy" }.map { String($0) }
        guard parts.count > 2, parts[0] == "labels" else { return false }
        if parts[1] == "traefik" { return parts.count > 3 && parts[3] == "middlewares" }
        return parts[1].hasPrefix("caddy") && parts.last?.contains("reverse_proxy") == false
    }

    /// The names, labels and options that viewers see of networks, secrets and configs, and of their uses.
    private var textsBesideSpecs: [(place: String, names: [String], labels: [String])] {
        func texts(_ pairs: [String: String]) -> [String] { Array(pairs.keys) + Array(pairs.values) }
        func written(_ labels: [String: String]) -> [String] {
            texts(labels.outline.filter { !$0.key.hasPrefix("com.docker.") && !$0.key.hasPrefix(OwnLabel.prefix) })
        }
        var found: [(place: String, names: [String], labels: [String])] = []
        for service in services {
            found.append(("services.\(service.key).networks", service.networks.flatMap(\.aliases), []))
            found.append(("services.\(service.key).secrets", service.secrets.map(\.target), []))
            found.append(("services.\(service.key).configs", service.configs.map(\.target), []))
        }
        for network in networks {
            var (names, labels): ([String], [String]) = ([network.name], [])
            if case .created(let spec) = network {
                names += texts(spec.driverOptions)
                labels = written(spec.labels)
            }
            found.append(("network \(network.name)", names, labels))
        }
        for (kind, payloads) in [("secret", secrets), ("config", configs)] {
            for payload in payloads {
                var shown: [String] = []
                if case .created(let labels, _, _) = payload.source { shown = written(labels) }
                found.append(("\(kind) \(payload.name)", [payload.name], shown))
            }
        }
        return found
    }

    /// Whether a setting has a stored value. A short one, such as `1`, counts only as the whole setting.
    private static func holds(_ text: String, _ value: String) -> Bool {
        if value.utf8.count < CommandLimits.encryptedWordBytes { return text == value }
        let parts = words(of: value)
        return text.contains(value) || !parts.isEmpty && parts.allSatisfy { text.contains($0) }
    }

    /// The parts of a value to search for: a command splits it into words, and JSON escapes some of its characters.
    private static func words(of value: String) -> [Substring] {
        value.split { $0.isWhitespace || "\"'\\".contains($0) }
            .filter { $0.utf8.count >= CommandLimits.encryptedWordBytes }
    }
}
