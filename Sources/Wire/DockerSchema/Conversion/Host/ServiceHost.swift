public import ClusterModel
public import Primitives

/// A service's host settings are spread over three places: `Privileges` and `Resources` for those that Docker's
/// services have, and a `HostConfig` for the rest.
extension Docker.HostConfig {
    /// The `HostConfig` fields that a service may set. The others have their own place in its spec, or do not apply to
    /// services.
    private static let ofServices: Set<String> = [
        "Privileged", "Devices", "DeviceCgroupRules", "PidMode", "IpcMode", "UTSMode", "UsernsMode", "CgroupnsMode",
        "ShmSize", "MaskedPaths", "ReadonlyPaths", "CpuShares", "CpuQuota", "CpuPeriod", "CpusetCpus", "CpusetMems",
        "OomKillDisable", "BlkioWeight", "BlkioWeightDevice", "BlkioDeviceReadBps", "BlkioDeviceWriteBps",
        "BlkioDeviceReadIOps", "BlkioDeviceWriteIOps", "CpuRealtimePeriod", "CpuRealtimeRuntime", "CgroupParent",
        "DeviceRequests", "Runtime",
        // These pass here, so that `rejectUnsupportedOptions` can give a specific reason.
        "Cgroup", "StorageOpt", "Isolation",
    ]

    /// - Throws: ``Failure`` with code `invalidArgument`, naming a field that would have no effect.
    func checkForService(_ field: String) throws(Failure) {
        let fields: [String: JSONValue]
        do {
            fields = try DockerJSON.decode([String: JSONValue].self, from: try DockerJSON.encode(self))
        } catch { throw Failure(.internal, "\(field) cannot be read: \(error)") }
        let names = fields.filter { !$0.value.isEmpty && !Docker.HostConfig.ofServices.contains($0.key) }.keys.sorted()
        guard let name = names.first else { return }
        throw Failure(
            .invalidArgument,
            "\(field).\(name) is only for plain containers: services have another field for it, or do not support it")
    }

    /// nil if all settings are defaults.
    init?(ofService host: HostSettings) {
        var others = host
        (others.systemCalls, others.appArmorProfile, others.swappiness) = (.usual, "", nil)
        guard others != HostSettings() else { return nil }
        self.init(others)
    }
}

extension ClusterModel.ContainerSpec {
    /// Reads the host settings from a service's `HostConfig` and `Privileges`.
    mutating func readHost(_ docker: Docker.ContainerSpec, field: String) throws(Failure) {
        if let config = docker.HostConfig {
            try config.checkForService("\(field).HostConfig")
            do throws(Failure) {
                host = try HostSettings(config, isPlain: false)
            } catch { throw Failure(error.code, "\(field).HostConfig: \(error.message)") }
            if let mode = UserNamespace(rawValue: config.UsernsMode ?? "") { userNamespace = mode }
        }
        try checkHostname(field: field)
        if let mode = docker.Privileges?.AppArmor?.Mode?.nonEmpty, !["default", "disabled"].contains(mode) {
            throw Failure(
                .invalidArgument, "\(field).Privileges.AppArmor.Mode: \"\(mode)\" is not one of default, disabled")
        }
        if docker.Privileges?.AppArmor?.Mode == "disabled" {
            host.appArmorProfile = HostSettings.noAppArmorProfile
        } else if let name = docker.Privileges?.AppArmor?.Profile?.nonEmpty {
            try Docker.AppArmorOptions.check(name, field: "\(field).Privileges.AppArmor.Profile")
            host.appArmorProfile = name
        }
        if let seccomp = docker.Privileges?.Seccomp {
            host.systemCalls = try .init(seccomp, field: "\(field).Privileges.Seccomp")
        }
    }

    private func checkHostname(field: String) throws(Failure) {
        guard host.sharesHostname, !hostname.isEmpty else { return }
        throw Failure(.invalidArgument, "\(field): conflicting options: hostname and the UTS mode")
    }
}

