public import ClusterModel
public import ContainerRuntime
import LaunchProtocol
import LinuxSystem
import Logging
import Primitives
import SettingParsers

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

    fileprivate static func text(_ path: String) -> String { (try? File.readText(path)) ?? "" }
}

/// Decides when the resolv.conf of a container in the host's network follows the node's.
struct NodeResolverCopy {
    let dns: DNSConfig
    /// The container's file as swarmd has last seen or written it; nil until it has equalled the node's.
    private(set) var written: String?

    /// The container's new file. One that its program has edited stays, unless it has no name server.
    mutating func updated(_ present: String, node: String) -> String {
        func hasServer(_ text: String) -> Bool { text.split(separator: "\n").contains { $0.hasPrefix("nameserver") } }
        let wanted = dns.text(over: node)
        // A DHCP client may empty the node's file for a moment.
        guard present == wanted || hasServer(wanted) && (present == written || !hasServer(present)) else {
            return present
        }
        written = wanted
        return wanted
    }
}

extension ContainerHost {
    /// Passes changes of the node's resolv.conf on to a container in the host's network, until the task is cancelled.
    public func followResolverOfNode(in container: Container, _ dns: DNSConfig) async {
        var copy = NodeResolverCopy(dns: dns)
        var known: String?
        repeat {
            let node = ContainerConfiguration.text("/etc/resolv.conf")
            if node == known { continue }
            known = node
            do throws(Failure) {
                try OwnHostLines.rewrite(in: runtime.folder(of: container.id), "resolv.conf") {
                    copy.updated($0, node: node)
                }
            } catch { log.warning("container \(container.id) keeps its former name servers: \(error)") }
        } while (try? await PollTimer.wait(WorkerLimits.resolverPollInterval)) != nil
    }
}
