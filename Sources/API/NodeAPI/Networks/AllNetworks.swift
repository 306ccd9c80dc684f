import Access
package import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives

extension ClusterModel.Network: ObjectKind, RemovableKind {
    private static let defaults: JSONValue = ["IPAM": ["Options": nil]]

    package static func list(_ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        let filters = try Filters(
            exchange.query, allowed: ["id", "name", "label", "driver", "scope", "type", "dangling"])
        let (allowsID, allowsName) = (filters.pattern("id"), filters.pattern("name"))
        let isDangling = try filters.boolean("dangling")
        try filters.check("scope", among: ["global", "local", "swarm"])
        try filters.check("type", among: ["builtin", "custom"])
        let found = try await api.entries().filter { entry in
            let network = entry.network
            return allowsID(network.Id) && allowsName(network.Name)
                && filters.allowsLabels("label", network.Labels) && filters.allowsExact("driver", network.Driver)
                && filters.allowsExact("scope", network.Scope)
                && filters.allowsExact("type", entry.isPredefined ? "builtin" : "custom")
                && (isDangling == nil || isDangling == !entry.isUsed)
        }
        let tables = api.caller.isAdministrator ? nil : try await api.clusterTables()
        return try Reply.json(
            try found.compactMap { entry -> JSONValue? in
                guard var network = api.shown(entry.network, in: tables) else { return nil }
                // Only `inspect` lists the containers.
                network.Containers = [:]
                return try JSONValue(encoding: network).completed(with: defaults)
            })
    }

    package static func inspect(_ name: String, _ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        let network = try await find(name, exchange, by: api)
        let tables = api.caller.isAdministrator ? nil : try await api.clusterTables()
        guard let shown = api.shown(network, in: tables) else {
            throw api.refuse(.outline, of: network.Labels[ClusterTask.stackLabel], "GET /networks/\(name)")
        }
        guard !exchange.target.isOlder(thanMinor: 52), let status = try await api.addressStatus(of: network) else {
            return try Reply.json(shown, defaults: defaults)
        }
        return try Reply.json(shown, defaults: defaults.completed(with: ["Status": status]))
    }

    private static func find(_ name: String, _ exchange: Exchange, by api: NodeAPI) async throws -> Docker.Network {
        let scope = exchange.query["scope"].flatMap { $0.isEmpty ? nil : $0 }
        if scope == nil || scope == "local", let local = try await api.localNetwork(name) {
            return try await api.withTasks(local)
        }
        guard scope == nil || scope == "swarm" else { throw Failure(.notFound, "network \(name) not found") }
        return try await api.overlay(name, isAsked: scope == "swarm", isVerbose: exchange.query.flag("verbose"))
    }

    package static func remove(_ name: String, _ exchange: Exchange, by api: NodeAPI) async throws -> Response {
        if let local = try await api.localNetwork(name) {
            try api.requireAdministrator("the removal of a node's network")
            guard local.Scope == "local" else {
                throw Failure(
                    .permissionDenied, "network \(local.Name) belongs to the cluster: remove it on a manager")
            }
            try await api.networks.remove(local.Id)
        } else if try await api.clusterTables() == nil {
            throw Failure(.notFound, "network \(name) not found")
        } else {
            try await api.overlayRemove(name)
        }
        return Reply.empty(.noContent)
    }
}

/// This node's local networks and, on a manager, the cluster's.
extension NodeAPI {
    /// A network, and whether containers or services use it.
    fileprivate struct Entry {
        var network: Docker.Network
        var isUsed: Bool
        /// One of Docker's predefined networks.
        var isPredefined: Bool
    }

    fileprivate func entries(onlyLocal: Bool = false) async throws -> [Entry] {
        var found = try await localNetworks(of: networks).map { network in
            let isPredefined = Docker.predefinedNetworks.contains(network.Name)
            return Entry(
                network: network,
                // Only a manager may remove a cluster network, so the node's view of one counts as used.
                isUsed: isPredefined || network.Scope != "local" || !network.Containers.isEmpty,
                isPredefined: isPredefined)
        }
        if !onlyLocal, let tables = try await clusterTables() {
            let used = tables.networkUsers
            found += tables.networks.sorted.filter { !$0.isRemoved }.map { network in
                Entry(network: Docker.Network(network), isUsed: used[network.id] != nil, isPredefined: false)
            }
        }
        return found
    }

    /// Finds a network of this node by id, name or id prefix; nil if there is none.
    func localNetwork(_ text: String) async throws -> Docker.Network? {
        let all = try await localNetworks(of: networks)
        if let exact = all.first(where: { $0.Id == text }) ?? all.first(where: { $0.Name == text }) { return exact }
        // The name of a cluster network takes precedence over a local id prefix.
        if let tables = try await clusterTables(), tables.network(named: text) != nil { return nil }
        let found = text.isEmpty ? [] : all.filter { $0.Id.hasPrefix(text) }
        guard found.count <= 1 else {
            throw Failure(.invalidArgument, "network \(text) is ambiguous (\(found.count) matches found on ID)")
        }
        return found.first
    }

