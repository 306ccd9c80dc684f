import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Placing
import Primitives

extension ProblemSurvey {
    private static let natAdvice =
        "Behind NAT, its swarmd needs --advertise-addr with an address at which all managers reach it"

    func ofNodes() -> [Problem] {
        var found = nodes.compactMap { loss(of: $0) ?? copy(of: $0) ?? promotion(of: $0) } + ofConditions()
        found += nodes.compactMap(deviceFiles(of:))
        if let majority = majority() { found.append(majority) }
        if let upgrade = upgrade() { found.append(upgrade) }
        return found
    }

    func argument(for node: Node) -> String { node.argument(among: nodes) }

    private func loss(of node: Node) -> Problem? {
        let (name, status) = (tables.shownName(of: node.id), node.status)
        let state: String
        switch status.state {
        case .down: state = "is down"
        case .disconnected: state = "is disconnected"
        case .unknown where now - status.since > ProblemLimits.joinGrace: state = "has sent no heartbeat yet"
        case .ready where managers[node.id]?.isReachable == false: state = "does not answer the leading manager"
        case .unknown, .ready: return nil
        }
        var problem = Problem(
            .nodeDown, node.spec.availability == .drain ? .warning : .failure, of: .node(node.id), name: name,
            "Node \(name) \(state)", since: status.state == .ready ? nil : status.since)
        if let message = Docker.NodeStatus(of: node, now: now).Message { problem.details = [.open(message)] }
        if status.state == .ready, node.overlayEndpoints.count > 1 { problem.details.append(.open(Self.natAdvice)) }
        if case let resumed = tables.services(resumedWithout: node), !resumed.isEmpty, !hasSuccessor(node) {
            problem.details.append(
                .open(
                    "it has not reported since the cluster was restored. If their volumes went there after the backup, "
                        + "these services run on older or empty data: \(resumed.joined(separator: ", "))"))
        }
        problem.remedies = [Docker.Remedy("Start the machine, and check there", "systemctl", "status", "swarmd")]
        if let disk = diskFault(of: node) { (problem.cause, problem.remedies) = (disk, []) }
        guard status.state == .down else { return problem }
        let (word, isManager) = (argument(for: node), node.spec.role == .manager)
        var purpose = "If it and its volumes are lost for good"
        if hasSuccessor(node) {
            (purpose, problem.remedies) = ("Its machine is a new node now; remove the former one", [])
        } else if status.cause == .shutDown, now - status.since < ProblemLimits.rebootGrace {
            (problem.severity, problem.isPlanned) = (.warning, true)
            problem.remedies = [Docker.Remedy("If it does not return, check there", "systemctl", "status", "swarmd")]
            return problem
        }
        if isManager { problem.remedies.append(Docker.Remedy(purpose, .demoteNode, word)) }
        problem.remedies.append(Docker.Remedy(isManager ? "After that" : purpose, .removeNode, word))
        return problem
    }

    /// Whether a later node has this one's host name and address, as after `leave` and `join`, or a `restore`.
    private func hasSuccessor(_ node: Node) -> Bool {
        nodes.contains {
            $0.status.state == .ready && $0.meta.createdAt > node.meta.createdAt && $0.hostname == node.hostname
                && !$0.status.address.isEmpty && $0.status.address == node.status.address
        }
    }

    private func copy(of node: Node) -> Problem? {
        guard !node.status.message.isEmpty, node.status.cause == .sharedIdentity else { return nil }
        let name = tables.shownName(of: node.id)
        var problem = Problem(
            .nodeCopied, .warning, of: .node(node.id), name: name, "A second machine claims to be node \(name)",
            since: nil)
        problem.details = [.open(node.status.message)]
        problem.remedies = [Docker.Remedy("On the second machine", .forceLeave)]
        return problem
    }

    private func deviceFiles(of node: Node) -> Problem? {
        guard node.status.state == .ready, let faults = node.description?.deviceFaults, !faults.isEmpty else {
            return nil
        }
        let name: String = tables.shownName(of: node.id)
        var problem = Problem(
            .deviceFileBroken, .warning, of: .node(node.id), name: name, "Node \(name) cannot use a CDI file",
            since: nil)
        problem.details = faults.map { .open($0) } + [.open("Generate the file again, or remove it")]
        return problem
    }

    /// No command has reported this for a node that was promoted while it was down.
    private func promotion(of node: Node) -> Problem? {
        let since = max(node.meta.updatedAt, node.status.since)
        guard node.spec.role == .manager, node.manager == nil, node.status.state == .ready,
            now - since > ProblemLimits.promotionGrace, node.needsAddressTest(by: tables.roster.managers)
        else { return nil }
        let name = tables.shownName(of: node.id)
        var problem = Problem(
            .promotionWaiting, .warning, of: .node(node.id), name: name,
            "Node \(name) was promoted, but is still a worker", since: since)
        problem.details = [.open(Self.natAdvice)]
        problem.remedies = [Docker.Remedy("To keep it as a worker", .demoteNode, argument(for: node))]
        return problem
    }

    /// Names the nodes that hold up the end of an upgrade.
    private func upgrade() -> Problem? {
        let older = tables.nodesHoldingUpgrade
        guard !older.isEmpty else { return nil }
        var problem = Problem(
            .upgradeUnfinished, .warning, of: .cluster, name: "cluster",
            "The upgrade to \(StateFormat.since) waits for \(older.count) of \(nodes.count) nodes", since: nil)
        problem.isPlanned = true
        problem.remedies = [Docker.Remedy("Upgrade the nodes", .upgrade)]
        for node in older.prefix(ProblemLimits.namedNodes) {
            let name = tables.shownName(of: node.id)
            let version =
                node.description.flatMap { EngineVersion($0.engineVersion) }?.description ?? "an unknown version"
            guard node.status.state == .down else {
                problem.details.append(.open("\(name) runs \(version)"))
                continue
            }
            problem.details.append(.open("\(name) is down, and last ran \(version): upgrade it there, and start it"))
            var purpose = "If \(name) and its volumes are lost for good"
            if node.spec.role == .manager {
                problem.remedies.append(Docker.Remedy(purpose, .demoteNode, argument(for: node)))
                purpose = "After that"
            }
            problem.remedies.append(Docker.Remedy(purpose, .removeNode, argument(for: node)))
        }
        return problem
    }

    /// A cluster with one or two managers has no spare by design, so only a lost manager is reported.
    private func majority() -> Problem? {
        let voters = nodes.filter { node in
            node.manager != nil && (managers[node.id].map { $0.isReachable != nil } ?? true)
        }
        let lost = voters.filter { node in !(managers[node.id]?.isReachable ?? (node.status.state != .down)) }
        let reached = voters.count - lost.count
        guard !lost.isEmpty, reached <= voters.count / 2 + 1 else { return nil }
        var problem = Problem(
            .majorityAtRisk, .warning, of: .cluster, name: "cluster",
            "Only \(reached) of \(voters.count) managers answer: if another fails, the cluster has no leader",
            since: lost.compactMap { downNode($0.id)?.status.since }.max())
        problem.remedies = [Docker.Remedy("See the managers", .listManagers)]
        if lost.count == 1 { problem.cause = diskFault(of: lost[0]) ?? .loss(of: lost[0].id) }
        return problem
    }
}

extension Node {
    /// The word for the node in a command: its id if the host name is ambiguous, or would be taken for an option.
    func argument(among nodes: [Node]) -> String {
        let isPlain = hostname.utf8.first?.isLetterOrDigit == true
        return isPlain && nodes.count(where: { $0.hostname == hostname }) == 1 ? hostname : id.description
    }
}
