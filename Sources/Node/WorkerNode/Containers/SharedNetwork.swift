public import ClusterModel
public import ContainerRuntime
import LaunchProtocol
import LinuxSystem

/// Containers without a network of their own.
extension ContainerConfiguration {
    /// Configures name resolution according to the container's network.
    ///
    /// - Parameters:
    ///   - network: the predefined network that it uses, if any.
    ///   - resolverFile: the resolv.conf for a container with its own interfaces.
    public mutating func takeNames(in network: PredefinedNetwork?, _ spec: ContainerSpec, resolverFile: String) {
        switch network {
        case .host:
            namespaces.network = .host
            takeNamesOfNode(spec)
        case .loopback: takeResolverOfNode(spec.dns)
        case .bridge, nil: self.resolverFile = resolverFile
        }
    }

    /// In the host's network, a container resolves names as the host does.
    private mutating func takeNamesOfNode(_ spec: ContainerSpec) {
        takeResolverOfNode(spec.dns)
        hostsFile = ContainerConfiguration.text("/etc/hosts") + spec.hosts.map { $0 + "\n" }.joined()
        if spec.hostname.isEmpty { hostname = ContainerConfiguration.hostnameOfNode }
    }

    private mutating func takeResolverOfNode(_ dns: DNSConfig) {
        resolverFile = dns.text(over: ContainerConfiguration.text("/etc/resolv.conf"))
    }

    public static var hostnameOfNode: String { text("/proc/sys/kernel/hostname").filter { !$0.isWhitespace } }

    private static func text(_ path: String) -> String { (try? File.readText(path)) ?? "" }
}
