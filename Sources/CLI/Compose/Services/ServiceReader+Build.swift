public import ClusterModel

/// The `build` section of a service.
public struct BuildDefinition: Hashable, Sendable {
    /// An absolute directory path or a git repository.
    public var context: String
    /// Relative to the context, or absolute.
    public var dockerfile: String?
    /// The Dockerfile itself: `dockerfile_inline`.
    public var text: String?
    public var arguments: [String: String] = [:]
    public var labels: [String: String] = [:]
    public var target = ""
    public var network = ""
    public var platforms: [String] = []
    /// Tags in addition to the service's image name.
    public var tags: [String] = []
    public var ignoresCache = false
    public var uncachedStages: [String] = []
    /// Whether `RUN --security=insecure` may run: with `privileged`, or the entitlement `security.insecure`.
    public var allowsInsecure = false
    public var pulls = false
    /// Images and caches at registries, as `docker build --cache-from` takes them.
    public var cacheSources: [String] = []
    public var cacheTargets: [String] = []
    /// Named contexts: absolute directory paths, git repositories, `docker-image://` references, or `service:NAME`.
    public var contexts: [String: String] = [:]
    public var secrets: [String: [UInt8]] = [:]
    /// `NAME:ADDRESS`
    public var hosts: [String] = []
    public var sharedMemoryBytes: Int64?
    public var ulimits: [Ulimit] = []
    /// By id, the absolute path of an SSH agent's socket or of a private key; empty for the user's agent.
    public var agents: [String: String] = [:]
    /// Whether to build even if the image exists: with `pull_policy: build`, or if the service has no `image`.
    public var isDue = false
    public var place: Place

    static let serviceScheme = "service:"

    /// The keys of the services whose images are contexts, by the context's name.
    public var serviceContexts: [String: String] {
        contexts.filter { $0.value.hasPrefix(Self.serviceScheme) }.mapValues {
            String($0.dropFirst(Self.serviceScheme.count))
        }
    }
}

extension ServiceReader {
    /// The name of the built image if the service has no `image`.
    var builtImageName: String { "\(stack.stack)-\(service.key)".lowercased() }

    /// If the service has an `image`, an error in `build` is only a warning, because the image may already exist.
    mutating func readBuild(_ field: Field) throws(ComposeError) -> BuildDefinition? {
        guard !field.element.isNull else { return nil }
        do throws(ComposeError) {
            return try build(field)
        } catch {
            // A commit must not run another image than the one that it asks to build.
            guard service.written("image") != nil, stack.loader.checkout == nil else { throw error }
            stack.diagnostics.warn(
                "\(error.message); the image \(spec.task.container.image) is not built", at: error.place)
            return nil
        }
    }

    private mutating func build(_ field: Field) throws(ComposeError) -> BuildDefinition {
        if case .scalar = field.element.content {
            return BuildDefinition(context: try address(try field.nonEmptyText(), field), place: field.place)
        }
        let context = try field.written("context")?.nonEmptyText() ?? "."
        var build = BuildDefinition(context: try address(context, field), place: field.place)
        for member in try field.members() where !member.element.isNull {
            switch member.key {
            case "context": break
            case "dockerfile": build.dockerfile = try member.nonEmptyText()
            case "dockerfile_inline": build.text = try member.text()
            case "args": build.arguments = try arguments(member)
            case "labels": build.labels = try member.labels()
            case "target": build.target = try member.text()
            case "network": build.network = try member.text()
            case "platforms": build.platforms = try member.texts()
            case "tags": build.tags = try member.texts()
            case "no_cache": build.ignoresCache = try member.bool()
            case "pull": build.pulls = try member.bool()
            case "cache_from": build.cacheSources = try member.texts()
            case "cache_to": build.cacheTargets = try member.texts()
            case "additional_contexts":
                for pair in try member.pairs() {
                    let text = pair.value ?? ""
                    build.contexts[pair.key] =
                        try text.hasPrefix(BuildDefinition.serviceScheme) ? text : address(text, pair.field)
                }
            case "secrets": build.secrets = try secrets(member)
            case "extra_hosts": build.hosts = try buildHosts(member)
            case "shm_size": build.sharedMemoryBytes = try member.bytes()
            default:
                // Files with faults in these keys have always been built.
                do throws(ComposeError) { try readPermission(member, into: &build) } catch {
                    stack.diagnostics.warn("\(error.message); it is ignored", at: error.place)
                }
            }
        }
        return build
    }

