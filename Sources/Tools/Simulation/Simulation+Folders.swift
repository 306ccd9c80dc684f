import ClusterModel
import ClusterState
import Primitives

/// Services whose bind is created once. They come and go, and share a few folders.
extension Simulation {
    func giveFolder(to spec: inout ServiceSpec) {
        let path = "/srv/folder-\(chance.pick(1...3))"
        if spec.mode == .global || chance.percent(70) { spec.mode = .replicated(1) }
        spec.task.container.mounts = [
            Mount(source: .bind(path: path, propagation: .rprivate, createsSource: false), target: "/data")
        ]
        spec.createdBindTargets = ["/data"]
    }

    /// Deletes the folders that nothing uses, as an operator does after `stack rm`.
    func deleteUnusedFolders(_ tables: ClusterTables) {
        let specs = tables.services.sorted.map(\.spec.task) + tables.tasks.sorted.map(\.spec)
        let used = Set(specs.flatMap(\.container.mounts).compactMap(\.boundPath))
        for agent in agents { agent.folders = agent.folders.filter { used.contains($0.key) } }
    }

    /// Checks that no task starts on an empty folder while another machine has its files, and lets the task write.
    func checkFolders(of task: ClusterTask, on agent: SimulatedAgent) {
        for path in task.spec.container.mounts.compactMap(\.boundPath) {
            if let other = agents.first(where: { $0 !== agent && $0.folders[path] == .filled }) {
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
