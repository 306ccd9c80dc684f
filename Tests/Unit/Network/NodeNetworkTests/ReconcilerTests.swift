import ClusterModel
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives
import Testing

@testable import NodeNetwork

@Suite struct ReconcilerTests {
    private let desired = DesiredState(view: Example.view, node: Example.node, tasks: Example.tasks)

    /// Applies reconcile steps as the kernel would.
    private struct FakeKernel {
        var observed = ObservedState(links: [
            NetworkLink(index: 1, name: "lo"), NetworkLink(index: 2, name: "uplink", kind: "veth"),
        ])
        var next: Int32 = 3

        mutating func perform(_ step: ReconcileStep) {
            switch step {
            case .deleteLink(let name):
                // Deleting a link also deletes its routes.
                let gone = observed.links.filter { $0.name == name }.map(\.index)
                observed.routes.removeAll { gone.contains($0.link) }
                observed.links.removeAll { $0.name == name }
            case .closeTAP(let vni): observed.openTAPs.remove(vni)
            case .createBridge(let network):
                add(
                    NetworkLink(
                        index: next, name: network.bridge, mac: network.mac, mtu: network.mtu, isUp: false,
                        kind: "bridge"))
            case .changeLink(let name, let mac, let mtu, let master, let up):
                guard let index = observed.links.firstIndex(where: { $0.name == name }) else { return }
                if let mac { observed.links[index].mac = mac }
                if let mtu { observed.links[index].mtu = mtu }
                if let master { observed.links[index].master = master }
                observed.links[index].isUp = up
            case .addAddress(let address, _): observed.addresses.append(address)
            case .removeAddress(let address, _): observed.addresses.removeAll { $0 == address }
            case .setRoute(let route): observed.routes.append(route)
            case .removeRoute(let route): observed.routes.removeAll { $0 == route }
            case .openTAP(let vni, let name, _):
                if !observed.links.contains(where: { $0.name == name }) {
                    add(NetworkLink(index: next, name: name, isUp: false, kind: "tun"))
                }
                observed.openTAPs.insert(vni)
            case .attach(let endpoint, let bridge):
                add(
                    NetworkLink(
                        index: next, name: endpoint.link, mtu: endpoint.mtu, master: bridge, kind: "veth",
                        alias: endpoint.task.description))
            }
        }

        private mutating func add(_ link: NetworkLink) {
            observed.links.append(link)
            next += 1
        }

        /// Reconciles until nothing is left to do, and returns the number of rounds.
        mutating func settle(_ desired: DesiredState) -> Int {
            for round in 0..<20 {
                let steps = Reconciler.plan(desired, observed)
                if steps.isEmpty { return round }
                for step in steps { perform(step) }
            }
            return 20
        }
    }

