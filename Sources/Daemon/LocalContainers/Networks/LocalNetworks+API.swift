package import ClusterModel
package import DockerSchema
import EnginePorts
import LinuxSystem
import NodeNetwork
package import Primitives
import WorkerNode

extension LocalNetworks: NetworkPort {
    package func unguardedPorts() async -> [UnguardedPorts] { await machine.unguardedPorts(isUrgent: true) }
    package func takenPorts(among ports: [PortConfig]) async -> [TakenPort] { await machine.takenPorts(among: ports) }

    package func networks() -> [Docker.Network] {
        let others = (tasks.current?.knownNetworks ?? []).filter { table.networks[$0.id.description] == nil }
        return table.sorted.map { table.shown($0) } + others.filter { !$0.isRemoved }.map { Docker.Network($0) }
    }

    package func create(
        _ request: Docker.NetworkCreate, besides taken: [(subnet: IPv4Network, owner: String)]
    ) async throws -> (id: String, warnings: [String]) {
        let name = request.Name ?? ""
        // Fetch host routes and cluster subnets first, because there must be no suspension between the checks and the
        // insertion. A macvlan network shares the host's subnet, so routes are no conflict for it.
        let isOnLAN = request.Driver == NetworkDefinition.Kind.macvlan.rawValue
        let routes = try isOnLAN ? [] : NodeNetwork.hostSubnets()
        var others =
            routes.map { (subnet: $0, owner: "a route of this machine") }
            + (await machine.clusterSubnets()).map { (subnet: $0.subnet, owner: "the cluster's network \($0.name)") }
        if !isOnLAN {
            others += taken
            others += NetworkSpec.nodeSubnets.map { (subnet: $0, owner: "this machine's link to its containers") }
        }
        let othersIPv6 = (await machine.clusterIPv6Subnets()).map {
            (subnet: $0.subnet, owner: "the cluster's network \($0.name)")
        }
        if NetworkDefinition.predefinedNames.contains(name) || name == "default" {
            throw Failure(.permissionDenied, "operation is not permitted on predefined \(name) network")
        }
        guard !name.isEmpty, name.utf8.count <= LocalNetworkLimits.nameBytes, !name.contains(where: \.isWhitespace)
        else {
            throw Failure(.invalidArgument, "Name: \"\(name)\" is not a network's name")
        }
        guard !table.networks.values.contains(where: { $0.name == name }) else {
            throw Failure(.alreadyExists, "network with name \(name) already exists")
        }
        guard table.networks.count < LocalNetworkLimits.networks else {
            throw Failure(
                .resourceExhausted, "this machine has \(table.networks.count) networks: remove those that nothing uses")
        }
        let network = try NetworkDefinition(
            request, id: LocalNetworks.freshID(), now: Clock.wallTime, besides: table.subnets + others,
            table.ipv6Subnets + othersIPv6, from: try configuration(for: request),
            pools: AddressPlan.candidates(ownRoutes: Self.readRoutes(log) ?? routes, clusterRoutes: clusterRoutes))
        try network.checkIPv6Routes()
        try records.save(network)
        table.add(network)
        try await machine.update(table.locals, lans: table.lans)
        publish("create", network)
        return (network.id, network.warnings)
    }

    private func configuration(for request: Docker.NetworkCreate) throws(Failure) -> NetworkDefinition? {
        guard let name = request.ConfigFrom?.Network, !name.isEmpty else { return nil }
        let found = try table.network(name)
        guard found.isConfigOnly else {
            throw Failure(.invalidArgument, "ConfigFrom: network \(name) is not config-only")
        }
        return found
    }

    /// 256 random bits.
    private static func freshID() -> String {
        Hexadecimal.text(of: (0..<32).map { _ in UInt8.random(in: .min ... .max) })
    }

    package func remove(_ id: String) async throws {
        let before = table
        let network = try table.network(id)
        try table.remove(id)
        do {
            try records.remove(network)
        } catch {
            table = before
            throw error
        }
        try await machine.update(table.locals, lans: table.lans)
        publish("destroy", network)
    }

    package func connect(_ container: String, to id: String, _ settings: Docker.EndpointSettings) async throws {
        try await connect(try table.container(container), to: id, settings)
    }

    package func disconnect(_ container: String, from id: String, force: Bool) async throws {
        do {
            try await disconnect(try table.container(container), from: id)
        } catch let failure as Failure where force && [.notFound, .permissionDenied].contains(failure.code) { return }
    }
}
