import ClusterModel
import DockerSchema
import EngineCore
public import EnginePorts
import LinuxSystem
public import Primitives

/// Samples the node at the end of every step, and keeps the curves. It only reads counters: no request reaches a task.
public actor CurveRecorder {
    private let containers: any ContainerPort
    private let metrics: (any MetricsPort)?
    private(set) var history = CurveHistory()

    /// - Parameter metrics: if nil, the machine's figures are 0 and there are no host names.
    public init(containers: any ContainerPort, metrics: (any MetricsPort)?) {
        self.containers = containers
        self.metrics = metrics
    }

    /// Runs until the task is cancelled.
    public func run() async throws {
        let step = Docker.Curves.Span.hour.stepSeconds * 1_000_000_000
        while true {
            try await Clock.sleep(for: .nanoseconds(step - Clock.wallTime.nanoseconds % step))
            await sample(at: Clock.wallTime, Clock.now)
        }
    }

    public func sample(at time: Timestamp, _ instant: Instant) async {
        var sample = CurveSample(time: time, instant: instant)
        if let machine = await metrics?.machine() {
            var usage = machine.usage
            usage.interfaces.removeAll { $0.name == machine.containerLink }
            sample.machine = CurveSample.Counters(usage)
        }
        sample.tasks = await tasks()
        sample.routes = await metrics?.responses() ?? []
        history.record(sample)
    }

    private func tasks() async -> [String: CurveSample.RunningTask] {
        // A plain container inherits a task's labels from an image that was committed from it, but not its name.
        let entries = await containers.census().running.filter { $0.labels["com.docker.swarm.task.name"] == $0.name }
        var tasks: [String: CurveSample.RunningTask] = [:]
        for start in stride(from: 0, to: entries.count, by: EngineLimits.curveTasksAtOnce) {
            let batch = entries[start...].prefix(EngineLimits.curveTasksAtOnce)
            // Each batch has its own meter, so that no file stays open between samples.
            let readings = await containers.usageMeter().read(batch.map(\.id))
            for case (let entry, .running(let usage)) in zip(batch, readings) {
                guard let id = entry.labels["com.docker.swarm.task.id"],
                    let service = entry.labels["com.docker.swarm.service.name"]
                else { continue }
                tasks[id] = CurveSample.RunningTask(
                    service: service, stack: entry.labels[ClusterTask.stackLabel] ?? "", startedAt: entry.startedAt,
                    counters: CurveSample.Counters(usage))
            }
        }
        return tasks
    }
}

extension CurveSample.Counters {
    fileprivate init(_ usage: ContainerUsage) {
        self.init(
            cpuNanoseconds: usage.cpuNanoseconds, memoryBytes: usage.workingSetBytes,
            receivedBytes: usage.interfaces.reduce(0) { $0 &+ $1.receivedBytes },
            sentBytes: usage.interfaces.reduce(0) { $0 &+ $1.sentBytes },
            readBytes: usage.devices.reduce(0) { $0 &+ $1.readBytes },
            writtenBytes: usage.devices.reduce(0) { $0 &+ $1.writtenBytes })
    }
}
