import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives

/// Network routes besides those of ``ObjectKind``.
package enum NetworkRoute: SubjectRoute {
    case create, prune
    case connect(String), disconnect(String), makeAttachable(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post else { return nil }
        switch (path.count, path.last) {
        case (2, "create"): self = .create
        case (2, "prune"): self = .prune
        case (3, "connect"): self = .connect(path[1])
        case (3, "disconnect"): self = .disconnect(path[1])
        case (3, "attachable"): self = .makeAttachable(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        switch self {
        case .create: try await api.networkCreate(exchange)
        case .prune: try await api.networkPrune(exchange)
        case .connect(let name): try await api.networkConnect(name, exchange)
        case .disconnect(let name): try await api.networkDisconnect(name, exchange)
        case .makeAttachable(let name): try await api.makeAttachable(name)
        }
    }
}

/// Cluster networks, served by managers.
extension NodeAPI {
    func clusterCreate(_ request: Docker.NetworkCreate, warnings: [String]) async throws -> Response {
        let id = cluster.freshID()
        var asked = try NetworkSpec(request, from: try await configuration(for: request))
        if asked.hasIPv6, asked.ipv6Subnet == nil { asked.ipv6Subnet = .unique(id) }
        let spec = asked
        try ObjectName.check(spec.name, kind: "network", ends: "-_")
        if PredefinedNetwork(rawValue: spec.name) != nil {
            throw Failure(.permissionDenied, "operation is not permitted on predefined \(spec.name) network")
        }
        if let local = try await localNetworks(of: networks).first(where: { $0.Name == spec.name }) {
            throw Failure(
                .alreadyExists, "network with name \(spec.name) already exists on this node (\(local.Driver))")
        }
        if spec.isIngress {
            try await wait(atMost: EngineLimits.ingressRemovalWait) { tables in
                !tables.networks.sorted.contains { $0.spec.isIngress && $0.isRemoved }
            }
        }
        let network = ClusterModel.Network(id: NetworkID(value: id), spec: spec)
        let facts = spec.subnet == nil ? nil : await node.facts()
        try await write { tables in
            guard tables.network(named: spec.name) == nil else {
                throw Failure(.alreadyExists, "network with name \(spec.name) already exists")
            }
            for other in tables.networks.sorted {
                // Nodes support only one ingress network.
                if spec.isIngress, other.spec.isIngress {
                    throw Failure(
                        .alreadyExists,
                        other.isRemoved
                            ? "tasks of the removed ingress network (\(other.id)) are still stopping: try again in a moment, or "
                                + "remove lost nodes with \(Remedy.removeNode)"
                            : "ingress network (\(other.id)) is already present")
                }
                if other.isRemoved { continue }
                if let subnet = spec.subnet, let taken = other.allocation?.subnet ?? other.spec.subnet,
                    subnet.overlaps(taken)
                {
                    throw Failure(
                        .invalidArgument,
                        "IPAM.Config[0].Subnet: \(subnet) overlaps \(taken) of network \(other.spec.name)")
                }
                if let subnet = spec.ipv6Subnet, let taken = other.spec.ipv6Subnet, subnet.overlaps(taken) {
                    throw Failure(
                        .invalidArgument, "IPAM.Config: \(subnet) overlaps \(taken) of network \(other.spec.name)")
                }
            }
            if let facts {
                try NetworkAllocator(tables, hostRoutes: facts.subnets, routes: facts.routes).checkNodes(
                    spec, host: facts.hostname)
            }
            return [.create(.network(network))]
        }
        return try Reply.json(
            Docker.NetworkCreated(Id: network.id.description, Warning: warnings.joined(separator: "; ")),
            status: .created)
    }

    /// The local config-only network that the request names; nil if it names none.
    private func configuration(for request: Docker.NetworkCreate) async throws -> Docker.Network? {
        guard let name = request.ConfigFrom?.Network, !name.isEmpty else { return nil }
        guard let found = try await localNetwork(name), found.ConfigOnly else {
            throw Failure(
                .invalidArgument,
                "ConfigFrom: this node has no config-only network \(name): create it on each node first"
            )
        }
        return found
    }

    func overlayRemove(_ name: String) async throws {
        try await write { tables in
            let network = try Lookup.network(name, in: tables)
            try require(.whole, of: network.spec.labels[ClusterTask.stackLabel], "DELETE /networks/\(name)")
            if let user = tables.networkUsers[network.id] {
                throw Failure(.failedPrecondition, "network \(network.spec.name) is in use by \(user)")
            }
            return [network.removal]
        }
    }

    fileprivate func makeAttachable(_ name: String) async throws -> Response {
        try await write { tables in
            var network = try Lookup.network(name, in: tables)
            try require(.whole, of: network.spec.labels[ClusterTask.stackLabel], "POST /networks/\(name)/attachable")
            if network.spec.isIngress {
                throw Failure(.invalidArgument, "network \(name) is the ingress network, which cannot be attachable")
            }
            if network.spec.isAttachable { return [] }
            network.spec.isAttachable = true
            return [.update(.network(network), bySpec: true)]
        }
        return Reply.empty()
    }
}
