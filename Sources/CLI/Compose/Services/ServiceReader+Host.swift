import ClusterModel
import DockerSchema
import Primitives
import SettingParsers

/// Settings for the containers' access to their host, and lifecycle hooks.
///
/// Docker Swarm ignores all of these, so unsupported values only cause a warning. Values that Compose rejects are
/// errors.
extension ServiceReader {
    /// - Returns: false if the key is not a host setting.
    mutating func readHost(_ field: Field) throws(ComposeError) -> Bool {
        guard Self.hostKeys.contains(field.key) else { return false }
        // `key:`, or a variable that is not set.
        if field.isNullOrEmpty { return true }
        if try readNamespace(field) { return true }
        switch field.key {
        case "privileged": spec.task.container.host.isPrivileged = try field.bool()
        case "devices": try readDevices(field)
        case "device_cgroup_rules":
            for item in try field.items() {
                let text = try item.text()
                guard let permission = DevicePermission(text) else {
                    throw item.error("must be TYPE MAJOR:MINOR ACCESS such as \"c 13:* rwm\", not \"\(text)\"")
                }
                spec.task.container.host.devicePermissions.append(permission)
            }
        case "gpus": try readGPUs(field)
        case "cgroup_parent":
            let text = try field.text()
            guard CgroupParent(text) != nil else {
                ignore(field, because: "\"\(text)\" is not a cgroup such as /batch or batch.slice")
                break
            }
            spec.task.container.host.cgroupParent = text
        case "security_opt": for item in try field.items() { try readSecurityOption(item) }
        case "shm_size": spec.task.container.host.sharedMemoryBytes = try field.bytes()
        case "oom_kill_disable": spec.task.container.host.survivesOutOfMemory = try field.bool()
        case "cpu_shares": spec.task.container.host.cpuShares = try field.integer(in: 0...Int64.max)
        case "cpuset":
            let text = try field.text()
            guard ProcessorList(text) != nil else { throw field.error("must be a list such as 0-3,5, not \"\(text)\"") }
            spec.task.container.host.cpus = text
        case "mem_swappiness":
            let value = try field.integer(in: -1...Int64(100))
            spec.task.container.host.swappiness = value < 0 ? nil : value
        case "memswap_limit": try readSwap(field)
        case "blkio_config": try readBlockLimits(field)
        case "post_start": spec.task.container.startHooks = try hooks(field)
        default: spec.task.container.stopHooks = try hooks(field)
        }
        return true
    }

    private static let hostKeys: Set<String> = [
        "privileged", "devices", "device_cgroup_rules", "gpus", "pid", "ipc", "uts", "userns_mode", "cgroup",
        "cgroup_parent", "network_mode", "security_opt", "shm_size", "oom_kill_disable", "cpu_shares", "cpuset",
        "mem_swappiness", "memswap_limit", "blkio_config", "post_start", "pre_stop", "runtime", "isolation",
    ]

    // MARK: Namespaces

    private static let namespaceKeys: Set<String> = [
        "pid", "ipc", "uts", "userns_mode", "cgroup", "network_mode", "runtime", "isolation",
    ]

    /// Called after `labels` and `uts` are read.
    mutating func readDomainName() {
        guard let field = service["domainname"], !field.isNullOrEmpty else { return }
        if spec.task.container.host.sharesHostname {
            ignore(field, because: "uts is host")
        } else if let name = field.element.text, OwnHostLines.isDomain(name) {
            spec.task.container.labels[OwnHostLines.domainLabel] = name
        } else {
            ignore(field, because: "a domain has at most \(OwnHostLines.domainBytes) letters, digits, dots, - and _")
        }
    }

    /// Called after `labels` is read, over which the key wins.
    mutating func readUserNamespace() {
        let text = service.written("userns_mode")?.element.text ?? spec.task.container.labels[UserNamespace.label]
        if let mode = UserNamespace(rawValue: text ?? "") { spec.task.container.userNamespace = mode }
    }

