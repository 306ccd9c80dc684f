import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

extension NodeNetwork {
    fileprivate func take(_ membership: ClusterNetwork.Membership) {
        awaited = []
        part = Part(membership: membership)
    }

    fileprivate func take(_ lans: [String: ParentLAN], _ view: NetworkView?, _ tasks: [TaskID: LocalTask]) {
        self.lans = lans
        self.tasks = tasks
        part?.view = view
    }
}

@Suite struct VLANTests {
    @Test func `A VLAN interface name is parsed into parent and tag`() {
        #expect(VLANInterface("eth0.50")?.parent == "eth0" && VLANInterface("eth0.50")?.id == 50)
        // A nested VLAN.
        #expect(VLANInterface("eth0.50.7")?.parent == "eth0.50")
        for name in ["eth0", "eth0.", ".50", "eth0.0", "eth0.4095", "eth0.050", "eth0.+5", "eth0.lan", "eth0.65586"] {
            #expect(VLANInterface(name) == nil, "\(name)")
        }
    }

    @Test func `Only VLAN interfaces created by swarmd are removed, and only when unused`() {
        func link(_ name: String, kind: String? = "vlan", alias: String? = "swarm") -> NetworkLink {
            NetworkLink(index: 7, name: name, kind: kind, alias: alias)
        }
        let links = [
            link("eth0", kind: nil, alias: nil), link("eth0.50"), link("eth0.51"), link("eth0.52", alias: nil),
            link("eth0.53", alias: "office"), link("br0", kind: "bridge"),
        ]
        #expect(VLANInterface.unneeded(links, ["eth0.50"]) == ["eth0.51"])
        #expect(VLANInterface.unneeded(links, ["eth0.51.7"]) == ["eth0.50"], "it would take the inner one along")
    }

    @Test func `An interface is needed while a network names it, or containers may be on it`() async throws {
        let network = NodeNetwork(runFolder: "/nowhere/network")
        let early = await network.neededParents
        #expect(early == nil, "networks and containers are still to be told")
        let keys = try #require(KeyPair(secretBytes: [UInt8](repeating: 7, count: 32)))
        await network.take(
            ClusterNetwork.Membership(
                cluster: ClusterID(value: 1), node: Example.node, underlayAddress: "192.0.2.1", dataPathPort: 4789,
                keys: keys))
        let lans = ["office": ParentLAN(parent: "eth0.50")]
        var view = Example.view
        view.networks[0].spec.configuration = "office"
        func needed(
            _ lans: [String: ParentLAN], _ view: NetworkView?, _ tasks: [TaskID: LocalTask] = Example.tasks
        ) async -> Set<String>? {
            await network.take(lans, view, tasks)
            return await network.neededParents
        }
        let (named, idle, nameless, unknown) = (
            await needed(lans, view), await needed([:], view, [:]), await needed([:], view), await needed(lans, nil)
        )
        #expect(named == ["eth0.50"] && idle == [])
        #expect(nameless == nil && unknown == nil)
    }

    private struct Steps: Sendable {
        var withoutParent: NetworkLink?
        var made: NetworkLink?
        var kept: NetworkLink?
        var removed: NetworkLink?
        /// The error on a kernel without VLAN support.
        var refusal: String?
    }

    @Test(.enabled(if: getuid() == 0, "links need root"))
    func `An interface is made where it is missing, and removed when no network names it`() async throws {
        let thread = try NamespaceThread()
        try thread.start(name: "vlan")
        defer { thread.stop() }
        let steps = try await thread.run { () throws -> Steps in
            // The namespace is destroyed when the thread exits.
            try Namespaces.network.unshare()
            var steps = Steps()
            var netlink = try NetlinkSocket()
            try netlink.perform([
                .createVeth(name: "eth0", mtu: 1_500, peer: VethPeer(name: "other", mtu: 1_500)),
                .changeLink("eth0", up: true),
            ])
            steps.withoutParent = try VLANInterface.link(named: "eth1.50", &netlink)
            do { steps.made = try VLANInterface.link(named: "eth0.50", &netlink) } catch let failure as Failure {
                steps.refusal = failure.message
                return steps
            }
            try VLANInterface.remove(besides: ["eth0.50"])
            steps.kept = try netlink.link(named: "eth0.50")
            try VLANInterface.remove(besides: [])
            steps.removed = try netlink.link(named: "eth0.50")
            return steps
        }
        #expect(steps.withoutParent == nil)
        if let refusal = steps.refusal {
            #expect(refusal.contains("(module 8021q)") && !File.exists("/proc/net/vlan"), "\(refusal)")
        } else {
            #expect(steps.made?.kind == "vlan" && steps.made?.isUp == true)
            #expect(steps.kept == steps.made && steps.removed == nil)
        }
    }
}
