extension Docker.Container {
    /// The default values of fields that Docker's inspect response always has. Programs read them without checking that
    /// they exist.
    public static let defaults: JSONValue = [
        "AppArmorProfile": "", "Args": [], "Config": Docker.ContainerConfig.defaults, "Driver": "overlay2",
        "ExecIDs": nil,
        "GraphDriver": ["Data": nil, "Name": "overlay2"], "HostConfig": Docker.HostConfig.defaults, "HostnamePath": "",
        "HostsPath": "", "MountLabel": "", "Mounts": [], "NetworkSettings": networkSettings, "Platform": "linux",
        "ProcessLabel": "", "ResolvConfPath": "",
    ]

    /// ``defaults``, plus the defaults for the container's endpoint in each of its networks.
    public var defaultsWithNetworks: JSONValue {
        let endpoints = NetworkSettings.Networks.mapValues { _ in Docker.Container.endpoint }
        return Docker.Container.defaults.completed(with: ["NetworkSettings": ["Networks": .object(endpoints)]])
    }

    private static let endpoint: JSONValue = [
        "Aliases": nil, "DNSNames": nil, "DriverOpts": nil, "IPAMConfig": nil, "Links": nil,
    ]

    private static let networkSettings: JSONValue = [
        "Bridge": "", "HairpinMode": false, "LinkLocalIPv6Address": "", "LinkLocalIPv6PrefixLen": 0, "SandboxID": "",
        "SandboxKey": "", "SecondaryIPAddresses": nil, "SecondaryIPv6Addresses": nil,
    ]
}
