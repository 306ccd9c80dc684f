import ClusterModel

/// The defaults that a client left out of a spec, and the mounts' options that it stated without need. Terraform's
/// provider reads services with `insertDefaults=false`, and plans a change for each difference from what it sent.
///
/// Nearly every spec has such marks, so they are kept outside of it, unlike its ``SpecSpelling``: they make no revision.
/// A mark applies only while its setting has the default, so it never changes what a spec means.
extension Docker.ServiceSpec {
    /// The marks for this spec of a request. They are stored, so their names must stay.
    public var sentForm: [String] {
        var marks = Self.omissions(isJob: false).filter { $0.isIn(self) }.map(\.name)
        for mount in TaskTemplate?.ContainerSpec?.Mounts ?? [] {
            marks += MountMark.allCases.filter { $0.isIn(mount) }.map { $0.name(for: mount) }
        }
        return marks
    }

    /// Turns a spec with all its defaults into the one that its client sent.
    public mutating func restore(sentForm: [String]) {
        let marks = Set(sentForm)
        let isJob = Mode?.ReplicatedJob != nil || Mode?.GlobalJob != nil
        for omission in Self.omissions(isJob: isJob) where marks.contains(omission.name) { omission.restore(&self) }
        guard var mounts = TaskTemplate?.ContainerSpec?.Mounts else { return }
        for index in mounts.indices {
            for mark in MountMark.allCases where marks.contains(mark.name(for: mounts[index])) {
                mark.restore(in: &mounts[index])
            }
        }
        TaskTemplate?.ContainerSpec?.Mounts = mounts
    }

    /// An object comes before its members, because it is compared with its complete default.
    private static func omissions(isJob: Bool) -> [Omission] {
        var task = ClusterModel.TaskSpec(container: ClusterModel.ContainerSpec(image: ""))
        if isJob { task.restart.condition = .onFailure }
        let defaults = Docker.ServiceSpec(ClusterModel.ServiceSpec(name: "", task: task, endpointMode: .vip))
        func row<Value: Equatable>(
            _ name: String, _ value: @escaping (Docker.ServiceSpec) -> Value?,
            _ remove: @escaping (inout Docker.ServiceSpec) -> Void
        ) -> Omission {
            Omission(
                name: name, isIn: { value($0) == nil },
                restore: { spec in if value(spec) == value(defaults) { remove(&spec) } })
        }
        return [
            row("update", \.UpdateConfig) { $0.UpdateConfig = nil },
            row("update.monitor", \.UpdateConfig?.Monitor) { $0.UpdateConfig?.Monitor = nil },
            row("rollback", \.RollbackConfig) { $0.RollbackConfig = nil },
            row("rollback.monitor", \.RollbackConfig?.Monitor) { $0.RollbackConfig?.Monitor = nil },
            row("endpoint", \.EndpointSpec) { $0.EndpointSpec = nil },
            row("placement", \.TaskTemplate?.Placement) { $0.TaskTemplate?.Placement = nil },
            row("restart", \.TaskTemplate?.RestartPolicy) { $0.TaskTemplate?.RestartPolicy = nil },
            row("restart.delay", \.TaskTemplate?.RestartPolicy?.Delay) { $0.TaskTemplate?.RestartPolicy?.Delay = nil },
            row("resources", \.TaskTemplate?.Resources) { $0.TaskTemplate?.Resources = nil },
            row("limits", \.TaskTemplate?.Resources?.Limits) { $0.TaskTemplate?.Resources?.Limits = nil },
            row("reservations", \.TaskTemplate?.Resources?.Reservations) {
                $0.TaskTemplate?.Resources?.Reservations = nil
            },
            row("grace", \.TaskTemplate?.ContainerSpec?.StopGracePeriod) {
                $0.TaskTemplate?.ContainerSpec?.StopGracePeriod = nil
            },
        ]
    }
}

private struct Omission {
    var name: String
    var isIn: (Docker.ServiceSpec) -> Bool
    var restore: (inout Docker.ServiceSpec) -> Void
}

private enum MountMark: String, CaseIterable {
    case emptyOptions = "options"
    case localDriver = "local"
    case noMode = "mode"

    func name(for mount: Docker.Mount) -> String { "\(rawValue):\(mount.Target ?? "")" }

    func isIn(_ mount: Docker.Mount) -> Bool {
        switch self {
        case .emptyOptions: mount.VolumeOptions != nil && mount.VolumeOptions?.Labels?.isEmpty != false
        case .localDriver: mount.VolumeOptions?.DriverConfig?.Name == "local"
        case .noMode: mount.TmpfsOptions != nil && mount.TmpfsOptions?.Mode == nil
        }
    }

    func restore(in mount: inout Docker.Mount) {
        switch self {
        case .emptyOptions:
            if mount.mountType == "volume", mount.VolumeOptions == nil { mount.VolumeOptions = Docker.VolumeOptions() }
        case .localDriver:
            if mount.VolumeOptions?.DriverConfig == nil {
                mount.VolumeOptions?.DriverConfig = Docker.Driver(Name: "local")
            }
        case .noMode:
            if mount.TmpfsOptions?.Mode == MountDefaults.tmpfsMode { mount.TmpfsOptions?.Mode = nil }
        }
    }
}
