public import ClusterModel
public import Primitives
import SettingParsers

extension ClusterModel.TaskSpec {
    /// Converts the settings of a plain container that tasks also have. The image's defaults must already be filled in.
    ///
    /// - Parameter mounts: the result of ``Docker/ContainerCreate/mounts(inherited:)``.
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public init(_ docker: Docker.ContainerCreate, mounts: [Docker.Mount]) throws(Failure) {
        var config = docker.config
        var host = docker.HostConfig ?? Docker.HostConfig()
        var spec = Docker.ContainerSpec(Image: config.Image)
        spec.Labels = config.Labels
        spec.Command = config.Entrypoint?.list
        spec.Args = config.Cmd?.list
        spec.Env = config.Env
        spec.Mounts = mounts
        spec.StopGracePeriod = config.StopTimeout.flatMap { $0 < 0 ? nil : Duration.seconds($0).wholeNanoseconds }
        spec.Healthcheck = config.Healthcheck
        spec.Hosts = try (host.ExtraHosts ?? []).map(Docker.hostsLine)
        spec.Isolation = host.Isolation
        spec.Sysctls = host.Sysctls
        spec.CapabilityAdd = host.CapAdd?.list
        spec.CapabilityDrop = host.CapDrop?.list
        spec.Ulimits = host.Ulimits
        for setting in ContainerSettings.all { setting.copy(&config, &host, into: &spec) }
        let security = try Docker.SecurityOptions(host.SecurityOpt ?? [])
        self.init(container: try ContainerSpec(spec, field: "Container", resolving: .none))
        container.host = try HostSettings(host, isPlain: true)
        // The label may be the image's, so it does not count.
        container.userNamespace = UserNamespace(rawValue: host.UsernsMode ?? "") ?? .host
        container.host.systemCalls = security.systemCalls
        container.host.appArmorProfile = security.appArmorProfile
        container.noNewPrivileges = security.noNewPrivileges
        limits = try ResourceLimits(host)
        reservations.memoryBytes = try FieldCheck.notNegative(host.MemoryReservation, "MemoryReservation")
        logDriver = LogDriver(docker)
        try checkProcessorTime()
    }
}

extension LogDriver {
    /// nil if neither a driver nor options are given. Options without a driver name apply to the default driver.
    public init?(_ docker: Docker.ContainerCreate) {
        let log = docker.HostConfig?.LogConfig
        let options = log?.Config ?? [:]
        guard let name = log?.driver?.nonEmpty ?? (options.isEmpty ? nil : LogDriver.standard) else { return nil }
        self.init(name: name, options: options)
    }
}

extension Docker.ContainerCreate {
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    public func healthcheck() throws(Failure) -> Healthcheck? {
        try config.Healthcheck.map { check throws(Failure) in try Healthcheck(check, field: "Healthcheck") }
    }
}

extension References {
    /// For plain containers, which have no secrets or configs.
    fileprivate static let none = References(
        network: { (name) throws(Failure) in throw Failure(.notFound, "network \(name) not found") },
        secret: { (name) throws(Failure) in throw Failure(.notFound, "secret \(name) not found") },
        config: { (name) throws(Failure) in throw Failure(.notFound, "config \(name) not found") })
}

extension ClusterModel.ResourceLimits {
    /// Validates the limits as Docker does.
    fileprivate init(_ host: Docker.HostConfig) throws(Failure) {
        let memory = try FieldCheck.notNegative(host.Memory, "Memory")
        guard memory == 0 || memory >= Docker.minimumMemoryBytes else {
            throw Failure(.invalidArgument, "Minimum memory limit allowed is 6MB")
        }
        let total = host.MemorySwap ?? 0
        if total > 0 {
            guard memory > 0 else {
                throw Failure(.invalidArgument, "You should always set the Memory limit when using Memoryswap limit")
            }
            guard total >= memory else {
                throw Failure(
                    .invalidArgument, "Minimum memoryswap limit should be larger than memory limit: it counts both")
            }
        }
        if let reservation = host.MemoryReservation, memory > 0, reservation > memory {
            throw Failure(
                .invalidArgument,
                "Minimum memory limit can not be less than memory reservation limit, see usage")
        }
        let cpus = try FieldCheck.notNegative(host.NanoCpus, "NanoCpus")
        if let pids = host.PidsLimit, pids > Docker.maximumPids {
            throw Failure(.invalidArgument, "PidsLimit: no machine has more than \(Docker.maximumPids) processes")
        }
        self.init(
            nanoCPUs: cpus, memoryBytes: memory, pids: max(0, host.PidsLimit ?? 0),
            swapBytes: total < 0 ? -1 : total > 0 ? total - memory : nil)
    }
}

extension Docker {
    fileprivate static let minimumMemoryBytes: Int64 = 6 << 20
    /// PID_MAX_LIMIT of the kernel.
    fileprivate static let maximumPids: Int64 = 4 << 20

    /// Converts `NAME:ADDRESS`, with the address optionally in brackets, to a line of /etc/hosts.
    fileprivate static func hostsLine(_ text: String) throws(Failure) -> String {
        guard let separator = text.firstIndex(where: { $0 == ":" || $0 == "=" }) else {
            throw Failure(.invalidArgument, "bad format for add-host: \"\(text)\": use NAME:ADDRESS")
        }
        let name = text[..<separator]
        let address = text[text.index(after: separator)...].filter { $0 != "[" && $0 != "]" }
        let isAddress = address.contains(":") || IPv4Address(address) != nil
        guard !name.isEmpty, isAddress || address == HostGateway.name else {
            throw Failure(.invalidArgument, "invalid IP address in add-host: \"\(address)\"")
        }
        return "\(address) \(name)"
    }
}