    /// Reads what `RUN` commands may use, and the keys whose only supported value is the default.
    private mutating func readPermission(_ field: Field, into build: inout BuildDefinition) throws(ComposeError) {
        switch field.key {
        case "ulimits": build.ulimits = try ulimits(field)
        case "ssh" where stack.loader.checkout != nil:
            stack.diagnostics.unsupported(
                field, advice: ": a commit gets no agent or key of the node; use build.secrets")
        case "ssh" where field.element.text == "default": build.agents["default"] = ""
        case "ssh":
            for pair in try field.pairs() {
                let path = pair.value ?? ""
                build.agents[pair.key] = try path.isEmpty ? "" : stack.absolutePath(path, of: pair.field)
            }
        case "privileged": if try field.bool() { build.allowsInsecure = true }
        case "entitlements":
            // The daemon grants the node's network by the caller's role.
            for name in try field.texts() where name != "network.host" {
                if name == "security.insecure" {
                    build.allowsInsecure = true
                } else {
                    stack.diagnostics.warn("\(field.path) \(name) is not supported and ignored", at: field.keyPlace)
                }
            }
        case "isolation" where field.element.text == "default": break
        case "provenance", "sbom":
            if Scalars.bool(try field.text()) != false {
                stack.diagnostics.unsupported(field, advice: ": attestations are not created")
            }
        case "no_cache_filter": build.uncachedStages = try field.texts()
        default: stack.diagnostics.unsupported(field)
        }
    }

    /// In a map, a name may have a list of addresses.
    private func buildHosts(_ field: Field) throws(ComposeError) -> [String] {
        var hosts: [String] = []
        if field.element.isMap {
            for member in try field.members() {
                for address in try member.texts() { hosts.append("\(member.key):\(address)") }
            }
        } else {
            hosts = try field.pairs(separators: ["=", ":"]).map { "\($0.key):\($0.value ?? "")" }
        }
        return hosts
    }

    /// Makes a local directory path absolute.
    private func address(_ text: String, _ field: Field) throws(ComposeError) -> String {
        guard RelativePaths.isFolder(text) else {
            if stack.loader.checkout == nil || text.hasPrefix("docker-image://") { return text }
            throw field.error("names \(text), but a commit is built only from the folders of its own repository")
        }
        let path = try stack.absolutePath(text, of: field)
        try stack.checkInside(path, field)
        return path
    }

    /// A name without a value takes the caller's value, or else keeps the Dockerfile's default.
    private func arguments(_ field: Field) throws(ComposeError) -> [String: String] {
        var arguments: [String: String] = [:]
        for pair in try field.pairs() {
            if pair.value == nil { try checkTrust(of: pair.key, in: field) }
            if let value = pair.value ?? stack.environment(at: pair.field.place)[pair.key] {
                arguments[pair.key] = value
            }
        }
        return arguments
    }

    private mutating func secrets(_ field: Field) throws(ComposeError) -> [String: [UInt8]] {
        var secrets: [String: [UInt8]] = [:]
        for item in try field.items() {
            let source = item.element.isMap ? try item.written("source")?.text() : try item.text()
            guard let source, let plan = stack.secrets[source] else {
                throw item.error("names a secret that is not declared under secrets")
            }
            guard case .created(_, let data, _) = plan.source else {
                throw item.error(
                    "names the secret \"\(source)\", whose content cannot be read back from the cluster: "
                        + "define it with a file"
                )
            }
            for key in ["uid", "gid", "mode"] {
                guard let setting = item.written(key) else { continue }
                stack.diagnostics.warn(
                    "\(setting.path) has no effect: write \(key)= in the Dockerfile's RUN --mount=type=secret",
                    at: setting.keyPlace, cause: .hint)
            }
            secrets[item.element.isMap ? try item.written("target")?.text() ?? source : source] = data
        }
        return secrets
    }
}
