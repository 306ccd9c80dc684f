import ClusterModel
import ClusterState
import DockerSchema
import Primitives

extension ProblemSurvey {
    func ofConditions() -> [Problem] {
        let sick = nodes.filter { !$0.conditions.isEmpty }
        let clocks = leadersClock(sick)
        var found = clocks.map { [$0] } ?? []
        var firstCut: Problem.Identity?
        for node in sick {
            for condition in node.conditions {
                var problem = problem(condition, of: node)
                if condition.kind == .clock { problem.cause = clocks?.id }
                if condition.kind == .overlay {
                    let peers = peers(missedIn: condition)
                    if peers.isEmpty { continue }
                    let names = peers.map { tables.shownName(of: $0.id) }.sorted()
                    problem.details = [.open("no answer from \(names.joined(separator: ", "))")]
                    if node.has(.networkProcess) {
                        problem.cause = .condition(.networkProcess, of: node)
                    } else if peers.allSatisfy({ $0.has(.networkProcess) }) {
                        problem.cause = .condition(.networkProcess, of: peers[0])
                    } else if peers.allSatisfy({ $0.has(.overlay) }) {
                        // Nodes that only miss each other are one problem.
                        problem.cause = firstCut
                        firstCut = firstCut ?? problem.id
                    }
                }
                found.append(problem)
            }
        }
        return found
    }

    /// The condition that explains why the manager of a ready node does not answer.
    func diskFault(of node: Node) -> Problem.Identity? {
        [NodeCondition.Kind.readOnly, .disk, .inodes].first(where: node.has).map { .condition($0, of: node) }
    }

    /// The silent peers that ought to answer. A node does not know which ones are down.
    private func peers(missedIn condition: NodeCondition) -> [Node] {
        condition.silentPeers.compactMap { tables.nodes[$0] }.filter {
            $0.status.state == .ready
                && ($0.status.since <= condition.since || now - $0.status.since > ProblemLimits.overlayGrace)
        }
    }

    /// Nodes compare their clocks with the leader's, so all others report it if that one is wrong.
    private func leadersClock(_ sick: [Node]) -> Problem? {
        let times = sick.flatMap(\.conditions).filter { $0.kind == .clock }.map(\.since)
        guard times.count > 1, times.count * 2 > nodes.count(where: { $0.status.state == .ready }) else { return nil }
        var problem = Problem(
            .condition(.clock), .warning, of: .cluster, name: "cluster",
            "The leader's clock differs from those of most nodes", since: times.min())
        problem.remedies = [
            Docker.Remedy("Find the leader", "swarmctl", "node", "ls", "--filter", "role=manager"),
            Docker.Remedy("Synchronize the clock there", "timedatectl", "set-ntp", "true"),
        ]
        return problem
    }

    private func problem(_ condition: NodeCondition, of node: Node) -> Problem {
        let name = tables.shownName(of: node.id)
        let isFailure = [.readOnly, .overlay].contains(condition.kind) && node.spec.availability != .drain
        let state =
            switch condition.kind {
            case .disk: "has little or no disk space left"
            case .inodes: "has few or no inodes left"
            case .readOnly: "cannot write to its disk"
            case .memory: "has little memory left"
            case .overlay: "is cut off from the overlay network"
            case .networkProcess: "has had no answer from its network process"
            case .proxy: "has had no answer from its HTTP proxy"
            case .clock: "has a clock that differs from the leader's"
            default: "has the condition \(condition.kind)"
            }
        var problem = Problem(
            .condition(condition.kind), isFailure ? .failure : .warning, of: .node(node.id), name: name,
            "Node \(name) \(state)", since: condition.since)
        problem.details = [.open(condition.measured)]
        problem.remedies = remedies(for: condition.kind, of: node, name)
        return problem
    }

    private func remedies(for kind: NodeCondition.Kind, of node: Node, _ name: String) -> [Docker.Remedy] {
        switch kind {
        case .disk, .inodes:
            return [
                Docker.Remedy("On \(name), see what uses the disk", "swarmctl", "system", "df"),
                Docker.Remedy("Make room there", "swarmctl", "system", "prune"),
            ]
        case .readOnly:
            return [
                Docker.Remedy("On \(name), read the kernel's messages", "journalctl", "-k"),
                Docker.Remedy("Move its tasks away", "swarmctl", "node", "drain", argument(for: node)),
            ]
        case .memory: return [Docker.Remedy("On \(name), see what uses it", "swarmctl", "stats", "--no-stream")]
        case .overlay:
            let port = node.description?.overlayEndpoint.split(separator: ":").last.map { "port \($0)/udp" }
            return [
                Docker.Remedy(
                    "Open \(port ?? "the overlay's port") between the nodes, and check them", "swarmctl", "network",
                    "check", "--all")
            ]
        case .clock: return [Docker.Remedy("On \(name) and on the leader", "timedatectl", "set-ntp", "true")]
        default: return [Docker.Remedy("On \(name), read the log", "journalctl", "-u", "swarmd")]
        }
    }
}

extension Problem.Identity {
    fileprivate static func condition(_ kind: NodeCondition.Kind, of node: Node) -> Self {
        Self(kind: .condition(kind), subject: .node(node.id))
    }
}
