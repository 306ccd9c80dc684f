import ContainerRuntime
import LinuxSystem

extension DaemonSettings {
    /// - Parameter owner: the subdirectory for the runtime's containers, in the state and run directories.
    func runtime(for owner: String) throws -> ContainerRuntime {
        try ContainerRuntime(
            RuntimeSettings(
                stateFolder: "\(state)/\(owner)", runFolder: "\(run)/\(owner)",
                cgroupParent: String(cgroupParent.drop { $0 == "/" }), initPath: containerInit))
    }

    /// Arranges for the empty cgroups that this process created to be removed when it exits, however it exits.
    public func removeEmptyCgroupsAtEnd() {
        // Without cgroups the daemon fails to start, and reports that itself.
        guard let layout = try? CgroupLayout.ofThisNode() else { return }
        let parent = Cgroup(layout: layout, path: cgroupParent)
        let own = ["containers", "supervisors", "network"].map(parent.child)
        // Keep a parent cgroup that already existed: an administrator may have set limits on it.
        EmptyCgroups.removeAtEnd(parent.exists ? own : own + [parent])
    }
}
