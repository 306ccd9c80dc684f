import ClusterModel
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

extension NodeNetwork {
    fileprivate func take(_ membership: ClusterNetwork.Membership, _ locals: [LocalNetwork], _ running: [LocalTask]) {
        part = Part(membership: membership)
        part?.view = Example.view
        self.locals = Dictionary(uniqueKeysWithValues: locals.map { ($0.id, $0) })
        tasks = Dictionary(uniqueKeysWithValues: running.map { ($0.task.id, $0) })
    }
}

/// Overlays and local networks with overlapping subnets. `shop` has 10.0.1.0/24, and the ingress network 10.0.9.0/24.
@Suite struct SubnetClashTests {
    private static func network(
        _ number: UInt8, _ name: String, _ third: UInt8, isDefault: Bool = false
    ) throws -> LocalNetwork {
        LocalNetwork(
            id: NetworkID(value: UInt128(number)), name: name,
            subnet: try #require(IPv4Network(address: IPv4Address(10, 0, third, 0), prefixLength: 24)),
            gateway: IPv4Address(10, 0, third, 1), isDefault: isDefault)
    }

    private static func container(_ number: UInt8, in networks: LocalNetwork...) -> LocalTask {
        let endpoints = networks.enumerated().map { index, network in
            let address = IPv4Address(value: network.subnet.address.value + UInt32(number))
            return LocalEndpoint(
                network: network.id, interface: "eth\(index)", address: address, mac: MACAddress(container: address),
                names: ["c\(number)"], isExit: index == 0)
        }
        let task = Example.task(number).task
        return LocalTask(task: task, place: .plain(LocalContainer(task: task, endpoints: endpoints)))
    }

    @Test func `A container is refused where its network shares addresses with another one in use`() async throws {
        let keys = try #require(KeyPair(secretBytes: [UInt8](repeating: 7, count: 32)))
        let membership = ClusterNetwork.Membership(
            cluster: ClusterID(value: 1), node: Example.node, underlayAddress: "192.0.2.1", dataPathPort: 4789,
            keys: keys)
        let (back, edge) = (try Self.network(5, "back", 1), try Self.network(6, "edge", 9))
        let node = NodeNetwork(runFolder: "/nowhere/network")
        func refusal(of new: LocalTask, beside running: LocalTask...) async -> String? {
            await node.take(membership, [back, edge], running)
            do { try await node.checkSubnets(of: new) } catch { return "\(error)" }
            return nil
        }
        let (task, plain) = (Example.task(21), Self.container(30, in: back))
        let refused = await refusal(of: task, beside: plain)
        #expect(refused?.contains("task web.21: the cluster's network shop (10.0.1.0/24) and this node's") == true)
        #expect(refused?.contains("own network back (10.0.1.0/24) share addresses") == true)
        let late = await refusal(of: plain, beside: task)
        #expect(late?.contains("network shop") == true && late?.contains("network back") == true)

        let (unused, ingress) = (await refusal(of: task), await refusal(of: task, beside: Self.container(31, in: edge)))
        #expect(unused == nil, "nobody is in back")
        #expect(ingress == nil, "the node is in the ingress network in any case")
        // Both networks are already in use, as a version without this check allowed.
        let changed = await refusal(of: Self.container(30, in: back, edge), beside: task, plain)
        #expect(changed == nil)
        let told = await node.subnetClashes([task, plain])
        #expect(told.map(\.overlay) == [Example.shop] && told.map(\.local) == [back.id])
    }

    @Test func `An unused local network yields to an overlapping network that is in use`() throws {
        let (back, bridge) = (try Self.network(5, "back", 20), try Self.network(6, "bridge", 1, isDefault: true))
        let locals = [back.id: back, bridge.id: bridge]
        func segments(_ running: LocalTask...) -> Set<LinkSegment> {
            let tasks = Dictionary(uniqueKeysWithValues: running.map { ($0.task.id, $0) })
            let state = DesiredState(view: Example.view, node: Example.node, tasks: tasks, locals: locals)
            return Set(state.networks.map(\.segment))
        }
        let (shop, ingress) = (LinkSegment.overlay(4097), LinkSegment.overlay(4096))
        let (inBack, inBridge) = (Self.container(30, in: back), Self.container(31, in: bridge))
        let (ofBack, ofBridge) = (LinkSegment.local(back.subnet.address), LinkSegment.local(bridge.subnet.address))
        #expect(segments(Example.task(21), inBack) == [shop, ingress, ofBack])
        #expect(segments(inBridge) == [ingress, ofBridge])
        #expect(segments(Example.task(21), inBridge) == [shop, ingress, ofBridge], "nobody loses what he has")
    }

    /// Managers reject overlays in these subnets.
    @Test func `The reserved node subnets are the uplink and local gateway subnets`() {
        let lone = IPv4Network(address: NetworkLimits.localGateway, prefixLength: NetworkLimits.localPrefix)
        #expect(NetworkSpec.nodeSubnets.map(\.description) == [NetworkLimits.uplinkNetwork, lone?.description])
    }
}