    @Test func `An empty namespace converges within the round limit`() {
        var kernel = FakeKernel()
        #expect(kernel.settle(desired) <= NetworkLimits.reconcileRounds)
        let names = kernel.observed.links.map(\.name).sorted()
        #expect(
            names == [
                "br001000", "br001001", "c0010000a000915", "c0010010a000115", "lo", "tap001000", "tap001001", "uplink",
            ])
    }

    /// An internal network provides no default route; Docker's `bridge` does.
    @Test func `A task in the bridge network gets an extra interface with the default route`() {
        var task = Example.task(21)
        let others = DesiredState(view: Example.view, node: Example.node, tasks: [task.task.id: task]).endpoints
        #expect(others.map(\.name) == ["eth0", "eth1"] && others.compactMap(\.gateway).count == 1)
        task.place = .lone(IPv4Address(169, 254, 60, 2))
        let state = DesiredState(view: Example.view, node: Example.node, tasks: [task.task.id: task])
        #expect(state.endpoints.map(\.name) == ["eth0", "eth1", "eth2"])
        #expect(state.endpoints.map(\.gateway) == [nil, nil, NetworkLimits.localGateway])
        #expect(state.networks.contains { $0.segment == .lone })
    }

    /// The link is in the container's namespace. The node's namespace has neither a link nor a bridge for it.
    @Test func `A macvlan network leads to the LAN that this node's configuration names`() throws {
        var view = Example.view
        view.networks[0].spec.configuration = "office"
        #expect(try StoredView.decode(StoredView.encode(view)) == view)
        #expect(OverlayTables(view: view, node: Example.node).networks.count == view.networks.count - 1)
        let lans = ["office": ParentLAN(parent: "eth7")]
        let state = DesiredState(view: view, node: Example.node, tasks: Example.tasks, lans: lans)
        #expect(state.lanEndpoints.map(\.segment) == [.lan("eth7")] && state.lanEndpoints.map(\.name) == ["eth1"])
        #expect(state.lanEndpoints.first?.gateway == IPv4Address(10, 0, 1, 1))
        #expect(state.endpoints.count == 1 && state.networks.count == 1)
        var task = Example.task(21, ports: [PortConfig(targetPort: 80, publishedPort: 81, mode: .host)])
        task.task.networks.removeFirst()
        let ports = PortTable(view: view, node: Example.node, tasks: [task.task.id: task])
        #expect(!ports.ports.contains { $0.port == 81 }, "the node does not reach it there")
    }

    @Test func `A local network has routes instead of an address, and they are removed with it`() throws {
        let subnet = try #require(IPv4Network("172.18.0.0/16"))
        let network = LocalNetwork(
            id: NetworkID(value: 5), name: "back", subnet: subnet, gateway: IPv4Address(172, 18, 0, 1))
        let web = LocalContainer(
            task: Example.task(7).task,
            endpoints: [
                LocalEndpoint(
                    network: network.id, interface: "eth0", address: IPv4Address(172, 18, 0, 2),
                    mac: MACAddress(value: 0x0242_0000_0001), names: ["web"], isExit: true)
            ])
        let state = DesiredState(
            view: nil, node: nil, tasks: [web.task.id: LocalTask(task: web.task, place: .plain(web))],
            locals: [network.id: network])
        var kernel = FakeKernel()
        #expect(kernel.settle(state) <= NetworkLimits.reconcileRounds)
        #expect(kernel.observed.links.map(\.name).sorted() == ["lanac120000", "lo", "plainac120002", "uplink"])
        #expect(kernel.observed.addresses.isEmpty)
        #expect(kernel.observed.routes.map(\.destination.description) == ["172.18.0.0/16", "172.18.0.1/32"])
        // The bridge may be kept until the next container starts, and the previous container's link disappears by
        // itself.
        var between = DesiredState(view: nil, node: nil, tasks: [:], locals: [network.id: network], kept: [network.id])
        between.departing = ["plainac120002"]
        #expect(Reconciler.plan(between, kernel.observed).isEmpty)
        // A joining node does not know the cluster's networks at first, but knows its local ones.
        _ = kernel.settle(DesiredState(view: nil, node: Example.node, tasks: [:], locals: [network.id: network]))
        #expect(kernel.observed.links.map(\.name) == ["lo", "uplink"])
        #expect(kernel.observed.routes.isEmpty)
    }

    @Test func `A restarted daemon only reopens the TAPs`() {
        var kernel = FakeKernel()
        _ = kernel.settle(desired)
        kernel.observed.openTAPs = []
        let steps = Reconciler.plan(desired, kernel.observed)
        #expect(
            steps == [
                .openTAP(vni: 4097, name: "tap001001", mtu: 1398), .openTAP(vni: 4096, name: "tap001000", mtu: 1398),
            ])
    }

    /// The example's networks with these containers, which are numbered and otherwise like its first one.
    private func crowded(_ numbers: some Sequence<UInt32>) -> DesiredState {
        var state = desired
        state.endpoints = numbers.map { number in
            var endpoint = desired.endpoints[0]
            endpoint.task = TaskID(value: UInt128(number))
            endpoint.address = IPv4Address(value: endpoint.address.value + number)
            return endpoint
        }
        return state
    }

    @Test func `A change among many containers has the same steps without observing the others`() throws {
        let before = crowded((1...60).filter { $0 != 20 && $0 != 45 })
        let after = crowded((1...60).filter { $0 != 30 })
        var kernel = FakeKernel()
        _ = kernel.settle(before)
        let delta = try #require(StateDelta(from: before, to: after))
        #expect(delta.desired.endpoints == crowded([20, 45]).endpoints)
        #expect(delta.settled.endpoints == crowded([30]).endpoints)
        var seen = kernel.observed
        seen.links.removeAll { !delta.links.contains($0.name) }
        let steps = Reconciler.plan(after, kernel.observed)
        #expect(steps.count == 3 && Reconciler.plan(delta.desired, seen) == steps)
    }

    @Test func `A container with a new namespace is observed, and everything if a network changes`() {
        let state = crowded(1...60)
        #expect(StateDelta(from: state, to: state)?.desired.endpoints == [])
        #expect(
            StateDelta(from: state, to: state, attaching: TaskID(value: 7))?.desired.endpoints == crowded([7]).endpoints
        )
        var changed = state
        changed.networks[0].mtu -= 1
        #expect(StateDelta(from: state, to: changed) == nil)
    }

    @Test func `Manual changes to links and addresses are reverted`() {
        var settled = FakeKernel()
        _ = settled.settle(desired)
        for index in settled.observed.links.indices where settled.observed.links[index].index > 2 {
            var kernel = settled
            kernel.observed.links[index].isUp = false
            kernel.observed.links[index].mtu = 900
            #expect(Reconciler.plan(desired, kernel.observed).count == 1)
            _ = kernel.settle(desired)
            #expect(kernel.observed.links == settled.observed.links)
            kernel.observed.links.remove(at: index)
            #expect(kernel.settle(desired) <= NetworkLimits.reconcileRounds)
            #expect(kernel.observed.links.map(\.name).sorted() == settled.observed.links.map(\.name).sorted())
        }
        var kernel = settled
        kernel.observed.addresses[0].prefixLength = 16
        _ = kernel.settle(desired)
        #expect(Set(kernel.observed.addresses) == Set(settled.observed.addresses))
    }

    @Test func `r7 A link of another task or without an alias is recreated`() {
        var kernel = FakeKernel()
        _ = kernel.settle(desired)
        for alias in [nil, TaskID(value: 99).description] {
            let index = kernel.observed.links.firstIndex { $0.name == "c0010010a000115" } ?? 0
            kernel.observed.links[index].alias = alias
            #expect(Reconciler.plan(desired, kernel.observed) == [.deleteLink("c0010010a000115")])
            _ = kernel.settle(desired)
        }
    }

    @Test func `Stale links are removed only once the desired state is complete`() {
        var kernel = FakeKernel()
        _ = kernel.settle(desired)
        kernel.observed.links.append(NetworkLink(index: 90, name: "sit0", kind: "sit"))
        var nothing = DesiredState()
        #expect(Reconciler.plan(nothing, kernel.observed).isEmpty)
        nothing.isComplete = true
        _ = kernel.settle(nothing)
        #expect(kernel.observed.links.map(\.name) == ["lo", "uplink", "sit0"])
        #expect(kernel.observed.openTAPs.isEmpty)
    }

    @Test func `The default route uses the first non-internal network, and ingress only as a fallback`() {
        let gateways = desired.endpoints.map { [$0.name: $0.gateway?.description ?? "-"] }
        #expect(gateways == [["eth0": "-"], ["eth1": "10.0.1.1"]])
        let ingressOnly = NetworkView(
            networks: [
                Example.network(Example.shop, "shop", vni: 4097, third: 1, isInternal: true), Example.view.networks[1],
            ], endpoints: [], peers: [])
        let other = DesiredState(view: ingressOnly, node: Example.node, tasks: Example.tasks)
        #expect(other.endpoints.map(\.gateway) == [IPv4Address(10, 0, 9, 1), nil])
    }

    /// Otherwise programs would wait for replies that cannot arrive, instead of failing at once for lack of a route.
    @Test func `Only a task with a host-mode port gets a default route in an internal network`() {
        let inner = NetworkView(
            networks: [Example.network(Example.shop, "shop", vni: 4097, third: 1, isInternal: true)], endpoints: [],
            peers: [])
        func gateways(_ mode: PublishMode?) -> [IPv4Address?] {
            let ports = mode.map { [PortConfig(targetPort: 80, publishedPort: 8080, mode: $0)] } ?? []
            let tasks = [TaskID(value: 21): Example.task(21, ports: ports)]
            return DesiredState(view: inner, node: Example.node, tasks: tasks).endpoints.map(\.gateway)
        }
        #expect(gateways(nil) == [nil] && gateways(.ingress) == [nil])
        #expect(gateways(.host) == [IPv4Address(10, 0, 1, 1)])
    }

    @Test func `The gateway's MAC differs from node to node, the ingress address has an endpoint's`() {
        let there = DesiredState(view: Example.view, node: Example.other, tasks: [:])
        #expect(desired.networks[0].mac != there.networks[0].mac)
        #expect(desired.networks[0].addresses == there.networks[0].addresses)
        #expect(desired.networks[1].mac == MACAddress(container: IPv4Address(10, 0, 9, 2)))
    }
}
