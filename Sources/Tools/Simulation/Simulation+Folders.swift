import AgentCore
import ClusterModel
import ClusterState
import NodeExchange
import Placing
import Primitives

/// Services whose bind is created once. They come and go, and share a few folders.
extension Simulation {
    func giveFolder(to spec: inout ServiceSpec, _ tables: ClusterTables) {
        if hasCheckouts { return giveCheckout(to: &spec) }
        let path = "/srv/folder-\(chance.pick(1...3))"
        if spec.mode == .global || chance.percent(70) { spec.mode = .replicated(1) }
        spec.task.container.mounts = [
            Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: "/data")
        ]
        spec.createdBindTargets = ["/data"]
        // After `stack rm`, an operator deploys the service for another node.
        guard releasesFolders, agents.count > 1, !usedFolders(tables).contains(path),
            let home = agents.first(where: { $0.folders[path] == .filled }), chance.percent(50)
        else { return }
        spec.task.placement.constraints = [Constraint(key: .nodeID, .notEqual(home.id.description))]
        home.releasedFolders.insert(path)
    }

    /// In half of the runs with folders, each service has a folder of its own that exists on every node.
    private var hasCheckouts: Bool { options.hasFolders && options.seed / 96 % 2 == 1 }

    private func giveCheckout(to spec: inout ServiceSpec) {
        let path = SimulatedAgent.checkoutPrefix + spec.name
        spec.mode = .replicated(1)
        spec.task.container.mounts = [
            Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: "/data")
        ]
    }

    func checkCheckouts(_ tables: ClusterTables) {
        guard hasCheckouts else { return }
        let released = Set(agents.flatMap(\.releasedFolders))
        do throws(Violation) { try checkouts.check(tables, released: released, coverage) } catch { fail(error) }
    }

    /// In every other run with folders, none is ever given up.
    private var releasesFolders: Bool { options.hasFolders && options.seed / 48 % 2 == 1 }

    /// Runs `volume release` for a task that waits for its folder.
    func folderRelease(_ tables: ClusterTables) -> [Change]? {
        guard releasesFolders, chance.percent(30),
            let task = chance.pick(tables.tasks.sorted.filter { $0.status.cause == .folderUnavailable }),
            let service = tables.services[task.serviceID], let hostname = task.status.causeSubject,
            let home = agents.first(where: { tables.nodes[$0.id]?.description?.hostname == hostname })
        else { return nil }
        var random = SeededRandom(seed: UInt64(nextValue()))
        let changes = tables.releaseFolders(of: service, on: hostname, random: &random)
        if changes.isEmpty { return nil }
        home.releasedFolders.formUnion(task.spec.container.mounts.compactMap(\.boundPath))
        return changes
    }

    private func usedFolders(_ tables: ClusterTables) -> Set<String> {
        let specs = tables.services.sorted.map(\.spec.task) + tables.tasks.sorted.map(\.spec)
        return Set(specs.flatMap(\.container.mounts).compactMap(\.boundPath))
    }

    /// Deletes the folders that nothing uses, as an operator does after `stack rm`.
    func deleteUnusedFolders(_ tables: ClusterTables) {
        let used = usedFolders(tables)
        for agent in agents { agent.folders = agent.folders.filter { used.contains($0.key) } }
    }

    /// Checks that no task starts on an empty folder while another machine has its files, unless an operator has
    /// given up one of the two. Then lets the task write.
    func checkFolders(of task: ClusterTask, on agent: SimulatedAgent) {
        for path in task.spec.container.mounts.compactMap(\.boundPath) {
            if hasCheckouts {
                if agent.folders.updateValue(.filled, forKey: path) == nil { checkouts.onStartOnEmptyFolder(task.id) }
                continue
            }
            let others = agents.filter { $0 !== agent && !$0.releasedFolders.contains(path) }
            if !agent.releasedFolders.contains(path), let other = others.first(where: { $0.folders[path] == .filled }) {
                fail(.safety("task \(task.id) starts on a second folder \(path), whose files are on node \(other.id)"))
            }
            if agent.folders.updateValue(.filled, forKey: path) == .filled { coverage.note(.folderFoundAgain) }
        }
    }
}

extension SimulatedAgent {
    fileprivate static let checkoutPrefix: String = "/srv/checkout-"

    private func content(at path: String) -> PathState.Content {
        folders[path] ?? (path.hasPrefix(Self.checkoutPrefix) ? .empty : .missing)
    }

    /// Reports the write with which a task begins, if it has a checkout.
    func reportWrites(of id: TaskID) {
        let mounts = records[id]?.task.spec.container.mounts ?? []
        let targets = mounts.filter { $0.boundPath?.hasPrefix(Self.checkoutPrefix) == true }.map(\.target)
        if !targets.isEmpty { act { $0.onWrites(id, to: targets) } }
    }

    func answer(_ inquiry: PathInquiry) {
        var answer = inquiry
        answer.states = inquiry.states.map { PathState(path: $0.path, content(at: $0.path)) }
        session?.submit { [answer] duties, id in duties.paths(id, answer) }
    }

    /// Creates the ordered folders, and returns whether the task has all sources of its binds.
    func createFolders(of task: ClusterTask) -> Bool {
        for path in task.createdFolders where folders[path] == nil { folders[path] = .empty }
        return task.spec.container.mounts.compactMap(\.boundPath).allSatisfy { content(at: $0) != .missing }
    }
}
