public import ClusterModel

/// Container settings whose value is the same in the model, in a service's spec and in a plain container's definition.
/// Each row has the key in compose files, which `stack diff` also prints, and the value's location in each of these
/// formats. The command-line options are in `CommandSupport/Flags`.
public enum ContainerSettings {
    public static let texts: [ContainerSetting<String>] = [
        .init("hostname", \.hostname, service: \.Hostname, plain: .config(\.Hostname)),
        .init("user", \.user, service: \.User, plain: .config(\.User)),
        .init("working_dir", \.workingDirectory, service: \.Dir, plain: .config(\.WorkingDir)),
        .init("stop_signal", \.stopSignal, service: \.StopSignal, plain: .config(\.StopSignal)),
    ]
    public static let switches: [ContainerSetting<Bool>] = [
        .init("init", \.initProcess, service: \.Init, plain: .host(\.Init)),
        .init("tty", \.terminal, service: \.TTY, plain: .config(\.Tty)),
        .init("stdin_open", \.openStdin, service: \.OpenStdin, plain: .config(\.OpenStdin)),
        .init("read_only", \.readOnly, service: \.ReadOnly, plain: .host(\.ReadonlyRootfs)),
    ]
    /// Integer settings, each with the range allowed in compose files and for plain containers.
    public static let numbers: [(setting: ContainerSetting<Int>, range: ClosedRange<Int>)] = [
        (
            .init("oom_score_adj", \.oomScoreAdjustment, service: \.OomScoreAdj, plain: .host(\.OomScoreAdj)),
            -1000...1000
        )
    ]
    public static let lists: [ContainerSetting<[String]>] = [
        .init("group_add", \.groups, service: \.Groups, plain: .host(\.GroupAdd)),
        .init("dns", \.dns.nameservers, service: \.dns.Nameservers, plain: .host(\.Dns)),
        .init("dns_search", \.dns.search, service: \.dns.Search, plain: .host(\.DnsSearch)),
        .init("dns_opt", \.dns.options, service: \.dns.Options, plain: .host(\.DnsOptions)),
    ]

    public static let all: [any AnyContainerSetting] = {
        let groups: [[any AnyContainerSetting]] = [texts, switches, numbers.map(\.setting), lists]
        return Array(groups.joined())
    }()
}

extension Docker.ContainerSpec {
    /// Copies the settings of ``ContainerSettings/all`` from the model. Written out because key paths would double the
    /// conversion time, and lists have thousands of tasks.
    mutating func copySettings(of spec: ClusterModel.ContainerSpec) {
        Hostname = spec.hostname.nonEmpty
        User = spec.user.nonEmpty
        Dir = spec.workingDirectory.nonEmpty
        StopSignal = spec.stopSignal.nonEmpty
        Init = spec.initProcess.ifTrue
        TTY = spec.terminal.ifTrue
        OpenStdin = spec.openStdin.ifTrue
        ReadOnly = spec.readOnly.ifTrue
        OomScoreAdj = spec.oomScoreAdjustment.nonZero
        Groups = spec.groups.nonEmpty
        dns.Nameservers = spec.dns.nameservers.nonEmpty
        dns.Search = spec.dns.search.nonEmpty
        dns.Options = spec.dns.options.nonEmpty
    }
}

public typealias SettingPath<Format, Value> = any WritableKeyPath<Format, Value> & Sendable

/// One row of ``ContainerSettings``. Its methods take the formats `inout` even to read them, because a key path would
/// otherwise copy the whole struct.
public struct ContainerSetting<Value: Encodable & Sendable>: AnyContainerSetting {
    /// The setting's location in a plain container's definition.
    enum Plain: Sendable {
        case config(SettingPath<Docker.ContainerConfig, Value?>)
        case host(SettingPath<Docker.HostConfig, Value?>)
    }

    public let key: String
    public let model: SettingPath<ContainerSpec, Value>
    private let service: SettingPath<Docker.ContainerSpec, Value?>
    private let plain: Plain

    fileprivate init(
        _ key: String, _ model: SettingPath<ContainerSpec, Value>,
        service: SettingPath<Docker.ContainerSpec, Value?>, plain: Plain
    ) {
        self.key = key
        self.model = model
        self.service = service
        self.plain = plain
    }

    private func read<Content>(_ place: inout Content) -> Content { place }

    func value(_ config: inout Docker.ContainerConfig, _ host: inout Docker.HostConfig) -> Value? {
        switch plain {
        case .config(let path): read(&config[keyPath: path])
        case .host(let path): read(&host[keyPath: path])
        }
    }

    public func copy(_ docker: inout Docker.ContainerSpec, into spec: inout ContainerSpec) {
        if let value = read(&docker[keyPath: service]) { spec[keyPath: model] = value }
    }

    public func copy(
        _ docker: inout Docker.ContainerSpec, into config: inout Docker.ContainerConfig,
        _ host: inout Docker.HostConfig
    ) {
        guard let value = read(&docker[keyPath: service]) else { return }
        switch plain {
        case .config(let path): config[keyPath: path] = value
        case .host(let path): host[keyPath: path] = value
        }
    }

    public func copy(
        _ config: inout Docker.ContainerConfig, _ host: inout Docker.HostConfig,
        into docker: inout Docker.ContainerSpec
    ) {
        if let value = value(&config, &host) { docker[keyPath: service] = value }
    }

    public func take(from docker: inout Docker.ContainerSpec) -> (any Encodable)? {
        guard let value = read(&docker[keyPath: service]) else { return nil }
        docker[keyPath: service] = nil
        return value
    }
}

/// A type-erased ``ContainerSetting``. A value that is absent in the source leaves the destination unchanged.
public protocol AnyContainerSetting: Sendable {
    var key: String { get }
    func copy(_ docker: inout Docker.ContainerSpec, into spec: inout ContainerSpec)
    func copy(
        _ docker: inout Docker.ContainerSpec, into config: inout Docker.ContainerConfig,
        _ host: inout Docker.HostConfig)
    func copy(
        _ config: inout Docker.ContainerConfig, _ host: inout Docker.HostConfig,
        into docker: inout Docker.ContainerSpec)
    /// Removes the value, and returns it.
    func take(from docker: inout Docker.ContainerSpec) -> (any Encodable)?
}
