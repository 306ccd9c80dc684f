public import ClusterModel
public import ClusterState
import Deploying
import LoopCore
public import Primitives
import SettingParsers

/// The times by which the leader judges a new image of a tag.
public enum ProbationLimits {
    /// How long an image is watched after its deployment has succeeded.
    public static let period = Duration.seconds(300)
    /// How long it may take to listen where its predecessor did.
    public static let listenTimeout = Duration.seconds(120)
    /// A predecessor that has crashed within this time says that crashes are not the new image's fault.
    static let steadyTime = Duration.seconds(3600)
    /// How long a server may take to listen again after its task was replaced.
    static let restartTime = Duration.seconds(60)
    /// The ports from which the kernel chooses in a new network namespace.
    static let ephemeralPorts: ClosedRange<UInt16> = 32_768...60_999
}

extension ServiceSpec {
    /// The full names of the services in its `depends_on`.
    public var dependencyNames: [String] { dependencyKeys.map { "\(stack ?? "")_\($0)" } }

    /// The ports that a task can get by leaving the choice to the kernel.
    fileprivate var ephemeralPorts: ClosedRange<UInt16> {
        let text = task.container.sysctls["net.ipv4.ip_local_port_range"] ?? ""
        let ends = text.split(whereSeparator: \.isWhitespace).compactMap { UInt16($0) }.sorted()
        return ends.count == 2 ? ends[0]...ends[1] : ProbationLimits.ephemeralPorts
    }
}

extension Service {
    /// When the service's last change began, if that only took another image of its tag.
    public var imageUpdatedAt: Timestamp? {
        guard let update, let former = previousSpec, [.updating, .paused, .completed].contains(update.state),
            case let image = spec.task.container.image, former.task.container.image != image,
            TaggedImage(former.task.container.image).name == TaggedImage(image).name
        else { return nil }
        let pinned = PinnedImage(name: image, platforms: spec.task.placement.platforms)
        return former.running(pinned).isSameRevision(as: spec) ? update.startedAt : nil
    }

    /// Whether a task of the present version has ended by its program's fault.
    fileprivate func hasCrashed(_ task: ClusterTask) -> Bool {
        task.serviceVersion == taskVersion && CrashRule.probation(spec.task.restart).isCrash(CrashRule.Run(task))
    }
}

/// The evidence about a service whose image is updated.
extension ClusterTables {
    /// Why a deployment would stop waiting for the service, as after a crash that is not restarted.
    public func failureForGood(of service: Service) -> String? {
        if case .failed(let reason) = Convergence(facts(of: service, for: .blank)).verdict { reason } else { nil }
    }

    /// The newest error of a replica such as `web.1`, as viewers get it.
    public func error(of replica: String, in service: Service) -> String? {
        facts(of: service, for: .blank).problems(besides: []).first { $0.place == replica }?.error
    }

    /// Whether the service had not crashed for an hour before that time, or since its deployment.
    public func isSteady(_ service: Service, at time: Timestamp) -> Bool {
        let deployed = deployments(ofStack: service.spec.stack ?? "").last { deployment in
            deployment.isFinished && deployment.changes.contains { $0.name == service.spec.name }
        }
        let start = max(deployed?.since ?? .zero, time - ProbationLimits.steadyTime)
        return !tasks(of: service.id).contains {
            service.hasCrashed($0) && $0.status.timestamp > start && $0.status.timestamp <= time
        }
    }

    /// The crashed tasks of the present version, oldest first. Those that may have lacked another service are excused.
    ///
    /// Many files have no `depends_on`. So a database nearby counts without it, and so does any server that was
    /// replaced at that time. One that only crashes does not, because two broken images would excuse each other.
    ///
    /// - Parameter excusingZeroReplicas: whether a needed service that is scaled to zero counts as down.
    public func crashes(
        of service: Service, excusingZeroReplicas: Bool = false
    ) -> [(task: ClusterTask, isExcused: Bool)] {
        let crashes = tasks(of: service.id).filter(service.hasCrashed).sorted { $0.creationOrder < $1.creationOrder }
        if crashes.isEmpty || isMutant("OUTAGE_BLAMED_ON_IMAGE") { return crashes.map { ($0, false) } }
        let others = neighbours(of: service).filter { $0.id != service.id && !$0.spec.mode.isJob }
        return crashes.map { crash in
            let isExcused = others.contains { other in
                let wasReplaced = tasks(of: other.id).contains { task in
                    task.status.state.isTerminal && !other.hasCrashed(task)
                        && task.status.timestamp > crash.dueAt - ProbationLimits.restartTime
                }
                let isNeeded =
                    service.spec.dependencyNames.contains(other.spec.name)
                    || other.spec.task.container.runsDatabaseServer
                    || wasReplaced && other.provenPorts?.ports.isEmpty == false
                let isOff: Bool = excusingZeroReplicas && other.spec.mode == .replicated(0)
                return isNeeded && (isOff || !hasServed(other, since: crash.dueAt))
            }
            return (crash, isExcused)
        }
    }

    /// The services of its stack and of its networks, with itself.
    private func neighbours(of service: Service) -> [Service] {
        let networks = Set(service.spec.task.networks.map(\.network))
        return services.sorted.filter {
            $0.spec.stack == service.spec.stack || $0.spec.task.networks.contains { networks.contains($0.network) }
        }
    }

