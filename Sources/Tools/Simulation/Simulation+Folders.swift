import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// Services whose bind is created once. They come and go, and share a few folders.
extension Simulation {
    func giveFolder(to spec: inout ServiceSpec, _ tables: ClusterTables) {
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
            let others = agents.filter { $0 !== agent && !$0.releasedFolders.contains(path) }
            if !agent.releasedFolders.contains(path), let other = others.first(where: { $0.folders[path] == .filled }) {
                fail(.safety("task \(task.id) starts on a second folder \(path), whose files are on node \(other.id)"))
            }
            if agent.folders.updateValue(.filled, forKey: path) == .filled { coverage.note(.folderFoundAgain) }
        }
    }
}

extension SimulatedAgent {
    func answer(_ inquiry: PathInquiry) {
        var answer = inquiry
        answer.states = inquiry.states.map { PathState(path: $0.path, folders[$0.path] ?? .missing) }
        session?.submit { [answer] duties, id in duties.paths(id, answer) }
    }

    /// Creates the ordered folders, and returns whether the task has all sources of its binds.
    func createFolders(of task: ClusterTask) -> Bool {
        for path in task.createdFolders where folders[path] == nil { folders[path] = .empty }
        return task.spec.container.mounts.compactMap(\.boundPath).allSatisfy { folders[$0] != nil }
    }
}
