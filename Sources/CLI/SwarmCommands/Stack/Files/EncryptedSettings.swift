import Access
import ClusterModel
import Compose
import DockerSchema

extension StackPlan {
    /// Names the settings with decrypted values in a label of their service. Later diffs and histories have no key,
    /// and know from it what to mask, as the daemon knows what to hide from viewers.
    ///
    /// - Parameters:
    ///   - values: all decrypted values, which are searched for in variables.
    ///   - secrets: those that are searched for in other settings too.
    mutating func labelEncryptedSettings(values: [String], secrets: [String]) {
        guard !values.isEmpty else { return }
        let words = secrets.flatMap(Self.words)
        for index in services.indices {
            let fields = SpecFields(Docker.ServiceSpec(services[index].spec)) { $0 }
            let names = fields.names { name, text in
                words.contains { text.contains($0) }
                    || (name.hasPrefix("environment.") && values.contains { text.contains($0) })
            }
            if !names.isEmpty { services[index].spec.labels[StackLabels.encrypted] = names.joined(separator: ",") }
            let own = names.filter(DecryptedSettings.isOfContainer).joined(separator: ",")
            if !own.isEmpty { services[index].spec.task.container.labels[StackLabels.encrypted] = own }
        }
    }

    /// A message for each decrypted variable that viewers can read all the same, such as an image's tag. It searches
    /// what the daemon would show them, so the settings must be labelled already.
    func exposures(of variables: [String: Set<String>]) -> [String] {
        guard !variables.isEmpty else { return [] }
        let outlines = services.map { ($0.key, SpecFields(Docker.ServiceSpec($0.spec.outline())) { $0 }) }
        let others = textsBesideSpecs
        return variables.sorted { $0.key < $1.key }.compactMap { name, values in
            let sought = values.map(Self.words).filter { !$0.isEmpty }
            func shows(_ text: String) -> Bool { sought.contains { $0.allSatisfy { text.contains($0) } } }
            var places = outlines.flatMap { key, fields in
                fields.names { !$0.hasSuffix(StackLabels.image) && (shows($0) || shows($1)) }.map {
                    "services.\(key).\($0)"
                }
            }
            places += others.filter { $0.texts.contains(where: shows) }.map(\.place)
            guard !places.isEmpty else { return nil }
            return "viewers can read \(name) of an encrypted file in \(places.joined(separator: ", ")): pass it under "
                + "environment or secrets, or name it \(name)_unencrypted if it is no secret"
        }
    }

    /// The names, labels and options that viewers see of networks, secrets and configs, and of their uses.
    private var textsBesideSpecs: [(place: String, texts: [String])] {
        func texts(_ pairs: [String: String]) -> [String] { Array(pairs.keys) + Array(pairs.values) }
        var found: [(place: String, texts: [String])] = []
        for service in services {
            found.append(("services.\(service.key).networks", service.networks.flatMap(\.aliases)))
            found.append(("services.\(service.key).secrets", service.secrets.map(\.target)))
            found.append(("services.\(service.key).configs", service.configs.map(\.target)))
        }
        for network in networks {
            var shown = [network.name]
            if case .created(let spec) = network { shown += texts(spec.labels.outline) + texts(spec.driverOptions) }
            found.append(("network \(network.name)", shown))
        }
        for (kind, payloads) in [("secret", secrets), ("config", configs)] {
            for payload in payloads {
                var shown = [payload.name]
                if case .created(let labels, _, _) = payload.source { shown += texts(labels.outline) }
                found.append(("\(kind) \(payload.name)", shown))
            }
        }
        return found
    }

    /// The parts of a value to search for: a command splits it into words, and JSON escapes some of its characters.
    private static func words(of value: String) -> [Substring] {
        value.split { $0.isWhitespace || "\"'\\".contains($0) }
            .filter { $0.utf8.count >= CommandLimits.encryptedWordBytes }
    }
}