    /// - Returns: false if the key is not a namespace setting.
    private mutating func readNamespace(_ field: Field) throws(ComposeError) -> Bool {
        guard Self.namespaceKeys.contains(field.key) else { return false }
        let mode = try field.text()
        switch (field.key, mode) {
        case ("pid", "host"): spec.task.container.host.sharesProcesses = true
        case ("ipc", "host"): spec.task.container.host.interProcess = .host
        case ("ipc", "none"): spec.task.container.host.interProcess = .none
        case ("uts", "host"):
            if let name = service["hostname"], !name.isNullOrEmpty {
                throw field.error("is host, which cannot be combined with a hostname")
            }
            spec.task.container.host.sharesHostname = true
        case ("network_mode", _) where PredefinedNetwork(rawValue: mode) != nil: try readNetworkMode(field)
        // These values describe the default behavior.
        case ("pid", "private"), ("ipc", "private"), ("ipc", "shareable"),
            ("cgroup", "private"), ("runtime", "runc"), ("isolation", "default"):
            break
        case ("runtime", DeviceRequest.runtimeName): break
        case ("runtime", _), ("isolation", _):
            stack.diagnostics.unsupported(field)
            if !Self.plainRuntimes.contains(mode) { dropProtection("\(field.path) \(mode) is not supported", field) }
        case ("cgroup", "host"): stack.diagnostics.unsupported(field, advice: ": each container has one of its own")
        case ("userns_mode", _) where UserNamespace(rawValue: mode) != nil: break
        case ("userns_mode", _):
            dropProtection("\(field.path) \(mode) is not \(UserNamespace.choices)", field)
            stack.diagnostics.unsupported(field, advice: ": use \(UserNamespace.choices)")
        case ("network_mode", _) where service.sidecarMode != nil:
            uses = [NetworkUse(network: PredefinedNetwork.loopback.rawValue, aliases: [])]
        case ("pid", _) where mode.isOfAnother, ("ipc", _) where mode.isOfAnother:
            stack.diagnostics.unsupported(
                field, advice: ": \(mode) may be on another node; let the services meet in a network or a volume")
        case ("network_mode", _) where mode.isOfAnother:
            stack.diagnostics.unsupported(field, advice: ": the service has networks; remove them to use \(mode)")
        case ("network_mode", _): stack.diagnostics.unsupported(field, advice: ": use networks")
        default: throw field.error("must be one of \(Self.modes[field.key] ?? ""), not \"\(mode)\"")
        }
        return true
    }

    /// Values of `runtime` and `isolation` that isolate no more than this runtime does.
    private static let plainRuntimes = ["crun", "io.containerd.runc.v2", "container-init", "process"]

    mutating func dropProtection(_ fault: String, _ field: Field) {
        stack.diagnostics.refuse(field, "\(fault), and the service does not start without it", at: field.place)
    }

    private static let modes = [
        "pid": "host, private", "ipc": "host, private, shareable, none", "uts": "host", "cgroup": "host, private",
    ]

    private mutating func readNetworkMode(_ field: Field) throws(ComposeError) {
        guard service["networks"]?.element.isNull ?? true else {
            stack.diagnostics.warn("\(field.path) is ignored: the service has networks", at: field.keyPlace)
            return
        }
        uses = [NetworkUse(network: try field.text(), aliases: [])]
    }

    // MARK: Devices and security

    /// `use_api_socket`: mounts the node's API socket at Docker's default path.
    mutating func mountSocket() throws(ComposeError) {
        let path = "/var/run/docker.sock"
        guard let field = service["use_api_socket"], !field.isNullOrEmpty, try field.bool(),
            !spec.task.container.mounts.contains(where: { $0.target == path })
        else { return }
        let socket = Mount.Source.bind(path: path, propagation: .rprivate, createsSource: false)
        spec.task.container.mounts.append(Mount(source: socket, target: path))
    }

    private mutating func readDevices(_ field: Field) throws(ComposeError) {
        for item in try field.items() {
            var parts: [String]
            if case .map = item.element.content {
                guard let source = item["source"] else { throw item.error("has no source") }
                let path = try source.nonEmptyText()
                if try readNamedDevice(path, item) { continue }
                parts = [path, try item["target"]?.nonEmptyText() ?? path]
                if let access = item["permissions"] { parts.append(try access.nonEmptyText()) }
                for member in try item.members() where !["source", "target", "permissions"].contains(member.key) {
                    stack.diagnostics.unsupported(member)
                }
            } else {
                let text = try item.nonEmptyText()
                if try readNamedDevice(text, item) { continue }
                parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
            }
            spec.task.container.host.devices.append(try device(parts, item))
        }
    }