    /// Whether a task has served since that time, and listens now if the service does that at all.
    private func hasServed(_ service: Service, since time: Timestamp) -> Bool {
        let wanted = tasks(of: service.id).filter { $0.isActive && $0.status.state != .complete }
        return wanted.isEmpty
            || wanted.contains { task in
                task.status.isFullyServing && task.status.timestamp <= time && isReachable(task)
                    && (task.measuredPorts != [] || service.provenPorts?.ports.isEmpty != false)
            }
    }

    private func isReachable(_ task: ClusterTask) -> Bool { task.nodeID.flatMap { nodes[$0] }?.status.state == .ready }

    /// The tasks that have run for so long, and lack ports of the former image. The service's image must be updated.
    public func deafTasks(of service: Service, for time: Duration = ProbationLimits.listenTimeout, now: Timestamp)
        -> [(task: ClusterTask, ports: [UInt16])]
    {
        let all = tasks(of: service.id).sorted { $0.creationOrder < $1.creationOrder }
        let replaced = all.filter { $0.spec.container.image != service.spec.task.container.image }
        let version = replaced.map(\.serviceVersion).max() ?? 0
        // Only the image's first tasks have the former image for their predecessor, and restarted ones do not.
        let former = all.lazy.filter { $0.serviceVersion > version }.compactMap(\.predecessorPorts).first
        let fixed = former?.ports.filter { port in replaced.count { $0.measuredPorts?.contains(port) == true } > 1 }
        return all.filter { $0.desiredState == .running }.compactMap { task in
            guard task.serviceVersion == service.taskVersion, isReachable(task), now - task.status.stateSince >= time,
                case let ports = task.lostPorts(of: former, fixed: fixed ?? [], service.spec), !ports.isEmpty
            else { return nil }
            return (task, ports)
        }
    }

    /// Whether an update gives the service only ``ProbationLimits/listenTimeout`` to open its published and routed ports.
    public func mustListenSoon(_ service: Service) -> Bool {
        let spec = service.spec
        let isStated =
            spec.labels[Readiness.Label.startPeriod.rawValue] != nil
            || spec.task.container.readiness.map { $0.patience != ModelLimits.startPeriod } == true
            || spec.task.container.healthcheck?.startPeriod ?? .zero > .zero
        return !isStated && !mayConvertData(service)
    }

    /// Whether a service of its stack or its networks writes data: an application migrates a database that it does not mount.
    public func mayConvertData(_ service: Service) -> Bool {
        neighbours(of: service).contains { DataService($0, in: self, now: .zero) != nil }
    }

    /// How long the rollout of a service waits for a new task to become ready and to open its ports.
    func startTimeout(of task: ClusterTask, in service: Service) -> Duration {
        guard service.imageUpdatedAt != nil, task.isCutOff(at: task.lostPorts(of: task.predecessorPorts, service.spec)),
            deployments(ofStack: service.spec.stack ?? "").contains(where: { deployment in
                deployment.isOfImageUpdate && !deployment.isFinished
                    && deployment.changes.contains { $0.name == service.spec.name && $0.holds(for: service.spec) }
            }), mustListenSoon(service)
        else { return service.spec.startTimeout }
        return ProbationLimits.listenTimeout
    }
}

extension ClusterTask {
    /// Whether one of these ports is published or routed.
    public func isCutOff(at lost: [UInt16]) -> Bool {
        !entryPorts(in: status.container).union(ports.map(\.targetPort)).isDisjoint(with: lost)
    }

    /// The ports of a former version at which the running program does not listen.
    ///
    /// - Parameter fixed: ports that several tasks have had, which the kernel therefore did not choose.
    fileprivate func lostPorts(of former: VersionPorts?, fixed: [UInt16] = [], _ spec: ServiceSpec) -> [UInt16] {
        guard let former, former.taskVersion < serviceVersion, status.state == .starting || status.state == .running
        else { return [] }
        // A restarted task may be slow to open a port at which its version has listened.
        let proven = predecessorPorts.flatMap { $0.taskVersion == serviceVersion ? $0.ports : nil } ?? []
        let entry = entryPorts(in: status.container).union(ports.map(\.targetPort))
        // A node reports no ports of a task from which it keeps the clients, only the cause.
        if status.statedCause?.awaitsListener == true, measuredPorts ?? [] == [] {
            let isClosed =
                status.causeSubject == TaskCause.nowhere
                || [.loopback, .otherPort, .otherLocalPort].contains(status.statedCause?.listenerFault)
            return isClosed ? former.ports.filter(entry.subtracting(proven).contains) : []
        }
        guard let open = measuredPorts.map(Set.init) else { return [] }
        let (lost, random) = (former.ports.filter { !open.contains($0) && !proven.contains($0) }, spec.ephemeralPorts)
        // One port of the kernel's choice in place of another is no loss.
        guard open.subtracting(former.ports).contains(where: random.contains) else { return lost }
        let known = entry.union(fixed).union(ExposedPorts.ports(in: spec.labels[ExposedPorts.label]))
        return lost.filter { known.contains($0) || !random.contains($0) }
    }
}
