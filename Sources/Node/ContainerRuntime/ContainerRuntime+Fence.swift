public import LinuxSystem

/// Places for a process that kills containers while the daemon is away.
extension ContainerRuntime {
    public var supervisorsGroup: Cgroup { ContainerPaths.supervisors(settings: settings, layout: layout) }
    public var fenceFolder: String { settings.runFolder + "-fence" }
}

extension Container {
    public var cgroupPath: String { paths.cgroup.path }
}