    /// `HOST[:CONTAINER][:rwm]`
    private func device(_ parts: [String], _ item: Field) throws(ComposeError) -> HostDevice {
        var parts = parts
        var access = DeviceAccess.all
        if parts.count > 1, let last = parts.last, !last.hasPrefix("/"), let letters = DeviceAccess(last) {
            access = letters
            parts.removeLast()
        }
        guard (1...2).contains(parts.count), parts.allSatisfy({ $0.hasPrefix("/") }) else {
            throw item.error("must be HOST[:CONTAINER][:rwm] with absolute paths, such as /dev/dri")
        }
        return HostDevice(path: parts[0], target: parts[parts.count - 1], access: access)
    }

    private mutating func readSecurityOption(_ item: Field) throws(ComposeError) {
        let text = try item.text()
        let name = text.prefix { $0 != ":" && $0 != "=" }
        let value = String(text.dropFirst(name.count + 1))
        switch (name, value) {
        case ("no-new-privileges", ""), ("no-new-privileges", "true"): spec.task.container.noNewPrivileges = true
        case ("no-new-privileges", "false"): spec.task.container.noNewPrivileges = false
        case ("seccomp", "unconfined"): spec.task.container.host.systemCalls = .all
        case ("seccomp", "builtin"): spec.task.container.host.systemCalls = .usual
        case ("seccomp", let path) where !path.isEmpty: try readSeccompProfile(path, item)
        case ("systempaths", "unconfined"):
            spec.task.container.host.maskedPaths = []
            spec.task.container.host.readOnlyPaths = []
        case ("apparmor", let name) where (try? Docker.AppArmorOptions.check(name, field: "")) != nil:
            spec.task.container.host.appArmorProfile = name
        // Containers have no SELinux label to disable.
        case ("label", "disable"): break
        default:
            stack.diagnostics.warn("\(item.path) \(text) is not supported and ignored", at: item.place)
            if !text.isEmpty { dropProtection("\(item.path) \(text) is not supported", item) }
        }
    }

    private mutating func readSeccompProfile(_ path: String, _ item: Field) throws(ComposeError) {
        let fault: String
        do throws(ComposeError) {
            let file = try stack.contents(of: path, namedBy: item)
            try stack.diagnostics.budget.spend(using: file, at: item.place)
            let text = String(validating: file.bytes, as: UTF8.self) ?? ""
            if text.stripped.hasPrefix("{") {
                spec.task.container.host.systemCalls = .profile(text)
                return
            }
            fault = "\(item.path) names \(file.name), which is not a seccomp profile in JSON"
        } catch { fault = error.message }
        stack.diagnostics.warn("\(fault); it is ignored", at: item.place)
        dropProtection(fault, item)
    }

    // MARK: Limits

    /// `memswap_limit` includes the memory, so it requires a memory limit.
    private mutating func readSwap(_ field: Field) throws(ComposeError) {
        let isEndless = try field.text() == "-1"
        let total = isEndless ? -1 : try field.bytes()
        if total == 0 { return }
        let limit = service["deploy"]?["resources"]?["limits"]?.written("memory") ?? service["mem_limit"]
        guard let limit, !limit.isNullOrEmpty, case let memory = try limit.bytes(), memory > 0 else {
            stack.diagnostics.warn(
                "\(field.path) is ignored: it needs deploy.resources.limits.memory too", at: field.keyPlace)
            return
        }
        guard isEndless || total >= memory else {
            throw field.error(
                "is the limit of memory and swap together, so it must not be below the memory limit of \(memory) bytes")
        }
        spec.task.limits.memoryBytes = memory
        spec.task.limits.swapBytes = isEndless ? -1 : total - memory
    }

