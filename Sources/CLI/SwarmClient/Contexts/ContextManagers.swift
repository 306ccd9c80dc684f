package import DockerSchema

/// The managers of a context's cluster, by which it is reached without the context's own host. Pure.
package struct ContextManagers: Codable, Hashable, Sendable {
    struct Manager: Codable, Hashable, Sendable {
        var node: String
        /// The advertised address, without its port.
        var host: String
    }

    static let currentVersion = 1

    var version = ContextManagers.currentVersion
    /// The context's address. After `docker context update` has changed that, the rest does not apply.
    var address: String
    /// The ID of the node at that address.
    var node: String
    var cluster: String
    /// The cluster's user as whom the context acts; nil for an account of the machine.
    var user: String?
    var managers: [Manager] = []
    /// The addresses of an invitation that no manager advertises, such as public names.
    var invited: [String] = []

    /// Returns nil unless the daemon is a manager with a leader.
    package init?(address: String, _ swarm: Docker.SwarmInfo, user: String?) {
        guard let cluster = swarm.Cluster?.ID else { return nil }
        (self.address, node, self.cluster, self.user) = (address, swarm.NodeID, cluster, user)
        update(from: swarm)
    }

    mutating func update(from swarm: Docker.SwarmInfo) {
        managers = (swarm.RemoteManagers ?? []).map { Manager(node: $0.NodeID, host: AddressText.split($0.Addr).host) }
            .filter { AddressText.isValid($0.host) }.sorted { $0.node < $1.node }
    }

    /// The other managers' addresses, in the order in which they are tried.
    ///
    /// - Parameter login: returns the login by which this user last reached a node.
    func alternatives(login: (String) -> SSHDestination?) -> [String] {
        let others = managers.filter { $0.node != node }
        var found: [String] = []
        if address.hasPrefix(SSHDestination.scheme), let own = try? SSHDestination(address) {
            for manager in others {
                var advertised = own
                advertised.host = manager.host
                var destination = login(manager.node) ?? advertised
                // A stored login is an administrator's.
                if user != nil { destination.user = own.user ?? SSHDestination.usersAccount }
                found.append(SSHDestination.scheme + destination.name)
            }
        } else if let port = AddressText.split(address).port {
            found = invited + others.map { "tcp://" + ($0.host.contains(":") ? "[\($0.host)]" : $0.host) + ":\(port)" }
        }
        var seen: Set = [address]
        return Array(found.filter { seen.insert($0).inserted }.prefix(FailoverLimits.alternatives))
    }

    /// Keeps an invitation's addresses. Advertised ones are left out, so that they go when their manager does.
    package mutating func keep(invited addresses: [String]) {
        invited = []
        let advertised = alternatives { _ in nil }
        invited = addresses.filter { $0 != address && !advertised.contains($0) }
    }
}

enum FailoverLimits {
    /// Other managers that one search tries.
    static let alternatives = 8
    /// Timeout of ssh's connection and key exchange, while another manager is left to try.
    static let connectSeconds = 5
    /// Timeout of a daemon's description of itself. A manager without a leader takes 3 s for it.
    static let probeSeconds: Int64 = 8
    /// A read without an answer for this long starts a search. If its manager is well, it is sent again without a timeout.
    static let silenceSeconds: Int64 = 15
    /// Pause after a search that has found no other manager.
    static let searchIntervalSeconds = 5
}
