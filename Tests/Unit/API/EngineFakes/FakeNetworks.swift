public import ClusterModel
public import DockerSchema
public import EnginePorts
public import Primitives

/// A node's local networks in memory, including Docker's three predefined ones, for one container: `web`.
public actor FakeNetworks: NetworkPort {
    private var all: [Docker.Network] = [("bridge", "bridge"), ("host", "host"), ("none", "null")].map { name, driver in
        FakeNetworks.network(name, driver, digit: name.prefix(1) == "b" ? "b" : name.prefix(1) == "h" ? "8" : "0")
    }
    public static let container = String(repeating: "c", count: 64)

    public init() {}

    private static func network(_ name: String, _ driver: String, digit: Character) -> Docker.Network {
        Docker.Network(
            Name: name, Id: String(repeating: digit, count: 64), Created: "2026-09-01T00:00:00Z", Scope: "local",
            Driver: driver)
    }

    public func unguardedPorts() -> [UnguardedPorts] { [] }
    public func takenPorts(among ports: [PortConfig]) -> [TakenPort] { [] }

    public func networks() -> [Docker.Network] { all }

    public func create(
        _ request: Docker.NetworkCreate, besides taken: [(subnet: IPv4Network, owner: String)]
    ) throws -> (id: String, warnings: [String]) {
        let name = request.Name ?? ""
        let asked = (request.IPAM?.Config ?? []).compactMap { $0.Subnet.flatMap { IPv4Network($0) } }
        if let other = taken.first(where: { other in asked.contains { $0.overlaps(other.subnet) } }) {
            throw Failure(.permissionDenied, "\(other.subnet) is of \(other.owner)")
        }
        guard !all.contains(where: { $0.Name == name }) else {
            throw Failure(.alreadyExists, "network with name \(name) already exists")
        }
        let digits = Array("123456789adef")
        var network = FakeNetworks.network(name, "bridge", digit: digits[all.count % digits.count])
        network.Labels = request.Labels ?? [:]
        network.ConfigOnly = request.ConfigOnly ?? false
        all.append(network)
        return (network.Id, [])
    }

    private func index(_ id: String) throws -> Int {
        guard let index = all.firstIndex(where: { $0.Id == id }) else {
            throw Failure(.notFound, "network \(id) not found")
        }
        return index
    }

    public func remove(_ id: String) throws { all.remove(at: try index(id)) }

    public func connect(_ container: String, to id: String, _ settings: Docker.EndpointSettings) throws {
        guard container == "web" else { throw Failure.noSuchContainer(container) }
        all[try index(id)].Containers[FakeNetworks.container] = Docker.NetworkMember(
            Name: "web", EndpointID: "e", MacAddress: "02:42:ac:12:00:02",
            IPv4Address: (settings.IPAMConfig?.IPv4Address ?? "172.18.0.2") + "/16")
    }

    public func disconnect(_ container: String, from id: String, force: Bool) throws {
        let former = all[try index(id)].Containers.removeValue(forKey: FakeNetworks.container)
        if former == nil, !force {
            throw Failure(.permissionDenied, "container \(container) is not connected to network \(id)")
        }
    }
}
