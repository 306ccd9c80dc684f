import AgentCore
import ClusterModel
import ContainerRuntime
import DockerSchema
import EngineAPI
import Primitives
import WorkerNode

extension NodeContainers {
    /// Counts containers without reading images or cgroups. A paused task container counts as running.
    func census() async -> ContainerCensus {
        var census = await plain.census
        for container in tasks.containers {
            if container.isRunning { census.running.append(.init(container)) } else { census.stopped += 1 }
        }
        return census
    }
}

extension PlainContainers {
    var census: ContainerCensus {
        var census = ContainerCensus()
        for container in engine.all {
            let id = container.record.id
            guard let kept = kept[id], running[id] != nil else {
                census.stopped += 1
                continue
            }
            if container.isPaused { census.paused += 1 }
            census.running.append(
                .init(
                    id: kept.id, name: container.record.name, image: kept.definition.config.Image ?? kept.image,
                    labels: kept.definition.config.Labels ?? [:], startedAt: container.record.startedAt,
                    limits: .init(kept.definition.HostConfig ?? Docker.HostConfig())))
        }
        return census
    }
}

extension ContainerCensus.Entry {
    fileprivate init(_ container: TaskContainer) {
        let task = container.record.task
        let spec = task.spec
        self.init(
            id: container.id, name: task.name, image: spec.container.image,
            labels: spec.container.labels.merging(task.containerLabels) { $1 },
            startedAt: container.tasks.container(of: task.id)?.startedAt, limits: .init(spec))
    }
}

extension ContainerCensus.Limits {
    fileprivate init(_ spec: TaskSpec) {
        let (limits, host) = (spec.limits, spec.container.host)
        let swap = limits.swapBytes ?? limits.memoryBytes
        self.init(
            nanoCPUs: limits.nanoCPUs, periodMicroseconds: host.cpuPeriod, quotaMicroseconds: host.cpuQuota,
            shares: host.cpuShares, memoryBytes: limits.memoryBytes,
            memoryReservationBytes: spec.reservations.memoryBytes,
            memoryAndSwapBytes: swap < 0 || limits.memoryBytes <= 0 ? 0 : limits.memoryBytes.saturatingAdd(swap))
    }
}
