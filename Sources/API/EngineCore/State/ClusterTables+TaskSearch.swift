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
}

extension [ClusterTask] {
    /// Sorts the ids alone: `sorted(by:)` would copy two whole tasks for each comparison.
    package func sortedByID() -> [ClusterTask] {
        var order = enumerated().map { (id: $1.id, index: $0) }
        order.sort { $0.id < $1.id }
        return order.map { self[$0.index] }
    }
}
