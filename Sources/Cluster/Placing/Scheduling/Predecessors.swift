import ClusterModel
import ClusterState
import LoopCore

/// The tasks that successors wait for in their slots. A predecessor's resources on its node count as free for its
/// successor.
struct Predecessors: Sendable {
    private var tasks: [TaskID: [ClusterTask]] = [:]
    /// Each waiting successor with its predecessors, ordered by the successor's id.
    private(set) var pairs: [(successor: ClusterTask, former: [ClusterTask])] = []

    init(_ tables: ClusterTables) {
        // A successor that has ended is in no load, so sharing its room would free that of its predecessor.
        for task in tables.tasks(desiring: .preparing) where task.takesResources {
            // Predecessors that were told to stop are waited for too.
            let former = tables.tasks(in: TaskSlot(of: task)).filter {
                $0.id != task.id && !$0.isUnassigned && $0.takesResources && !$0.awaitsPredecessor
            }
            if former.isEmpty {
                // The predecessor exited and is restarted until this task is ready. These two never run at the same
                // time either.
                for other in tables.tasks(in: TaskSlot(of: task))
                where other.isActive && other.isUnassigned && !other.awaitsPredecessor && !task.isUnassigned {
                    tasks[other.id, default: []].append(task)
                }
                continue
            }
            tasks[task.id] = former
            pairs.append((task, former))
        }
    }

    func of(_ task: ClusterTask) -> [ClusterTask] { tasks[task.id] ?? [] }

    func of(_ task: ClusterTask, on node: NodeID) -> [ClusterTask] { of(task).filter { $0.nodeID == node } }
}
