import ClusterModel
import DockerSchema
import Primitives

/// The Compose Specification's keys, to tell a misspelt one from one that is not supported.
enum KnownKeys {
    /// Returns `; did you mean environment?` if exactly one known key is similar. Empty for a valid key.
    static func advice(for field: Field) -> String {
        let keys = keys(below: parent(of: field.shape)) ?? []
        guard !keys.contains(field.key) else { return "" }
        if keys == service, nested["deploy"]?.contains(field.key) == true { return "; it belongs below deploy" }
        if keys == service, field.key == "userns" { return "; did you mean userns_mode?" }
        var near = Misspelling.near(field.key, among: keys)
        if near.isEmpty { near = meanings(of: field.key, among: keys == service ? ofService : keys) }
        return near.count == 1 ? "; did you mean \(near[0])?" : ""
    }

    /// Whether the field is a key of a map whose keys are listed here, and is not among them.
    static func lacks(_ field: Field) -> Bool {
        !field.path.hasSuffix("]") && keys(below: parent(of: field.shape))?.contains(field.key) == false
    }

    /// The known keys that `key` nearly spells, in any letter case and with any separators.
    static func meanings(of key: String, among known: [String]) -> [String] {
        // `x-ports` turns a setting off on purpose. The prefix must not count towards the length that allows two typos.
        let isExtension = key.lowercased().hasPrefix("x-")
        func letters(_ text: String) -> String {
            String(text.dropFirst(isExtension ? 2 : 0)).lowercased().filter { $0.isLetter || $0.isNumber }
        }
        let word = letters(key)
        let candidates = known.filter { !isExtension || $0.hasPrefix("x-") }
        if let meant = optionNames[word], candidates.contains(meant) { return [meant] }
        let near = candidates.filter { !Misspelling.near(word, among: [letters($0)]).isEmpty }
        let equal = near.filter { letters($0) == word }
        return equal.isEmpty ? near : equal
    }

    /// Whether a key is the known one with one typing mistake at most. Another ending, as in `x-https`, makes another word.
    static func isSlip(_ key: String, of known: String) -> Bool {
        func letters(_ text: String) -> [Character] { Array(text.lowercased()).filter { $0.isLetter || $0.isNumber } }
        let (word, meant) = (letters(key), letters(known))
        if word.starts(with: meant) { return word == meant }
        // So does another letter in a short key, as in `x-sheep`.
        if meant.count <= shortKeyLetters, !word.allSatisfy(meant.contains) { return false }
        let common: Int = zip(word, meant).prefix { $0.0 == $0.1 }.count
        let (typed, right) = (word.dropFirst(common), meant.dropFirst(common))
        if typed.prefix(2).reversed().elementsEqual(right.prefix(2)), typed.dropFirst(2) == right.dropFirst(2) {
            return true
        }
        return typed.dropFirst() == right || typed == right.dropFirst() || typed.dropFirst() == right.dropFirst()
    }

    /// With the `x`.
    private static let shortKeyLetters: Int = 6

    /// Keys by the names that the command line has for them.
    private static let optionNames = ["src": "source", "mount": "volumes", "mounts": "volumes", "publish": "ports"]

    private static func parent(of path: String) -> String {
        String(path[..<(path.lastIndex(of: ".") ?? path.startIndex)])
    }

    /// - Parameter path: the path of a map, such as `services.web.volumes[0]`.
    /// - Returns: nil if the keys are user-defined or not listed here.
    static func keys(below path: String) -> [String]? {
        if path.isEmpty { return sections }
        let parts = path.split(separator: ".", omittingEmptySubsequences: false).map { part in
            part.hasSuffix("]") ? part.prefix { $0 != "[" } + "[]" : String(part)
        }
        guard parts.count > 1 else { return nil }
        guard parts[0] == "services" else { return other[([parts[0]] + parts.dropFirst(2)).joined(separator: ".")] }
        if parts.count == 2 { return service }
        let setting = parts.dropFirst(2)
        return nested[setting.joined(separator: ".")]
            ?? nested[(setting.dropLast() + ["*"]).joined(separator: ".")]
    }

    private static let sections = [
        "configs", "include", "models", "name", "networks", "secrets", "services", "version", "volumes",
    ]

    /// Keys of the other sections, by section and parent key.
    private static let other: [String: [String]] = [
        "networks": [
            "attachable", "driver", "driver_opts", "enable_ipv4", "enable_ipv6", "external", "internal", "ipam",
            "labels", "name",
        ],
        "networks.ipam": ["config", "driver", "options"],
        "networks.ipam.config[]": ["aux_addresses", "gateway", "ip_range", "subnet"],
        "volumes": ["driver", "driver_opts", "external", "labels", "name"] + VolumePolicy.keys,
        "volumes.x-backup": BackupPolicy.Label.allCases.map(\.composeKey),
        "secrets": [
            "content", "driver", "driver_opts", "environment", "external", "file", "labels", "name", "template_driver",
        ],
        "configs": ["content", "environment", "external", "file", "labels", "name", "template_driver"],
    ]