    // MARK: Changes

    func networkCreate(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.NetworkCreate.self)
        let (request, warnings) = (body.value, try body.warnings())
        let isForCluster = request.Scope == "swarm" || request.Ingress == true
        let driver = request.Driver.flatMap { $0.isEmpty ? nil : $0 } ?? (isForCluster ? "overlay" : "bridge")
        let isLocal = request.ConfigOnly == true || driver == "bridge" || driver == "macvlan" && !isForCluster
        guard isLocal else { return try await clusterCreate(request, warnings: warnings) }
        try requireAdministrator("the creation of a node's network")
        let tables = try await clusterTables()
        if let name = request.Name, tables?.network(named: name) != nil {
            throw Failure(.alreadyExists, "network with name \(name) already exists in the cluster")
        }
        let created = try await networks.create(request, besides: tables.map(Self.overlaySubnets) ?? [])
        return try Reply.json(
            Docker.NetworkCreated(
                Id: created.id, Warning: (warnings + created.warnings).joined(separator: "; ")), status: .created)
    }

    private static func overlaySubnets(_ tables: ClusterTables) -> [(subnet: IPv4Network, owner: String)] {
        tables.networks.sorted.filter { $0.spec.isOverlay && !$0.isRemoved }.compactMap { network in
            guard let subnet = network.allocation?.subnet ?? network.spec.subnet else { return nil }
            return (subnet: subnet, owner: "the cluster's network \(network.spec.name)")
        }
    }

    /// Removes unused networks, both local and cluster-wide, as Docker does.
    func networkPrune(_ exchange: Exchange) async throws -> Response {
        let filters = try Filters(exchange.query, allowed: ["until", "label", "label!"])
        let until = try filters["until"].map { try Query.timeOrAge($0, "filters.until", now: cluster.now()) }.min()
        var removed: [String] = []
        // Full disks can cost the managers their majority. `system prune` must then get past networks to the images.
        var result = Docker.NetworksPruned(NetworksDeleted: nil)
        let membership = await cluster.membership()
        if membership.isDiskFull, isManaging(membership) {
            do { _ = try await tablesWithTimeout() } catch {
                result.Warnings = ["the cluster's networks were not pruned: \(error)"]
            }
        }
        for entry in try await entries(onlyLocal: result.Warnings != nil) where !entry.isUsed {
            let network = entry.network
            // Never prune config-only and ingress networks, as in Docker. A macvlan network of the cluster may need a
            // config-only network on this node.
            if network.ConfigOnly || network.Ingress { continue }
            let isLater = until.map { until in Timestamp(rfc3339: network.Created).map { $0 > until } ?? true } ?? false
            guard !isLater, filters.allowsLabels("label", network.Labels),
                filters.lacksLabels("label!", network.Labels)
            else { continue }
            do {
                if network.Scope == "local" {
                    try await networks.remove(network.Id)
                } else {
                    try await overlayRemove(network.Id)
                }
                removed.append(network.Name)
            } catch let failure as Failure
                where [.notFound, .permissionDenied, .failedPrecondition].contains(failure.code)
            {
                // The network was removed or came into use in the meantime.
                continue
            }
        }
        if !removed.isEmpty { result.NetworksDeleted = removed }
        return try Reply.json(result, defaults: ["NetworksDeleted": nil])
    }

    // MARK: Containers

    func networkConnect(_ name: String, _ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.NetworkConnect.self).value
        let id = try await network(name, for: body.Container)
        try await rejectSharedNetworkNamespace(body.Container ?? "")
        try await networks.connect(body.Container ?? "", to: id, body.EndpointConfig ?? Docker.EndpointSettings())
        return Reply.empty()
    }

    func networkDisconnect(_ name: String, _ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.NetworkDisconnect.self).value
        let id = try await network(name, for: body.Container)
        try await networks.disconnect(body.Container ?? "", from: id, force: body.Force ?? false)
        return Reply.empty()
    }

    /// Resolves the network of a connect or disconnect request.
    ///
    /// - Returns: its id, or `name` unchanged if it is not found.
    private func network(_ name: String, for container: String?) async throws -> String {
        guard container?.isEmpty == false else { throw Failure(.invalidArgument, "Container is missing") }
        try await refuseTask(container ?? "", for: name)
        if let local = try await localNetwork(name) { return local.Id }
        if let tables = try await clusterTables() {
            do throws(Failure) {
                return try Lookup.network(name, in: tables).id.description
            } catch { if error.code != .notFound { throw error } }
        }
        // An unknown name is passed on: the node may resolve it with the managers, or a container may be disconnecting
        // from a removed network.
        return name
    }
}

extension Docker {
    /// Networks that always exist.
    static let predefinedNetworks: Set = ["bridge", "host", "none"]
}
