public import ClusterModel
import SettingParsers

/// How much of an object a caller sees.
public enum Sight: Hashable, Sendable {
    case nothing
    /// All except for the places where people put secrets.
    case outline
    case whole
}

extension Rights {
    /// - Parameter stack: nil for an object outside of stacks.
    public func sight(of stack: String?) -> Sight {
        mayDeploy(stack) ? .whole : mayView(stack) ? .outline : .nothing
    }

    /// Whether every stack may be viewed, and what is outside of stacks.
    public var viewsAll: Bool { mayView(nil) }

    public var deploysAny: Bool { if case .limited(let deploy, _) = self { !deploy.isEmpty } else { true } }
}

extension ServiceSpec {
    /// The spec as a viewer sees it.
    public func outline(naming: VersionedName.Naming = { name, _ in VersionedName.outline(of: name) }) -> ServiceSpec {
        var spec = self
        spec.labels = labels.outline(DecryptedSettings(labels), naming: naming)
        spec.task = task.outline(DecryptedSettings(labels, task.container.labels), naming: naming)
        return spec
    }
}

extension FileReference {
    fileprivate func renamed(_ shown: String) -> Self {
        var file = self
        file.name = shown
        // Without a target, the file has the object's name.
        if target.hasSuffix(name) { file.target = String(target.dropLast(name.count)) + file.name }
        return file
    }
}

extension TaskSpec {
    /// The spec as a viewer sees it. Commands go too, because compose files put variables into them.
    public func outline(
        _ decrypted: DecryptedSettings, naming: VersionedName.Naming = { name, _ in VersionedName.outline(of: name) }
    ) -> TaskSpec {
        var spec = self
        decrypted.hide(in: &spec.container)
        spec.logDriver?.options = [:]
        spec.container.labels = container.labels.outline(decrypted)
        spec.container.secrets = container.secrets.map { $0.renamed(naming($0.name, .secret)) }
        spec.container.configs = container.configs.map { $0.renamed(naming($0.name, .config)) }
        (spec.container.environment, spec.container.command, spec.container.arguments) = ([], [], [])
        (spec.container.startSteps, spec.container.startHooks, spec.container.stopHooks) = ([], [], [])
        if spec.container.healthcheck?.test != ["NONE"] { spec.container.healthcheck?.test = [] }
        spec.container.registryAuth = nil
        switch container.readiness?.probe {
        case .command?: spec.container.readiness?.probe = .command(["CMD", HiddenLabels.value])
        case .http(var request)?:
            (request.path, request.headers) = (String(request.path.prefix { $0 != "?" }), [:])
            spec.container.readiness?.probe = .http(request)
        case .tcp?, nil: break
        }
        for (index, mount) in container.mounts.enumerated() {
            guard case .volume(let name, let copies, var definition) = mount.source else { continue }
            (definition.options, definition.labels) = ([:], definition.labels.outline)
            spec.container.mounts[index].source = .volume(
                name: name, copiesImageContent: copies, definition: definition)
        }
        return spec
    }
}

extension String {
    /// An error or a status message as a viewer sees it.
    public var outline: String { withoutCommands.withoutVersions }

    /// For a text that does not state the length of its quote.
    public var withoutCommands: String { hiding(lastBytes: LegacyText.quotedBytes(of: self)) }

    func hiding(lastBytes count: Int) -> String {
        count == 0 ? self : "\(dropping(lastBytes: count)): \(HiddenLabels.value)"
    }
}

extension QuotingText {
    /// The text as a viewer sees it, except for the versions of secrets.
    public var withoutCommands: String {
        quotedBytes == 0 ? description.withoutCommands : description.hiding(lastBytes: Int(quotedBytes))
    }
}

extension [String: String] {
    /// The labels as a viewer sees them. A hidden label keeps its name, so that a proxy which reads it refuses the route
    /// instead of serving it without a login.
    public var outline: [String: String] { outline(DecryptedSettings(self)) }

    public func outline(
        _ decrypted: DecryptedSettings, naming: VersionedName.Naming = { name, _ in VersionedName.outline(of: name) }
    ) -> [String: String] {
        var labels = self
        labels[ServiceSpec.spellingLabel] = nil
        var plugins: [String] = []
        for (name, value) in labels {
            if HTTPRoute.isLabel(name),
                [HTTPRoute.Key.auth, .certificate].contains(where: { name.hasSuffix(".\($0.rawValue)") })
            {
                labels[name] = naming(value, .secret)
            }
            guard HiddenLabels.isHidden(name, value, decrypted) else { continue }
            labels[name] = HiddenLabels.value
            if let prefix = HiddenLabels.pluginPrefix(of: name) { plugins.append(prefix) }
        }
        if plugins.isEmpty { return labels }
        // A plugin would take the placeholder as its key. Traefik refuses a route whose middleware is missing.
        return labels.filter { label in !plugins.contains { label.key.lowercased().hasPrefix($0) } }
    }
}

/// Recognizes labels that hold passwords, their hashes, or tokens.
public enum HiddenLabels {
    public static let value = "(hidden)"

    /// Looked for in the last part of a name only: the parts before it are names of routers and the like.
    private static let words = [
        "password", "passwd", "secret", "token", "credential", "authorization", "apikey", "api-key", "api_key",
        "request-headers",
    ]
    /// Values of switches, such as Traefik's `accessControlAllowCredentials`. A proxy that cannot parse one drops all
    /// routes of the service.
    private static let switches: Set = ["true", "false"]
    private static let loginKinds: Set<Substring> = ["basicauth", "basic_auth", "basic-auth", "digestauth"]
    private static let loginSettings: Set<Substring> = ["usersfile", "realm", "removeheader", "headerfield"]
    private static let hashMarks = ["$apr1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$argon2", "{SHA}"]

    public static func isHidden(_ name: String, _ value: String, _ decrypted: DecryptedSettings = DecryptedSettings())
        -> Bool
    {
        let parts = name.lowercased().split(separator: ".")
        guard let last = parts.last, !switches.contains(value.lowercased()) else { return false }
        if name == VersionedName.label || decrypted.hides(label: name) { return true }
        if last == "pass" || last.hasSuffix("key") || words.contains(where: { last.contains($0) }) { return true }
        if parts.suffix(2).contains(where: loginKinds.contains), !loginSettings.contains(last) { return true }
        if Readiness.isLabel(name), parts.contains("exec") || parts.contains(where: { $0.hasPrefix("header") }) {
            return true
        }
        if name == Readiness.Label.http.rawValue && value.contains("?") || name == BackupPolicy.Label.before.rawValue {
            return true
        }
        return hashMarks.contains { value.contains($0) } || hasAccount(value)
    }

    /// The lower-case prefix of the labels that configure the same Traefik plugin; nil for other labels.
    fileprivate static func pluginPrefix(of name: String) -> String? {
        let parts = name.lowercased().split(separator: ".")
        guard parts.count > 5, parts[0] == "traefik", parts[2] == "middlewares", parts[4] == "plugin" else {
            return nil
        }
        return parts.prefix(5).joined(separator: ".") + "."
    }

    /// Whether the text has an address such as `https://user:password@host`.
    private static func hasAccount(_ text: String) -> Bool {
        text.split(separator: "://").dropFirst().contains { rest in
            let authority = rest.prefix { $0 != "/" && $0 != " " }
            return authority.contains("@") && authority.prefix { $0 != "@" }.contains(":")
        }
    }
}