    private static let service = ContainerSettings.all.map(\.key) + otherSettings
    private static let otherSettings = [
        "annotations", "attach", "blkio_config", "build", "cap_add", "cap_drop", "cgroup", "cgroup_parent", "command",
        "configs", "container_name", "cpu_count", "cpu_percent", "cpu_period", "cpu_quota", "cpu_rt_period",
        "cpu_rt_runtime", "cpu_shares", "cpus", "cpuset", "credential_spec", "depends_on", "deploy", "develop",
        "device_cgroup_rules", "devices", "domainname", "driver_opts", "entrypoint", "env_file", "environment",
        "expose", "extends", "external_links", "extra_hosts", "gpus", "healthcheck", "image", "ipc", "isolation",
        "label_file", "labels", "links", "logging", "mac_address", "mem_limit", "mem_reservation", "mem_swappiness",
        "memswap_limit", "models", "network_mode", "networks", "oom_kill_disable", "pid", "pids_limit", "platform",
        "ports", "post_start", "pre_start", "pre_stop", "privileged", "profiles", "provider", "pull_policy",
        "pull_refresh_after", "restart", "runtime", "scale", "secrets", "security_opt", "shm_size", "stop_grace_period",
        "storage_opt", "sysctls", "tmpfs", "ulimits", "use_api_socket", "userns_mode", "uts", "volumes", "volumes_from",
    ]

    /// The keys of a service that Compose does not have.
    fileprivate static let extensions = [
        "x-affinity", "x-autoscale", "x-canary", "x-disconnect", "x-http", "x-pre-deploy", "x-quorum", "x-readiness",
        "x-egress", "x-rebalance", StackReader.autoUpdateKey,
        "x-schedule", "x-sleep", "x-sticky", ServiceDependency.detailsKey, StackReader.defaultsKey,
    ]

    static let ofService = service + extensions
    /// The extension keys at the top of a file, except for `x-http`, which resembles the names of templates.
    static let ofFile = [Edition.key, StackReader.shippingKey, StackReader.autoUpdateKey]

    private static let update = ["delay", "failure_action", "max_failure_ratio", "monitor", "order", "parallelism"]
    private static let file = ["gid", "mode", "source", "target", "uid"]
    static let hook = ["command", "environment", "privileged", "user", "working_dir"]

    /// Keys by their parent's path below the service; `*` is a user-defined name.
    private static let nested: [String: [String]] = [
        "blkio_config": [
            "device_read_bps", "device_read_iops", "device_write_bps", "device_write_iops", "weight", "weight_device",
        ],
        "build": [
            "additional_contexts", "args", "cache_from", "cache_to", "context", "dockerfile", "dockerfile_inline",
            "entitlements", "extra_hosts", "isolation", "labels", "network", "no_cache", "no_cache_filter", "platforms",
            "privileged",
            "provenance", "pull", "sbom", "secrets", "shm_size", "ssh", "tags", "target", "ulimits",
        ],
        "configs[]": file,
        "depends_on.*": ["condition", "required", "restart"],
        "deploy": [
            "endpoint_mode", "labels", "mode", "placement", "replicas", "resources", "restart_policy",
            "rollback_config", "update_config",
        ],
        "deploy.placement": ["constraints", "max_replicas_per_node", "preferences"],
        "deploy.placement.preferences[]": ["spread"],
        "deploy.resources": ["limits", "reservations"],
        "deploy.resources.limits": ["cpus", "memory", "pids"],
        "deploy.resources.reservations": ["cpus", "devices", "generic_resources", "memory"],
        "deploy.restart_policy": ["condition", "delay", "max_attempts", "window"],
        "deploy.rollback_config": update,
        "deploy.update_config": update,
        "devices[]": ["permissions", "source", "target"],
        "env_file[]": ["format", "path", "required"],
        "healthcheck": ["disable", "interval", "retries", "start_interval", "start_period", "test", "timeout"],
        "logging": ["driver", "options"],
        "networks.*": [
            "aliases", "driver_opts", "gw_priority", "interface_name", "ipv4_address", "ipv6_address",
            "link_local_ips", "mac_address", "priority",
        ],
        "ports[]": ["app_protocol", "host_ip", "mode", "name", "protocol", "published", "target", "x-allow"],
        "post_start[]": hook,
        "pre_start[]": hook + ["image", "per_replica"],
        "pre_stop[]": hook,
        "secrets[]": file,
        "ulimits.*": ["hard", "soft"],
        "volumes[]": ["bind", "consistency", "image", "read_only", "source", "target", "tmpfs", "type", "volume"],
        "volumes[].bind": ["create_host_path", "propagation", "recursive", "selinux"],
        "volumes[].image": ["subpath"],
        "volumes[].tmpfs": ["mode", "size"],
        "volumes[].volume": ["labels", "nocopy", "subpath"],
        "x-autoscale": AutoscaleRule.Label.allCases.map(\.rawValue),
        "x-canary": CanaryRule.Key.allCases.map(\.composeKey),
        "x-http": HTTPRoute.Key.composeKeys,
        "x-http[]": HTTPRoute.Key.composeKeys,
        "\(ServiceDependency.detailsKey).*": ["condition", "required", "restart"],
        "x-pre-deploy": ["command", "entrypoint", "environment", "image", "timeout"],
        "x-readiness": ["exec", "http", "interval", "retries", "start_period", "tcp", "timeout"],
        "x-readiness.http": ["headers", "path", "port", "status"],
        "x-schedule": ["concurrency", "cron", "history", "timeout", "timezone"],
    ]
}

