import ClusterModel
import ClusterState
import LoopCore
import Primitives

extension ReapingLoop {
    /// Trims a job's history by whole runs, keeping each slot's outcome. A run in progress keeps all outcomes, or its
    /// slots would run again.
    ///
    /// - Returns: when more tasks may become deletable without any change.
    static func trimRuns(
        _ tasks: [ClusterTask], of service: Service, _ tables: ClusterTables, _ now: Timestamp,
        _ batch: inout ChangeBatch
    ) -> Timestamp? {
        var wakeAt: Timestamp?
        let runs = Dictionary(grouping: tasks, by: \.serviceVersion)
        let earlier = runs.keys.filter { $0 != service.taskVersion }.sorted(by: >)
        let limit = service.spec.schedule?.history ?? tables.taskHistoryLimit
        let hasTimeout = service.spec.schedule?.timeout != nil
        let kept = Set(earlier.prefix(Int(clamping: limit)) + [service.taskVersion])
        for version in runs.keys.sorted() {
            let tasks = runs[version] ?? []
            guard kept.contains(version) || tasks.contains(where: \.isActive) else {
                for task in tasks where task.isGone { delete(task, &batch) }
                continue
            }
            let slots = SlotTable(tasks)
            for key in slots.keys {
                // A timeout counts from the first task.
                let first = hasTimeout && slots[key].contains(where: \.isActive) ? 1 : 0
                let ended = slots[key].dropFirst(first).filter { !$0.isActive && $0.isGone }
                var rest = history(of: slots[key], ended.count, service, tables, now, &wakeAt)
                for task in ended.reversed() where task.status.state != .complete {
                    if rest == 0 || task.isUnassigned || task.desiredState == .remove {
                        delete(task, &batch)
                    } else {
                        rest -= 1
                    }
                }
            }
        }
        return wakeAt
    }
}
