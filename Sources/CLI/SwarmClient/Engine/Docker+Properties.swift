package import ByteStreams
package import ClusterModel
package import DockerSchema

extension Docker.Service {
    package var isAsleep: Bool { AsleepSince != nil }
    package var isStopped: Bool { Stopped == true }

    package var isTestingCanary: Bool { UpdateStatus?.Canary == true }

    /// Whether completed tasks are not restarted.
    package var isDoneOnce: Bool { Spec.TaskTemplate?.RestartPolicy?.Condition ?? "any" != "any" }
}

extension Docker.Task {
    /// `web.1`, and in a global service `web.NODE`: the task's name without its id.
    package var place: String {
        let name = Name ?? ID
        return name.hasSuffix("." + ID) ? String(name.dropLast(ID.count + 1)) : name
    }
}

extension Docker.SwarmSpec {
    package var shownProtections: ClusterModel.Protections {
        ClusterModel.Protections(
            isolatesIngress: Protections?.IsolateIngress == true, usesAppArmor: Protections?.AppArmor == true)
    }
}

extension LogDemultiplexer.Frame {
    /// Whether the daemon reports an error. In a terminal's output, only such a report has a frame header.
    package func isDaemonError(inTerminal isTerminal: Bool) -> Bool {
        stream == 3 || isTerminal && bytes.starts(with: [3, 0, 0, 0])
    }
}
