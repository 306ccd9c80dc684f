package import ClusterModel
package import ClusterState
import DockerSchema
import Primitives

/// Names the published ports that are open although a node's firewall seems to deny them.
extension Advice {
    private static let namedNodes = 3
    private static let namedPorts = 5

    static func openPorts(in tables: ClusterTables) -> [Advice] {
        let nodes = tables.nodes.sorted.filter { !$0.unguardedPorts.isEmpty }
        if nodes.isEmpty { return [] }
        return tables.services.sorted.flatMap { service -> [Advice] in
            let ports = service.ports.filter { $0.mode == .ingress } + service.spec.ports.filter { $0.mode == .host }
            if ports.isEmpty { return [] }
            let hosts = Set(tables.tasks(of: service.id, desiring: .running).compactMap { $0.nodeID })
            if hosts.isEmpty { return [] }
            return openPorts(ports, of: service.spec, on: nodes, in: tables) { hosts.contains($0.id) }
        }
    }

    /// Returns advice for the first few open ports that are not dismissed, and for the dismissed ones before them.
    ///
    /// - Parameter hasTask: whether the ports of the mode `host` are published on a node.
    fileprivate static func openPorts(
        _ ports: [PortConfig], of spec: ServiceSpec, on nodes: [Node], in tables: ClusterTables, hasTask: (Node) -> Bool
    ) -> [Advice] {
        var (found, shown) = ([Advice](), 0)
        for port in ports where shown < namedPorts {
            var names: [UnguardedPorts.Tool: [String]] = [:]
            for node in nodes where port.mode == .ingress || hasTask(node) {
                guard let range = node.unguardedPorts.first(where: { $0.contains(port) }) else { continue }
                names[range.tool, default: []].append(tables.shownName(of: node.id))
            }
            let title = "\(port.publishedPort)/\(port.protocol)"
            let subject = "\(spec.name):\(title)"
            if names.isEmpty || found.contains(where: { $0.subject == subject }) { continue }
            let all = nodeList(names.values.flatMap { $0 })
            var advice = Advice(
                kind: .openPort, subject: subject,
                summary: "Port \(title) of \(spec.name) is open on \(all), although the firewall seems to deny it")
            advice.stack = spec.stack
            advice.details = ["published ports are forwarded, so rules for the machine's own ports do not apply"]
            if port.mode == .host { advice.details.append("rules see the published port, not the container's") }
            advice.remedies = UnguardedPorts.Tool.allCases.compactMap { tool in
                names[tool].map { remedy(closing: port, with: tool, on: nodeList($0)) }
            }
            found.append(advice)
            if tables.cluster?.dismissedAdvice.contains(advice.id) != true { shown += 1 }
        }
        return found
    }

    private static func nodeList(_ names: [String]) -> String {
        let rest = names.count > namedNodes ? " and \(names.count - namedNodes) more" : ""
        return names.sorted().prefix(namedNodes).joined(separator: ", ") + rest
    }

    private static func remedy(closing port: PortConfig, with tool: UnguardedPorts.Tool, on nodes: String)
        -> Docker.Remedy
    {
        let (number, kind) = (port.publishedPort, "\(port.protocol)")
        var remedy = Docker.Remedy("To close it, run on \(nodes)")
        switch tool {
        case .ufw: remedy.Command = "ufw route prepend deny out on swarm0 to any port \(number) proto \(kind)"
        case .firewalld:
            // firewalld accepts translated connections before all zones and policies.
            remedy.Command = """
                firewall-cmd --permanent --direct --add-rule ipv4 filter FORWARD 0 -o swarm0 -p \(kind) -m conntrack \
                --ctdir ORIGINAL --ctorigdstport \(number) -j DROP && firewall-cmd --reload
                """
        case .nftables:
            remedy.Purpose += ", now and at each boot"
            remedy.Command = """
                nft 'table ip closed_ports { chain forward { type filter hook forward priority 0; oifname swarm0 \
                meta l4proto \(kind) ct direction original ct original proto-dst \(number) drop; }; }'
                """
        }
        return remedy
    }
}

extension Node {
    fileprivate var unguardedPorts: [UnguardedPorts] {
        status.state == .down ? [] : description?.routes?.unguardedPorts ?? []
    }
}

extension Advice {
    package static func warnings(aboutPortsOf spec: ServiceSpec, on nodes: [Node], in tables: ClusterTables) -> [String]
    {
        let nodes = nodes.filter { !$0.unguardedPorts.isEmpty }
        let found = Advice.openPorts(spec.ports, of: spec, on: nodes, in: tables) { node in
            spec.task.placement.constraints.allSatisfy { $0.isSatisfied(by: node) }
        }
        return found.filter { tables.cluster?.dismissedAdvice.contains($0.id) != true }.map { advice in
            let remedies: [String] = advice.remedies.map { "\($0.Purpose): \($0.Command)" }
            return "\(advice.summary). \(remedies.joined(separator: "\n"))"
        }
    }
}
