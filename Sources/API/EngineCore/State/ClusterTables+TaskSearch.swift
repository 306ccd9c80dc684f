public import ClusterModel
public import ClusterState
import Primitives

extension ClusterTables {
    /// The matching tasks, ordered by id. Reads all tasks, but neither copies nor sorts the others.
    public func tasks(where matches: (ClusterTask) -> Bool) -> [ClusterTask] {
        var found: [ClusterTask] = []
        tasks.forEachUnordered { if matches($0) { found.append($0) } }
        return found.sortedByID()
    }

    /// A task's name ends with its id, so only a name that no task has needs a search.
    public func tasks(named name: String) -> [ClusterTask] {
        let id = name.split(separator: ".").last.flatMap { TaskID(String($0)) }
        if let task = id.flatMap({ tasks[$0] }), task.name == name { return [task] }
        return name.contains(".") ? tasks(where: { $0.name == name }) : []
    }

    /// The tasks that run in a network, ordered by id.
    package func runningTasks(in network: NetworkID) -> [ClusterTask] {
        tasks(where: { $0.status.state == .running && $0.networks.contains { $0.network == network } })
    }

    /// Finds a task by name, `SERVICE.SLOT`, or a prefix of its id or its container's id. For a slot, returns the
    /// running task, or else the newest.
    package func task(calledFor text: String) -> ClusterTask? {
        func newest(_ tasks: [ClusterTask]) -> ClusterTask? {
            let running = tasks.filter { $0.status.state == .running }
            return (running.isEmpty ? tasks : running).max { $0.meta.createdAt < $1.meta.createdAt }
        }
        if let dot = text.lastIndex(of: "."), let service = service(named: String(text[..<dot])) {
            let slot = text[text.index(after: dot)...]
            return newest(tasks(of: service.id).filter { $0.slotName == slot })
        }
        if let named = TaskID(text).flatMap({ tasks[$0] }) ?? tasks(named: text).first { return named }
        guard text.utf8.count >= ClusterTables.shortestID else { return nil }
        let found = tasks(where: { task in
            task.id.description.hasPrefix(text) || task.status.container?.containerID.hasPrefix(text) == true
        })
        return found.count == 1 ? found[0] : nil
    }

    /// Minimum length of an id prefix. A shorter string is more likely the name of something else.
    private static let shortestID = 4
}

extension [ClusterTask] {
    /// Sorts the ids alone: `sorted(by:)` would copy two whole tasks for each comparison.
    package func sortedByID() -> [ClusterTask] {
        var order = enumerated().map { (id: $1.id, index: $0) }
        order.sort { $0.id < $1.id }
        return order.map { self[$0.index] }
    }
}
