import ClusterModel
import LinuxSystem
import Primitives

/// The observed contents of a network namespace.
struct ObservedState: Hashable, Sendable {
    var links: [NetworkLink] = []
    var addresses: [LinkAddress] = []
    /// Routes of the main table.
    var routes: [IPv4Route] = []
    /// The VNIs whose TAPs the network process serves.
    var openTAPs: Set<UInt32> = []
}

/// One change of the node's namespace.
enum ReconcileStep: Hashable, Sendable, CustomStringConvertible {
    case deleteLink(String)
    case closeTAP(vni: UInt32)
    case createBridge(DesiredNetwork)
    case changeLink(String, mac: MACAddress?, mtu: UInt32?, master: Int32?, up: Bool)
    case addAddress(LinkAddress, on: String)
    case removeAddress(LinkAddress, on: String)
    case setRoute(IPv4Route)
    case removeRoute(IPv4Route)
    case openTAP(vni: UInt32, name: String, mtu: UInt32)
    case attach(DesiredEndpoint, bridge: Int32)

    var isAttachment: Bool { if case .attach = self { true } else { false } }

    var description: String {
        switch self {
        case .deleteLink(let name): "link \(name) is there and should not be"
        case .closeTAP(let vni): "the TAP of VNI \(vni) is served and should not be"
        case .createBridge(let network): "bridge \(network.bridge) is missing"
        case .changeLink(let name, _, _, _, _): "link \(name) has another MAC, MTU, bridge or state than it should"
        case .addAddress(let address, let name): "address \(address.address) of \(name) is missing"
        case .removeAddress(let address, let name): "address \(address.address) of \(name) should not be"
        case .setRoute(let route): "the route to \(route.destination) is missing"
        case .removeRoute(let route): "the route to \(route.destination) should not be"
        case .openTAP(_, let name, _): "TAP \(name) is not served"
        case .attach(let endpoint, _): "interface \(endpoint.name) of task \(endpoint.task) is missing"
        }
    }
}

/// Compares the observed state with the desired state.
enum Reconciler {
    /// The steps that are possible now. After performing them, call again for the steps that they enabled. Empty if the
    /// states match.
    static func plan(_ desired: DesiredState, _ observed: ObservedState) -> [ReconcileStep] {
        var links: [String: NetworkLink] = [:]
        for link in observed.links { links[link.name] = link }
        var steps: [ReconcileStep] = []
        steps += leftovers(desired, observed)
        if let uplink = links[NetworkLimits.uplink] { steps += leftoverRoutes(desired, observed, uplink) }
        for network in desired.networks {
            guard let bridge = links[network.bridge] else {
                steps.append(.createBridge(network))
                continue
            }
            steps += differences(of: network, bridge, observed)
            steps += missingRoutes(of: network, bridge, uplink: links[NetworkLimits.uplink], observed)
            guard let vni = network.vni, let tap = network.tap else { continue }
            if let link = links[tap], observed.openTAPs.contains(vni) {
                steps += difference(link, mtu: network.mtu, master: bridge.index)
            } else if desired.needsTAPs {
                steps.append(.openTAP(vni: vni, name: tap, mtu: network.mtu))
            }
        }
        let wanted = Set(desired.networks.map(\.segment))
        for endpoint in desired.endpoints {
            guard wanted.contains(endpoint.segment), let bridge = links[endpoint.segment.bridge] else { continue }
            guard let link = links[endpoint.link] else {
                steps.append(.attach(endpoint, bridge: bridge.index))
                continue
            }
            // The alias, the task id, is written last. A link without one is unfinished, and a link with a different
            // one belonged to another task.
            guard link.alias == endpoint.task.description else {
                steps.append(.deleteLink(link.name))
                continue
            }
            steps += difference(link, mtu: endpoint.mtu, master: bridge.index)
        }
        return steps
    }

    private static func leftovers(_ desired: DesiredState, _ observed: ObservedState) -> [ReconcileStep] {
        var wanted: Set<String> = ["lo", NetworkLimits.uplink]
        for network in desired.networks { wanted.formUnion([network.bridge, network.tap].compactMap { $0 }) }
        wanted.formUnion(desired.endpoints.map(\.link))
        let vnis = Set(desired.networks.compactMap(\.vni))
        let served = desired.isComplete ? observed.openTAPs.subtracting(vnis).sorted() : []
        // Only the link kinds that this module creates: the kernel may add its own devices to a namespace (tunl0,
        // sit0).
        let unwanted = observed.links.filter {
            !wanted.contains($0.name) && !desired.departing.contains($0.name)
                && ["bridge", "veth", "tun"].contains($0.kind)
                && (desired.isComplete || LinkSegment.isLocal($0.name))
        }
        return served.map { .closeTAP(vni: $0) } + unwanted.map { .deleteLink($0.name) }
    }

    /// Removes the routes to gateways of local networks that no longer exist.
    private static func leftoverRoutes(
        _ desired: DesiredState, _ observed: ObservedState, _ uplink: NetworkLink
    ) -> [ReconcileStep] {
        let gateways = Set(desired.locals.map(\.gateway))
        return observed.routes.filter { route in
            route.link == uplink.index && route.destination.prefixLength == 32
                && route.gateway == NetworkLimits.hostAddress && !gateways.contains(route.destination.address)
        }.map { .removeRoute($0) }
    }

    /// The missing routes of a local network. The kernel creates none itself, because the bridge has no address.
    private static func missingRoutes(
        of network: DesiredNetwork, _ bridge: NetworkLink, uplink: NetworkLink?, _ observed: ObservedState
    ) -> [ReconcileStep] {
        // The kernel rejects routes through a link that is down.
        guard let local = network.local, let uplink, bridge.isUp,
            let host = IPv4Network(address: local.gateway, prefixLength: 32)
        else { return [] }
        return [
            IPv4Route(destination: local.subnet, gateway: nil, link: bridge.index),
            IPv4Route(destination: host, gateway: NetworkLimits.hostAddress, link: uplink.index),
        ].filter { !observed.routes.contains($0) }.map { .setRoute($0) }
    }

    private static func difference(_ link: NetworkLink, mtu: UInt32, master: Int32) -> [ReconcileStep] {
        if link.mtu == mtu, link.master == master, link.isUp { return [] }
        return [.changeLink(link.name, mac: nil, mtu: mtu, master: master, up: true)]
    }

    private static func differences(
        of network: DesiredNetwork, _ bridge: NetworkLink, _ observed: ObservedState
    ) -> [ReconcileStep] {
        var steps: [ReconcileStep] = []
        if bridge.mac != network.mac || bridge.mtu != network.mtu || !bridge.isUp {
            steps.append(.changeLink(bridge.name, mac: network.mac, mtu: network.mtu, master: nil, up: true))
        }
        let wanted = network.addresses.map {
            LinkAddress(link: bridge.index, address: $0.address, prefixLength: $0.prefixLength)
        }
        let present = observed.addresses.filter { $0.link == bridge.index }
        steps += present.filter { !wanted.contains($0) }.map { .removeAddress($0, on: bridge.name) }
        return steps + wanted.filter { !present.contains($0) }.map { .addAddress($0, on: bridge.name) }
    }
}
