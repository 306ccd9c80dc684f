package import ClusterModel
package import ClusterState
import DockerSchema
import Primitives

/// A service's published port at which clients reach another program. It is a problem if no node can open the port, and
/// advice otherwise.
package struct PortConflict {
    private static let namedNodes = 3

    private let service: String
    private let port: PortConfig
    private var owners: [(node: String, port: TakenPort)] = []
    private(set) var isEverywhere = true

    package static func all(of spec: ServiceSpec, _ ports: [PortConfig], on nodes: [Node], in tables: ClusterTables)
        -> [PortConflict]
    {
        if spec.mode == .replicated(0) { return [] }
        return ports.filter { $0.mode == .ingress }.compactMap { PortConflict($0, of: spec.name, nodes, tables) }
    }

    /// Empty unless a node reports a taken port.
    fileprivate static func all(in tables: ClusterTables) -> [(service: Service, conflicts: [PortConflict])] {
        let nodes = tables.nodes.sorted
        guard nodes.contains(where: { $0.description?.routes?.takenPorts.isEmpty == false }) else { return [] }
        return tables.services.sorted.map { ($0, all(of: $0.spec, $0.ports, on: nodes, in: tables)) }
    }

    private init?(_ port: PortConfig, of service: String, _ nodes: [Node], _ tables: ClusterTables) {
        (self.port, self.service) = (port, service)
        if case .ipv6? = port.binding { return nil }
        let address = port.binding?.ipv4Address
        for node in nodes where node.status.state != .down {
            let taken = (node.description?.routes?.takenPorts ?? []).filter {
                $0.protocol == port.protocol && $0.number == port.publishedPort
            }
            let whole = taken.first { $0.address == nil || $0.address == address }
            // A program on loopback, such as systemd-resolved, takes no clients from other machines.
            let part = taken.first { address == nil && $0.address.map { HostBinding.ipv4($0).isForwarded } == true }
            if whole == nil { isEverywhere = false }
            if let found = whole ?? part { owners.append((tables.shownName(of: node.id), found)) }
        }
        if owners.isEmpty { return nil }
    }

    private var title: String { "\(port.publishedPort)/\(port.protocol)" }

    /// - Parameter namesOwners: false for viewers, who may not see the node's programs and containers.
    fileprivate func text(namesOwners: Bool) -> String {
        let places = owners.prefix(Self.namedNodes).map { node, taken -> String in
            let address: String = taken.address.map { " at \($0)" } ?? ""
            return "\(namesOwners ? taken.owner : "another program") on \(node)\(address)"
        }
        let rest = owners.count > Self.namedNodes ? " and on \(owners.count - Self.namedNodes) more nodes" : ""
        return "port \(title) is in use by \(places.joined(separator: ", "))\(rest), so clients do not reach "
            + "\(service) there. Stop that program, or publish another port"
    }

    fileprivate var remedy: Docker.Remedy {
        Docker.Remedy("See the program", .checkAllNetworks)
    }

    fileprivate var advice: Advice {
        Advice(
            kind: .takenPort, subject: "\(service):\(title)",
            summary: "Port \(title) of \(service) is not published everywhere", details: [text(namesOwners: false)],
            remedies: [remedy])
    }

    /// The warning for the client that creates or updates the service; nil if its advice is dismissed.
    package func warning(in tables: ClusterTables, namesOwners: Bool) -> String? {
        isEverywhere || tables.cluster?.dismissedAdvice.contains(advice.id) != true
            ? text(namesOwners: namesOwners) : nil
    }
}

extension ProblemSurvey {
    func ofPorts() -> [Problem] {
        PortConflict.all(in: tables).compactMap { service, conflicts -> Problem? in
            let closed = conflicts.filter(\.isEverywhere).prefix(ProblemLimits.quotedErrors)
            guard let first = closed.first else { return nil }
            var problem = Problem(
                .portTaken, .failure, of: service, "No node can open a published port of \(service.spec.name)",
                since: nil)
            problem.details = closed.map {
                Problem.Detail(text: $0.text(namesOwners: true), outline: $0.text(namesOwners: false))
            }
            problem.remedies = [first.remedy]
            return problem
        }
    }
}

extension Advice {
    static func takenPorts(in tables: ClusterTables) -> [Advice] {
        PortConflict.all(in: tables).flatMap { service, conflicts -> [Advice] in
            conflicts.filter { !$0.isEverywhere }.map { conflict in
                var advice = conflict.advice
                advice.stack = service.spec.stack
                return advice
            }
        }
    }
}
