public import ClusterModel
internal import HashTreeCollections
public import Primitives

/// The numbers of a service's tasks, so that lists and metrics need not read the tasks. A task is *active* while its
/// desired state is at most `running`.
public struct TaskTally: Hashable, Sendable {
    /// Indexed by ``position(of:)``.
    private var states = SIMD16<Int32>.zero
    /// Tasks that run and are not ready.
    public private(set) var unready = 0
    /// Active tasks that have ended in any way, and those that have completed.
    public private(set) var activeEnded = 0, activeComplete = 0
    /// Active tasks that do not wait for a predecessor, and those of them that have completed.
    public private(set) var due = 0, dueComplete = 0

    public init() {}

    public subscript(state: TaskState) -> Int { Int(states[TaskTally.position(of: state)]) }

    private static let allStates = TaskState.allCases

    private static func position(of state: TaskState) -> Int { allStates.firstIndex(of: state) ?? 0 }

    /// The fields of a task that decide how it counts.
    fileprivate struct Kind: Equatable {
        let state: TaskState
        let isUnready, isActive, isDue: Bool

        init(_ task: ClusterTask) {
            (state, isUnready) = (task.status.state, task.status.isUnready)
            isActive = task.desiredState <= .running
            isDue = isActive && !task.awaitsPredecessor
        }
    }

    fileprivate mutating func add(_ count: Int, of kind: Kind) {
        states[TaskTally.position(of: kind.state)] += Int32(count)
        if kind.isUnready { unready += count }
        if kind.isActive, kind.state.isTerminal { activeEnded += count }
        if kind.isActive, kind.state == .complete { activeComplete += count }
        if kind.isDue { due += count }
        if kind.isDue, kind.state == .complete { dueComplete += count }
    }

    fileprivate mutating func replace(_ before: Kind, by after: Kind) {
        add(-1, of: before)
        add(1, of: after)
    }

    fileprivate var isEmpty: Bool { states == .zero }
}

/// The tally of each service that has tasks.
struct TaskTallies: Equatable, Sendable {
    private var byService: TreeDictionary<ServiceID, TaskTally> = [:]

    subscript(service: ServiceID) -> TaskTally { byService[service] ?? TaskTally() }

    func count(in state: TaskState) -> Int { byService.values.reduce(0) { $0 + $1[state] } }

    mutating func add(_ task: ClusterTask) { byService[task.serviceID, default: TaskTally()].add(1, of: .init(task)) }

    mutating func remove(_ task: ClusterTask) {
        byService[task.serviceID, default: TaskTally()].add(-1, of: .init(task))
        if self[task.serviceID].isEmpty { byService[task.serviceID] = nil }
    }

    mutating func replace(_ before: ClusterTask, by after: ClusterTask) {
        guard before.serviceID == after.serviceID else {
            remove(before)
            return add(after)
        }
        let (former, kind) = (TaskTally.Kind(before), TaskTally.Kind(after))
        if former != kind { byService[after.serviceID, default: TaskTally()].replace(former, by: kind) }
    }
}

extension ClusterTables {
    public func tally(of service: ServiceID) -> TaskTally { taskIndexes.tallies[service] }

    /// The number of all tasks with this observed state.
    public func taskCount(inState state: TaskState) -> Int { taskIndexes.tallies.count(in: state) }
}
