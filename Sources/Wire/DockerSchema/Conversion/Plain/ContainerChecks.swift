import ClusterModel
public import Primitives
import SettingParsers

extension Docker.ContainerCreate {
    /// Rejects invalid values, and conflicting options of which one would have no effect.
    ///
    /// - Throws: ``Failure`` with code `invalidArgument`, with Docker's message if there is one.
    public func check() throws(Failure) {
        var (config, host) = (config, HostConfig ?? Docker.HostConfig())
        if let folder = config.WorkingDir?.nonEmpty, !folder.hasPrefix("/") {
            throw Failure(
                .invalidArgument, "the working directory '\(folder)' is invalid, it needs to be an absolute path")
        }
        if let name = config.WorkingDir?.split(separator: "/").first(where: {
            $0.utf8.count > SchemaLimits.fileNameBytes
        }) {
            throw Failure(
                .invalidArgument,
                "WorkingDir: \"\(name.prefix(40))…\" is above \(SchemaLimits.fileNameBytes) characters")
        }
        try host.checkHiddenPaths()
        for variable in config.Env ?? [] where variable.isEmpty || variable.hasPrefix("=") {
            throw Failure(.invalidArgument, "invalid environment variable: \(variable)")
        }
        for (setting, range) in ContainerSettings.numbers {
            guard let value = setting.value(&config, &host), !range.contains(value) else { continue }
            let name = setting.key.replacing("_", with: " ")
            throw Failure(
                .invalidArgument,
                "Invalid value \(value), range for \(name) is [\(range.lowerBound), \(range.upperBound)]")
        }
        let names = DNSConfig(nameservers: host.Dns ?? [], search: host.DnsSearch ?? [], options: host.DnsOptions ?? [])
        if let fault = names.fault { throw Failure(.invalidArgument, fault) }
        if let line = host.ExtraHosts?.first(where: { $0.contains(where: \.isNewline) }) {
            throw Failure(.invalidArgument, "bad format for add-host: \(line.debugDescription): use NAME:ADDRESS")
        }
        try config.Healthcheck?.checkTimes()
        try checkNetworkMode(host)
    }

    private func checkNetworkMode(_ host: Docker.HostConfig) throws(Failure) {
        func refuse(_ isContradiction: Bool, _ options: String) throws(Failure) {
            if isContradiction { throw Failure(.invalidArgument, "conflicting options: \(options)") }
        }
        let mode = host.NetworkMode ?? ""
        let hasLinks = host.Links?.isEmpty == false
        try refuse(host.UTSMode == "host" && config.Hostname?.isEmpty == false, "hostname and the UTS mode")
        try refuse(mode == "host" && hasLinks, "host type networking can't be used with links")
        guard mode.hasPrefix("container:") else { return }
        guard mode != "container:" else {
            throw Failure(.invalidArgument, "invalid network mode: use container:NAME or container:ID")
        }
        try refuse(hasLinks, "container type network can't be used with links")
        // The container uses the other container's resolver.
        let resolver = [host.Dns, host.DnsSearch, host.DnsOptions]
        try refuse(resolver.contains { $0?.isEmpty == false }, "dns and the network mode")
        try refuse(host.ExtraHosts?.isEmpty == false, "custom host-to-IP mapping and the network mode")
        try refuse(host.PublishAllPorts == true, "port publishing and the container type network mode")
        try refuse(config.ExposedPorts?.isEmpty == false, "port exposing and the container type network mode")
    }
}

extension Docker.HealthConfig {
    fileprivate func checkTimes() throws(Failure) {
        let times = ClusterModel.Healthcheck(
            test: [], interval: .nanoseconds(Interval ?? 0), timeout: .nanoseconds(Timeout ?? 0),
            startPeriod: .nanoseconds(StartPeriod ?? 0), startInterval: .nanoseconds(StartInterval ?? 0))
        if let fault = times.fault { throw Failure(.invalidArgument, fault) }
    }
}