extension Diagnostics {
    /// Warns about unknown keys without a value. The readers miss them, because they treat `key:` as absent.
    mutating func unknownEmptyKeys(in field: Field) {
        switch field.element.content {
        case .null, .scalar: break
        case .list: for item in (try? field.items()) ?? [] { unknownEmptyKeys(in: item) }
        case .map:
            let (keys, members) = (KnownKeys.keys(below: field.path), (try? field.members()) ?? [])
            for (index, member) in members.enumerated() {
                guard member.element.isNull, let keys, !keys.contains(member.key) else {
                    unknownEmptyKeys(in: member)
                    continue
                }
                unsupported(member, advice: index > 0 ? Self.advice(for: member, after: members[index - 1]) : "")
            }
        }
    }

    /// Warns about keys of a service that would pass as the user's own extensions, but are misspelt or below `deploy`.
    mutating func misspeltExtensions(of service: Field) throws(ComposeError) {
        let members = try service.members() + ((try? service["deploy"]?.members()) ?? [])
        let fields = members.filter { $0.key.hasPrefix("x-") && $0.key != StackReader.autoUpdateKey }
        guard !fields.isEmpty else { return }
        let missing = KnownKeys.extensions.filter { service[$0] == nil }
        for field in fields {
            guard let near = KnownKeys.meanings(of: field.key, among: missing).first else { continue }
            misspelt(
                field, advice: "; did you mean the service's key \(near)?", cause: .hint,
                isOurs: KnownKeys.isSlip(field.key, of: near))
        }
        if let field = service[StackReader.defaultsKey], !field.isNullOrEmpty, (try? field.bool()) == nil {
            misspelt(field, advice: ": it takes true or false")
        }
        if let field = service[Edition.key] { misspelt(field, advice: ": it belongs at the file's top", cause: .hint) }
    }

    /// The same for the top of the files. A map or list there is the user's own template.
    mutating func misspeltExtensions(atTopOf root: Field) throws(ComposeError) {
        let missing = KnownKeys.ofFile.filter { root[$0] == nil }
        for field in try root.members() where field.key.hasPrefix("x-") && field.element.text != nil {
            if KnownKeys.isSlip(field.key, of: StackReader.defaultsKey) {
                misspelt(field, advice: ": \(StackReader.defaultsKey) belongs to each service", cause: .hint)
            }
            guard let near = KnownKeys.meanings(of: field.key, among: missing).first else { continue }
            misspelt(
                field, advice: "; did you mean \(near)?", cause: .hint, isOurs: KnownKeys.isSlip(field.key, of: near))
        }
    }

    /// Names the keys at the top of an included file that look as if they had an effect.
    mutating func droppedKeys(ofIncluded root: Field, hasEdition: Bool) {
        for field in (try? root.members()) ?? [] where KnownKeys.lacks(field) { unsupported(field, cause: .hint) }
        guard !hasEdition, let field = root[Edition.key] else { return }
        warn("\(field.path) of an included file is ignored: set it in the first file", at: field.keyPlace, cause: .hint)
    }

    /// Suggests a decimal point for `{cpus: 0,5}`, where the comma starts another key.
    private static func advice(for member: Field, after former: Field) -> String {
        guard let whole = former.element.text, Int(whole) != nil, Int(member.key) != nil else { return "" }
        return "; did you mean \(former.key): \(whole).\(member.key)?"
    }
}
