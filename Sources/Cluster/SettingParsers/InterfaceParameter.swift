public import ClusterModel

/// A kernel parameter of one network interface, such as `net.ipv4.conf.eth0.arp_ignore`. It exists as long as the interface does.
public struct InterfaceParameter: Hashable, Sendable {
    public var interface: String
    /// Relative to /proc/sys.
    public var path: String
    public var value: String

    /// Interface directories that exist in every network namespace from the start.
    private static let constant: Set<String> = ["all", "default", "lo"]

    /// - Parameter name: in sysctl(8) notation, in which dots and slashes are swapped relative to the path.
    /// - Returns: nil if the parameter belongs to no interface, or to one that always exists.
    public init?(name: String, value: String) {
        let path = String(name.map { $0 == "." ? "/" : $0 == "/" ? "." : $0 })
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 5, parts[0] == "net", ["conf", "neigh"].contains(parts[2]),
            !InterfaceParameter.constant.contains(String(parts[3])),
            !parts.contains(where: { ["", ".", ".."].contains($0) })
        else { return nil }
        self.init(interface: String(parts[3]), path: path, value: value)
    }

    private init(interface: String, path: String, value: String) {
        self.interface = interface
        self.path = path
        self.value = value
    }

    /// The kernel parameters that can be set before the interfaces exist.
    public static func others(in parameters: [String: String]) -> [String: String] {
        parameters.filter { InterfaceParameter(name: $0.key, value: $0.value) == nil }
    }

    /// Stands for the interface's name in Docker's option `com.docker.network.endpoint.sysctls`.
    public static let placeholder = "IFNAME"

    /// Parses that option's value: `net.ipv4.conf.IFNAME.log_martians=1,net.ipv4.conf.IFNAME.arp_ignore=1`.
    ///
    /// - Returns: nil if any entry does not have this form.
    public static func list(_ text: String, interface: String) -> [InterfaceParameter]? {
        var found: [InterfaceParameter] = []
        for part in text.split(separator: ",") {
            let pair = part.split(separator: "=", maxSplits: 1).map(String.init)
            guard pair.count == 2, let parameter = InterfaceParameter(name: pair[0], value: pair[1]),
                // `docker run --network` sends the placeholder in lower case.
                parameter.interface.uppercased() == placeholder
            else { return nil }
            let path = parameter.path.split(separator: "/").enumerated().map { $0 == 3 ? interface : String($1) }
            found.append(
                InterfaceParameter(interface: interface, path: path.joined(separator: "/"), value: parameter.value))
        }
        return found
    }
}

extension ContainerSpec {
    /// The sysctls that can be set only after the interfaces exist, sorted by name.
    public var interfaceParameters: [InterfaceParameter] {
        sysctls.sorted { $0.key < $1.key }.compactMap { InterfaceParameter(name: $0.key, value: $0.value) }
    }

    /// Whether its sysctls turn on forwarding. Its user then means it to route for its neighbours, under its own egress
    /// rule. A container that forwards only because it has NET_ADMIN opens no way for them.
    public var isGateway: Bool {
        sysctls["net.ipv4.ip_forward"] == "1" || sysctls["net.ipv4.conf.all.forwarding"] == "1"
    }
}
