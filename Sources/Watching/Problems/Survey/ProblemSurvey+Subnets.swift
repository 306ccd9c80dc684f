import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Primitives

extension ProblemSurvey {
    /// The nodes that one problem names.
    private static let namedRouteOwners = 3

    /// Networks whose containers cannot reach hosts that a node has a route to.
    func ofSubnets() -> [Problem] {
        let routes = Array(Set(nodes.flatMap { $0.description?.routes?.destinations ?? [] }))
        let pools = AddressPools(of: tables.cluster)
        let hiding = tables.networks.sorted.filter { !pools.routes(hiddenBy: $0, among: routes).isEmpty }
        let needsPool = !hiding.isEmpty && !NetworkAllocator(tables, hostRoutes: [], routes: routes).canAvoidRoutes
        return hiding.map { overlap(of: $0, pools, needsPool: needsPool) }
            + nodes.flatMap { node in (node.description?.routes?.localOverlaps ?? []).map { overlap($0, on: node) } }
    }

    private func overlap(of network: ClusterModel.Network, _ pools: AddressPools, needsPool: Bool) -> Problem {
        let (name, subnet) = (network.spec.name, network.allocation?.subnet.description ?? "")
        var problem = Problem(
            .subnetOverlap, .warning, of: .network(network.id), name: name,
            "Network \(name) (\(subnet)) overlaps a node's route: its containers are cut off from hosts in the overlap",
            since: nil)
        for node in nodes where problem.details.count < Self.namedRouteOwners {
            guard let routes = node.description?.routes,
                let route = pools.routes(hiddenBy: network, among: routes.destinations).first
            else { continue }
            let relation = routes.isSummary ? "routes within" : "a route to"
            problem.details.append(.open("node \(tables.shownName(of: node.id)) has \(relation) \(route)"))
        }
        let renewal = NetworkRenewal(network, tables)
        problem.services = renewal.services.map(\.spec.name)
        problem.details += renewal.notes.map(Problem.Detail.open)
        if needsPool {
            problem.remedies = [
                Docker.Remedy("Add a pool that no node has a route to", .addAddressPool)
            ]
        }
        problem.remedies += renewal.steps
        return problem
    }

    private func overlap(_ local: NodeRoutes.LocalOverlap, on node: Node) -> Problem {
        let (name, host) = (local.network, tables.shownName(of: node.id))
        var problem = Problem(
            .subnetOverlap, .warning, of: .localNetwork(node.id, name), name: name,
            "Network \(name) (\(local.subnet)) of node \(host) overlaps that node's route to \(local.route)", since: nil
        )
        let purpose = "On \(host), disconnect or remove the network's containers, and then"
        if name == "bridge" {
            problem.remedies = [Docker.Remedy(purpose, "systemctl", "restart", "swarmd")]
        } else {
            problem.remedies = [
                Docker.Remedy(purpose, .removeNetwork, name),
                Docker.Remedy("Create it there again", .createBridge, name),
            ]
        }
        return problem
    }
}
