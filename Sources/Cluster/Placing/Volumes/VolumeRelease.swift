public import ClusterModel
import ClusterState
import LoopCore

/// Delays a task whose volume has new options: a node changes them only while no task has the volume mounted.
struct VolumeRelease {
    private let tables: ClusterTables
    /// The stopping tasks, looked up when the first task needs them.
    private var stopping: [ClusterTask]?

    init(_ tables: ClusterTables) { self.tables = tables }

    /// The message for users; nil if the task need not wait.
    mutating func delay(of task: ClusterTask) -> String? {
        guard task.spec.container.mounts.contains(where: { $0.localOptions != nil }) else { return nil }
        let others =
            stopping ?? [TaskState.shutdown, .remove].flatMap { tables.tasks(desiring: $0) }.filter(tables.isStopping)
        stopping = others
        let names = others.filter { task.nodeID == nil || $0.nodeID == task.nodeID }
            .compactMap { task.spec.volume(redefinedSince: $0.spec) }
        return names.min().map { "waiting until no task uses the former options of volume \($0)" }
    }

    static func isAwaited(by task: ClusterTask) -> Bool { task.status.cause == .volumeInUse }
}

extension TaskSpec {
    /// The name of a volume that both specs mount with the local driver, and with different options.
    public func volume(redefinedSince former: TaskSpec) -> String? {
        container.mounts.compactMap(\.localOptions).first { name, options in
            former.container.mounts.compactMap(\.localOptions).contains { $0.name == name && $0.options != options }
        }?.name
    }
}

extension Mount {
    /// Nil unless this is a named volume of the local driver that has options.
    fileprivate var localOptions: (name: String, options: [String: String])? {
        guard case .volume(let name, _, let definition) = source, !name.isEmpty, definition.driver.isEmpty,
            !definition.isFolder
        else { return nil }
        return (name, definition.options)
    }
}
