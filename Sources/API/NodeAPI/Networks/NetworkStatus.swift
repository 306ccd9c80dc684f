import ClusterModel
import ClusterState
import DockerSchema
import EngineCore
import EnginePorts
import Orchestration
import Primitives

extension NodeAPI {
    /// The `Status` of API 1.52. Nil for a cluster network on a worker, which does not know other nodes' addresses.
    func addressStatus(of network: Docker.Network) async throws -> JSONValue? {
        if network.Scope == "swarm" {
            guard let id = NetworkID(network.Id), let tables = try await clusterTables() else { return nil }
            return network.IPAM.status(given: tables.addressesInUse(in: id))
        }
        var texts = network.Containers.values.map { String($0.IPv4Address.prefix { $0 != "/" }) }
        // A stopped container keeps its static address.
        texts += try await containers.containers().compactMap { $0.networks[network.Name]?.IPAMConfig?.IPv4Address }
        return network.IPAM.status(given: texts.compactMap { IPv4Address($0) })
    }
}

extension Docker.IPAM {
    /// Counts the used and the free addresses of each subnet. Reserved addresses count as used.
    func status(given: [IPv4Address]) -> JSONValue {
        func counts(used: Int, free: Int) -> JSONValue {
            ["IPsInUse": .integer(Int64(used)), "DynamicIPsAvailable": .integer(Int64(free))]
        }
        var subnets: [String: JSONValue] = [:]
        let configs = Config ?? []
        for config in configs {
            guard let subnet = IPv4Network(config.Subnet ?? "") else { continue }
            let reserved = [config.Gateway ?? ""] + Array((config.AuxiliaryAddresses ?? [:]).values)
            var used: Set<IPv4Address> = [subnet.address, subnet.broadcast]
            used.formUnion((given + reserved.compactMap { IPv4Address($0) }).filter { subnet.contains($0) })
            let range = IPv4Network(config.IPRange ?? "") ?? subnet
            let size = Int(range.broadcast.value - range.address.value) + 1
            let free = size - used.count { range.contains($0) }
            subnets[subnet.description] = counts(used: used.count, free: free)
            // Each IPv6 address comes with an IPv4 address, but IPv6 has no broadcast address.
            for ipv6 in configs.compactMap({ IPv6Network($0.Subnet ?? "") }) {
                subnets[ipv6.description] = counts(used: used.count - 1, free: free)
            }
        }
        return ["IPAM": ["Subnets": .object(subnets)]]
    }
}
