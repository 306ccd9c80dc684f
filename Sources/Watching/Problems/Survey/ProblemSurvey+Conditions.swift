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
                    let peers = peers(missedIn: condition, of: node)
                    // A node reports to a returning manager before it has that machine's new overlay key.
                    let isFresh = condition.since <= now && now - condition.since < ProblemLimits.overlayOnset
                    if peers.isEmpty || condition.isRecovering || isFresh && peers.allSatisfy({ $0.manager != nil }) {
                        continue
                    }
                    let names = peers.map { tables.shownName(of: $0.id) }.sorted()
                    problem.details = [.open("no answer from \(names.joined(separator: ", "))")]
                    if let lacking = ([node] + peers).first(where: { $0.has(.address) }) {
                        problem.cause = .condition(.address, of: lacking)
                    } else if node.has(.networkProcess) {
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
    private func peers(missedIn condition: NodeCondition, of node: Node) -> [Node] {
        condition.silentPeers.compactMap { tables.nodes[$0] }.filter {
            // The only manager hears after its return what was measured during its absence.
            let back = max($0.status.since, node.status.since)
            return $0.status.state == .ready
                && (back + ProblemLimits.overlayOnset <= condition.since || now - back > ProblemLimits.overlayGrace)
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
            Docker.Remedy("Find the leader", .listManagers),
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
            case .address: "lacks its address"
            case .moved: "has a new address, which some workers may not know"
            case .images: "has images that may be damaged"
            default: "has the condition \(condition.kind)"
            }
        var problem = Problem(
            .condition(condition.kind), isFailure ? .failure : .warning, of: .node(node.id), name: name,
            "Node \(name) \(state)", since: condition.since)
        problem.details = [.open(condition.measured)]
        for user in condition.diskUsers {
            let task = user.task.flatMap { tables.tasks[$0] }
            if user.task != nil, task?.status.state.isTerminal != false { continue }
            problem.add(user, shortOf: condition.kind, service: task.flatMap { tables.services[$0.serviceID] })
        }
        problem.remedies += remedies(for: condition.kind, of: node, name)
        return problem
    }

    private func remedies(for kind: NodeCondition.Kind, of node: Node, _ name: String) -> [Docker.Remedy] {
        switch kind {
        case .disk, .inodes:
            return [
                Docker.Remedy("On \(name), see what uses the disk", .showDiskUsage),
                Docker.Remedy("Remove unused containers and images there", .prune),
            ]
        case .readOnly:
            return [
                Docker.Remedy("On \(name), read the kernel's messages", "journalctl", "-k"),
                Docker.Remedy("Move its tasks away", .drainNode, argument(for: node)),
            ]
        case .memory: return [Docker.Remedy("On \(name), see what uses it", .showContainerUsage)]
        case .overlay:
            let port = node.description?.overlayEndpoint.split(separator: ":").last.map { "port \($0)/udp" }
            return [
                Docker.Remedy(
                    "Open \(port ?? "the overlay's port") between the nodes, and check them", .checkAllNetworks)
            ]
        case .clock: return [Docker.Remedy("On \(name) and on the leader", "timedatectl", "set-ntp", "true")]
        case .address: return [Docker.Remedy("On \(name), see its addresses", "ip", "address")]
        case .moved:
            return [
                Docker.Remedy("Get a token", .showToken, "worker"),
                Docker.Remedy("On each worker that runs but stays down", .rejoin),
            ]
        default: return [Docker.Remedy("On \(name), read the log", "journalctl", "-u", "swarmd")]
        }
    }
}

extension Problem {
    /// Names a user of the disk of this problem's node, and the command that frees its share.
    ///
    /// - Parameter service: the service of the user's task; nil if no service can be updated.
    mutating func add(_ user: DiskUser, shortOf kind: NodeCondition.Kind, service: Service?) {
        let amount = kind == .inodes ? "\(user.inodes) inodes" : "\(user.bytes >> 20) MiB"
        let (isPath, unneeded) = (user.name.hasPrefix("/"), "If that data is not needed, on \(name)")
        let text =
            user.task != nil
            ? "\(amount) are files and logs of \(user.name), outside of its volumes and binds"
            : "\(amount) are \(user.isLive ? "" : "kept aside ")in \(isPath ? "" : "the volume ")\(user.name)"
        let remedy: Docker.Remedy
        if let spec = service?.spec, !spec.mode.isJob {
            let purpose = "If these files are not needed, replace the tasks of \(spec.name)"
            remedy =
                spec.update.order == .stopFirst || spec.labels[UpdateOrder.fallbackLabel] != nil
                ? Docker.Remedy(purpose, .restartService, spec.name)
                : Docker.Remedy(
                    purpose + ", and change its order until its next deployment", .restartStoppingFirst, spec.name)
        } else if user.task != nil {
            remedy = Docker.Remedy(
                "If these files are not needed, end that task on \(name)", .forceRemoveContainer, user.name)
        } else if user.isLive {
            remedy = Docker.Remedy(
                "Enlarge the disk, or delete unneeded files from the volume's folder on \(name)", .inspectVolume,
                user.name)
        } else if isPath {
            remedy = Docker.Remedy(unneeded, "rm", "-r", user.name)
        } else {
            remedy = Docker.Remedy(unneeded, .removeVolume, user.name)
        }
        if !details.contains(.open(text)) { details.append(.open(text)) }
        if !remedies.contains(remedy) { remedies.append(remedy) }
    }
}

extension Problem.Identity {
    fileprivate static func condition(_ kind: NodeCondition.Kind, of node: Node) -> Self {
        Self(kind: .condition(kind), subject: .node(node.id))
    }
}
