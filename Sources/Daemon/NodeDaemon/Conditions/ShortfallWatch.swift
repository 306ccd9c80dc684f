import ClusterModel
import ContainerRuntime
import LinuxSystem
import LocalContainers
import NodeNetwork
import NodeProbes
import Primitives
import Synchronization
import WorkerNode

/// Measures what this node cannot give. It has a loop of its own, because a path on a share may hang.
final class ShortfallWatch: Sendable {
    private static let interval = Duration.seconds(1)
    /// A finding is measured again after this time: it may have been mended, or have come from a bad moment.
    private static let retryInterval = Duration.seconds(30)

    private let ofMachine = Mutex<[Shortfall]>([])
    private let ofTasks = Mutex<[Shortfall]>([])

    var all: [Shortfall] { ofMachine.withLock { $0 } + ofTasks.withLock { $0 } }

    func measureMachine(_ runtime: ContainerRuntime) async {
        // If no cgroup can be created, each start fails with that error.
        let missing = (try? await runtime.missing(CgroupLimits(cpuNanos: 1, memoryBytes: 1, pids: 1))) ?? []
        let options = ["cpu": "cpus", "memory": "memory", "pids": "pids-limit"]
        var found = Shortfall.ofLimits(
            controllers: Set(options.filter { !missing.contains($0.value) }.keys),
            isNested: OuterNamespace.current != nil || File.exists("/run/systemd/container"))
        found += Shortfall.ofUserNamespaces(
            kernel: (try? File.readText("/proc/sys/kernel/osrelease")) ?? "",
            maximum: (try? File.readText("/proc/sys/user/max_user_namespaces")).flatMap { Int64($0.dropLast()) },
            nesting: OuterNamespace.current?.obstacle)
        if !Firewall.accepts(Shortfall.egressTrial) { found.append(.ofEgressRules) }
        if !TAPDevice.isAvailable { found.append(.ofTUNDevice) }
        ofMachine.withLock { [found] in $0 = found }
    }

    /// Runs until cancelled.
    func run(_ runtime: ContainerRuntime, _ running: RunningTasks) async {
        var survey = TaskShortfalls()
        var retryTime = Clock.now + Self.retryInterval
        while (try? await PollTimer.wait(Self.interval)) != nil {
            if Clock.now >= retryTime {
                // Controllers and nesting change only with a reboot.
                let kinds = ofMachine.withLock { $0.map(\.kind) }
                let mayChange =
                    kinds.contains(.egressRules) || kinds.contains(.userNamespace) && OuterNamespace.current == nil
                if mayChange || kinds.contains(.tunDevice) && TAPDevice.isAvailable { await measureMachine(runtime) }
                survey.forgetFindings()
                retryTime = Clock.now + Self.retryInterval
            }
            let general = ofMachine.withLock { $0.map(\.kind) }
            let found = await survey.measure(running.current).filter { !general.contains($0.kind) }
            ofTasks.withLock { $0 = found }
        }
    }
}