extension ClusterModel.HostSettings.SystemCalls {
    fileprivate init(_ docker: Docker.SeccompOptions, field: String) throws(Failure) {
        let profile = docker.Profile ?? ""
        switch docker.Mode ?? "" {
        case "", "default": self = .usual
        case "unconfined": self = .all
        case "custom":
            guard let bytes = DockerJSON.bytes(base64: profile), let text = String(validating: bytes, as: UTF8.self)
            else { throw Failure(.invalidArgument, "\(field).Profile is not text in base64") }
            try Docker.checkSeccompProfile(text, field: "\(field).Profile")
            self = .profile(text)
            return
        case let mode:
            throw Failure(.invalidArgument, "\(field).Mode: \"\(mode)\" is not one of default, unconfined, custom")
        }
        guard profile.isEmpty else {
            throw Failure(.invalidArgument, "\(field).Profile can only be used with the mode custom")
        }
    }
}

extension Docker {
    /// Checks only that the text is JSON with a `defaultAction`. The node reports the rules that it does not support.
    fileprivate static func checkSeccompProfile(_ text: String, field: String) throws(Failure) {
        let profile: JSONValue
        do throws(Failure) {
            profile = try DockerJSON.decode(JSONValue.self, from: text.utf8)
        } catch { throw Failure(.invalidArgument, "\(field): \(error.message)") }
        guard case .string = profile["defaultAction"] else {
            throw Failure(.invalidArgument, "\(field) is not a seccomp profile: it has no defaultAction")
        }
    }
}

extension Docker.Privileges {
    /// nil if all settings are defaults.
    init?(_ spec: ClusterModel.ContainerSpec) {
        self.init(NoNewPrivileges: spec.noNewPrivileges.ifTrue)
        Seccomp = Docker.SeccompOptions(spec.host.systemCalls)
        AppArmor = Docker.AppArmorOptions(profile: spec.host.appArmorProfile)
        if self == Docker.Privileges() { return nil }
    }
}

extension Docker.AppArmorOptions {
    private static let maximumNameBytes = 255

    /// nil for the default profile.
    public init?(profile: String) {
        if profile.isEmpty { return nil }
        if profile == HostSettings.noAppArmorProfile { Mode = "disabled" } else { Profile = profile }
    }

    /// Refuses all but plain names, since the kernel reads others as stacks of profiles or as namespaces.
    public static func check(_ name: String, field: String) throws(Failure) {
        let isPlain = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_./".contains($0)) }
        if isPlain, (1...maximumNameBytes).contains(name.utf8.count) { return }
        throw Failure(
            .invalidArgument,
            "\(field): \(name.debugDescription) is not the name of an AppArmor profile, of at most "
                + "\(maximumNameBytes) letters, digits and -_./")
    }
}

extension Docker.SeccompOptions {
    /// nil for the default profile.
    public init?(_ systemCalls: HostSettings.SystemCalls) {
        switch systemCalls {
        case .usual: return nil
        case .all: self.init(Mode: "unconfined")
        case .profile(let text): self.init(Mode: "custom", Profile: DockerJSON.base64(Array(text.utf8)))
        }
    }
}

extension ContainerHook {
    init(_ docker: Docker.Hook, field: String, isStep: Bool = false) throws(Failure) {
        let ownImage = isStep ? docker.Image ?? "" : ""
        guard docker.Command?.nonEmpty != nil || !ownImage.isEmpty else {
            throw Failure(.invalidArgument, "\(field).Command is missing")
        }
        self.init(
            command: docker.Command ?? [], environment: docker.Env ?? [], user: docker.User ?? "",
            workingDirectory: docker.WorkingDir ?? "", isPrivileged: docker.Privileged ?? false)
        image = ownImage
    }
}

extension Docker.Hook {
    init(_ hook: ContainerHook) {
        self.init(Command: hook.command.nonEmpty)
        Env = hook.environment.nonEmpty
        User = hook.user.nonEmpty
        WorkingDir = hook.workingDirectory.nonEmpty
        Privileged = hook.isPrivileged.ifTrue
        Image = hook.image.nonEmpty
    }
}