    private mutating func readBlockLimits(_ config: Field) throws(ComposeError) {
        var limits: [BlockLimit] = []
        for field in try config.members() where !field.isNullOrEmpty {
            if field.key == "weight" {
                // Zero is Docker's value for none.
                if field.element.text == "0" { continue }
                spec.task.container.host.blockWeight = try field.integer(in: 10...UInt32(1000))
                continue
            }
            guard let kind = Self.blockLimits[field.key] else {
                stack.diagnostics.unsupported(field)
                continue
            }
            for item in try field.items() {
                guard let path = item["path"] else { throw item.error("has no path") }
                let name = kind == .weight ? "weight" : "rate"
                guard let value = item[name] else { throw item.error("has no \(name)") }
                let number: UInt64 =
                    switch kind {
                    case .weight: try value.integer(in: 10...UInt64(1000))
                    case .readBytes, .writtenBytes: UInt64(try value.bytes())
                    case .reads, .writes: try value.integer(in: 0...UInt64.max)
                    }
                limits.append(BlockLimit(kind, path: try path.nonEmptyText(), value: number))
            }
        }
        spec.task.container.host.blockLimits = BlockLimit.Kind.allCases.flatMap { kind in
            limits.filter { $0.kind == kind }
        }
    }

    static let blockLimits: [String: BlockLimit.Kind] = [
        "weight_device": .weight, "device_read_bps": .readBytes, "device_write_bps": .writtenBytes,
        "device_read_iops": .reads, "device_write_iops": .writes,
    ]

    // MARK: Hooks

    /// Reads `pre_start`.
    mutating func readStartSteps() throws(ComposeError) {
        guard let field = service.written("pre_start"), !field.isNullOrEmpty else { return }
        func ignore(because reason: String) {
            startStepFault = reason
            let advice =
                "write x-pre-deploy, or for another user a service that it awaits with service_completed_successfully"
            stack.diagnostics.unsupported(field, advice: ": \(reason); \(advice)")
        }
        let steps: [ContainerHook]
        do { steps = try hooks(field, areSteps: true) } catch { return ignore(because: error.message) }
        if steps.isEmpty { return }
        if let obstacle = spec.startStepObstacle { return ignore(because: obstacle) }
        spec.task.container.startSteps = steps
    }

    private mutating func hooks(_ list: Field, areSteps: Bool = false) throws(ComposeError) -> [ContainerHook] {
        var hooks: [ContainerHook] = []
        for item in try list.items() {
            var hook = ContainerHook(command: try item["command"]?.command() ?? [])
            if areSteps, let image = item["image"], !image.isNullOrEmpty {
                hook.image = try image.text()
                guard Self.isImageName(hook.image) else { throw image.error("is not an image's name") }
                // Without the name, it follows the service's image through builds and updates.
                let isOwn = TaggedImage(spec.task.container.image).isMeant(by: TaggedImage(hook.image))
                if isOwn, !hook.command.isEmpty { hook.image = "" }
            }
            if hook.command.isEmpty, hook.image.isEmpty { throw item.error("has no command") }
            for field in try item.members() where !field.isNullOrEmpty {
                switch field.key {
                case "command": break
                case "image" where areSteps, "per_replica" where areSteps: break
                // A step must not run without a setting that it may need.
                case let key where areSteps && !key.hasPrefix("x-") && !KnownKeys.hook.contains(key):
                    throw field.error("is not a setting of a step")
                case "user": hook.user = try field.text()
                case "privileged": hook.isPrivileged = try field.bool()
                case "working_dir": hook.workingDirectory = try field.text()
                case "environment":
                    for pair in try field.pairs() {
                        if pair.value == nil { try checkTrust(of: pair.key, in: field) }
                        let outside = stack.environment(at: pair.field.place)
                        guard let value = pair.value ?? outside[pair.key] else { continue }
                        hook.environment.append("\(pair.key)=\(value)")
                    }
                default: stack.diagnostics.unsupported(field)
                }
            }
            hooks.append(hook)
        }
        return hooks
    }
}

extension Field {
    /// Whether the value is null or an empty string.
    var isNullOrEmpty: Bool {
        switch element.content {
        case .null: true
        case .scalar(let scalar): scalar.text.isEmpty
        case .list, .map: false
        }
    }
}

extension String {
    /// Whether this mode shares a namespace with another service or container.
    var isOfAnother: Bool { hasPrefix("service:") || hasPrefix("container:") }
}
