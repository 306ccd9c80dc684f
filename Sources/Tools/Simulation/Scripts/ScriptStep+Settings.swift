import ClusterModel
import Primitives

/// The settings of a step, as changes to a service or as a filter of tasks.
extension ScriptStep {
    private static let labelPrefix: String = "label:"
    /// The name by which the checkers know the data of a script's `program`.
    private static let database: String = "data"

    func applied(to former: ServiceSpec) throws(Violation) -> ServiceSpec {
        var spec: ServiceSpec = former
        for (key, value) in settings {
            switch key {
            case "image": spec.task.container.image = value
            case "replicas": spec.mode = .replicated(UInt64(try number(value)))
            case "order": spec.update.order = try choice(value)
            case "parallelism": spec.update.parallelism = UInt64(try number(value))
            case "restart-delay": spec.task.restart.delay = .microseconds(try time(value))
            case "port": spec.ports = [PortConfig(targetPort: 80, publishedPort: try number(value))]
            case "program": try setProgram(value, of: &spec.task.container)
            case "mounts": spec.task.container.mounts = value.split(separator: ",").map(mount)
            case "standby": break
            case "stubborn":
                spec.task.container.labels[TaskSpec.stubbornLabel] = ""
                spec.task.container.stopGracePeriod = .microseconds(try time(value))
            case _ where key.hasPrefix(Self.labelPrefix):
                spec.labels[String(key.dropFirst(Self.labelPrefix.count))] = value
            default: throw failure("a service has no setting \(key)")
            }
        }
        return spec
    }

    private func setProgram(_ name: String, of container: inout ContainerSpec) throws(Violation) {
        container.labels[ClusterTask.stackLabel] = Self.database
        container.labels[TaskSpec.databaseLabel] = Self.database
        container.command = name == "server" ? ["postgres"] : TaskSpec.cacheCommand
        switch name {
        case "server": container.labels[TaskSpec.serverLabel] = ""
        case "saver": container.labels[TaskSpec.saverLabel] = ""
        case "cache": break
        default: throw failure("there is no program \(name)")
        }
    }

    /// - Parameter text: `NAME:TARGET`, or only the target of an anonymous volume.
    private func mount(_ text: Substring) -> Mount {
        let parts: [String] = text.split(separator: ":").map { String($0) }
        var definition: VolumeDefinition = VolumeDefinition()
        definition.labels[Standby.label] = self["standby"]
        return Mount(
            source: .volume(name: parts.dropLast().first ?? "", copiesImageContent: true, definition: definition),
            target: parts.last ?? "")
    }

    /// A task has a `state` from then until it ends.
    func matches(_ task: ClusterTask, on hostname: String?) throws(Violation) -> Bool {
        for (key, value) in settings {
            let isMet: Bool
            switch key {
            case "image": isMet = task.spec.container.image == value
            case "slot": isMet = "\(task.slot)" == value
            case "node": isMet = hostname == value
            case "desired": isMet = task.desiredState.name == value
            case "state":
                let state: TaskState = try choice(value)
                isMet = task.status.state >= state && task.status.state.isTerminal == state.isTerminal
            default: throw failure("a task has no \(key)")
            }
            if !isMet { return false }
        }
        return true
    }
}
