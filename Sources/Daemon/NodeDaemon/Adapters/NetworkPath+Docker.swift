import ClusterModel
import DockerSchema
import NodeNetwork
import OverlayProtocol
import Primitives

extension Docker.NetworkCheck.Path {
    init(_ path: NetworkPath) {
        let kind: Kind =
            switch path.state {
            case .direct: .direct
            case .relayed: .relayed
            case .silent: .silent
            case .untested: .untested
            }
        self.init(NodeID: path.node.description, Hostname: path.hostname, Address: path.endpoint, kind: kind)
        if case .relayed(let hostname) = path.state { Relay = hostname }
        guard let figures = path.figures else { return }
        RoundTrip = figures.roundTrip?.wholeNanoseconds
        (Probes, Lost) = (figures.probes, figures.lost)
        (MTU, Narrow) = (path.mtu, figures.isNarrow)
    }
}
