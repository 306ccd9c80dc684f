package import AgentCore
import ClusterModel
package import ContainerRuntime
import DockerSchema
import EnginePorts
import LinuxSystem
import NodeProbes
package import Primitives
import SettingParsers
import WorkerNode

/// API operations on existing containers.
extension PlainContainers {
    /// - Returns: false if the container is already running.
    func start(_ id: ContainerID) async throws -> Bool {
        await noteEnd(of: id)
        let isRunning = engine[id]?.phase == .running
        let directives = try engine.start(id, now: Clock.now)
        if isRunning { return false }
        try await finish(id, directives) { try PlainContainers.hasStarted($0, id) }
        return true
    }

    private static func hasStarted(_ sighting: ContainerObservation, _ id: ContainerID) throws -> Void? {
        switch sighting.notice {
        case .started: return ()
        case .startFailed(let end):
            // A program that cannot be launched is the user's error.
            throw Failure([126, 127].contains(end.code) ? .invalidArgument : .internal, end.error)
        case .removed: throw ContainerNames.unknown("\(id)")
        case .ended, .staysEnded:
            // A container that is to be restarted has already entered its next phase.
            switch sighting.container?.phase {
            case .resting, .removing, nil:
                throw Failure(.conflict, "container \(id) was stopped by another request before it ran again")
            case .starting, .running, .stopping, .waiting: return nil
            }
        case .stopped, .health, .removalFailed, nil: return nil
        }
    }

    /// - Returns: false if the container is not running.
    func stop(_ id: ContainerID, _ order: StopOrder) async throws -> Bool {
        _ = try Signal.named(order.signal ?? "")
        let directives = try engine.stop(id, order, now: Clock.now)
        guard !directives.isEmpty else { return false }
        try await finish(id, directives, PlainContainers.hasEnded)
        publish("stop", of: id)
        return true
    }

    private static func hasEnded(_ sighting: ContainerObservation) -> Void? {
        if case .ended = sighting.notice { return () }
        switch sighting.container?.phase {
        case nil, .resting, .removing: return ()
        case .starting, .running, .stopping, .waiting: return nil
        }
    }

    /// Stops all containers for a machine shutdown, each with its own stop settings, and prevents new starts. Returns
    /// when none is running.
    package func endAll() async {
        perform(engine.onMachineEnd(now: Clock.now))
        await withDiscardingTaskGroup { group in
            for container in engine.all where container.isUp {
                group.addTask {
                    // An error only means that the daemon is exiting.
                    try? await self.finish(container.record.id, [], PlainContainers.isDown)
                }
            }
        }
    }

    private static func isDown(_ sighting: ContainerObservation) -> Void? {
        sighting.container?.isUp == true ? nil : ()
    }

    func restart(_ id: ContainerID, _ order: StopOrder) async throws {
        _ = try Signal.named(order.signal ?? "")
        try await finish(id, try engine.restart(id, order, now: Clock.now)) { try PlainContainers.hasStarted($0, id) }
        publish("restart", of: id)
    }

    func kill(_ id: ContainerID, signal name: String?) async throws {
        let signal = try Signal.named(name ?? "KILL")
        guard let container = engine[id], container.phase != .resting, container.phase != .removing else {
            throw PlainContainers.isNotRunning(id)
        }
        if signal == Signal.kill {
            return try await finish(id, try engine.stop(id, .kill, now: Clock.now), PlainContainers.hasEnded)
        }
        let isMeantToEnd = signal == (try? Signal.named(kept[id]?.definition.config.StopSignal ?? ""))
        if isMeantToEnd, case .waiting = container.phase {
            _ = try await stop(id, StopOrder())
            return
        }
        let process = try process(id)
        if isMeantToEnd {
            let directives = try engine.expectEnd(id)
            if !directives.isEmpty { try await finish(id, directives) { _ in () } }
        }
        try await process.signal(signal)
        publish("kill", of: id, ["signal": "\(signal)"])
        // A paused container would never handle the signal.
        guard isMeantToEnd, engine[id]?.isPaused == true else { return }
        try await process.unpause()
        notePause(of: id, false)
    }

    static func isNotRunning(_ id: ContainerID) -> Failure {
        Failure(.conflict, "container \(id) is not running")
    }

    /// - Throws: ``Failure`` if the container is not running.
    package func process(_ id: ContainerID) throws(Failure) -> Container {
        guard let process = running[id] else { throw PlainContainers.isNotRunning(id) }
        return process
    }

    /// - Parameter text: the full id or the full name.
    func container(exactly text: String) -> ContainerID? {
        if let id = ContainerID(text) { return engine[id] == nil ? nil : id }
        return engine.owner(of: text)
    }

    /// - Parameter ids: may include task containers, which are reported as `.nowhere`.
    func runs(of ids: [String]) -> [ContainerRun] {
        ids.map { text in
            guard let id = ContainerID(text) else { return .nowhere }
            if let process = running[id] { return .running(process) }
            return engine[id] == nil ? .nowhere : .resting
        }
    }

    /// - Parameter id: a plain container or a task container.
    func notePause(of id: ContainerID, _ isPaused: Bool) {
        engine.onPaused(id, isPaused)
        // Health checks resume after an unpause.
        setAlarm()
        publish(isPaused ? "pause" : "unpause", of: id)
    }

    func rename(_ id: ContainerID, to newName: String) async throws {
        let name = newName.hasPrefix("/") ? String(newName.dropFirst()) : newName
        let oldName = engine[id]?.record.name ?? ""
        try await finish(id, try engine.rename(id, to: name)) { _ in () }
        try await maker.networks.rename(container: id.task, to: name)
        publish("rename", of: id, ["oldName": "/\(oldName)"])
    }

    func remove(_ id: ContainerID, isForced: Bool, withVolumes: Bool) async throws {
        await noteEnd(of: id)
        let directives = try engine.remove(id, isForced: isForced, withVolumes: withVolumes, now: Clock.now)
        try await finish(id, directives) { sighting in
            if case .removalFailed(let reason) = sighting.notice {
                throw Failure(.internal, "cannot remove container \(id), it is tried again: \(reason)")
            }
            return sighting.container == nil ? () : nil
        }
    }

    /// Updates limits and the restart policy. Fields that are nil, zero or empty stay unchanged.
    func update(_ id: ContainerID, _ changes: Docker.HostConfig) async throws -> [String] {
        guard var changed = kept[id] else { throw ContainerNames.unknown("\(id)") }
        let rule = try RestartRule(changes.RestartPolicy)
        // Validate first, so that the update applies completely or not at all.
        if let rule { try engine.check(rule, for: id) }
        try ProcessorList.check(nanoCPUs: changes.NanoCpus, available: MachineSize.cpus)
        var host = changed.definition.HostConfig ?? Docker.HostConfig()
        let former = host
        host.takeLimits(changes)
        changed.definition.HostConfig = running[id] == nil ? host : try host.liftingDeviceLimits(of: former)
        var limits = try CgroupLimits(try maker.task(changed).spec)
        // In `CgroupLimits` nil means unchanged, so -1 lifts the limit.
        if let pids = changes.PidsLimit, pids <= 0 { limits.pids = -1 }
        let missing = try await maker.runtime.missing(limits)
        if let process = running[id] { _ = try await process.update(limits) }
        kept[id]?.definition.HostConfig = host
        let directives = try rule.map { try engine.update(id, rule: $0) }
        try await finish(id, directives ?? engine[id].map { [Engine.Directive.save($0.record)] } ?? []) { _ in () }
        publish("update", of: id)
        return missing.map { "Your kernel does not support \($0). Limitation discarded." }
    }

    func wait(
        _ id: ContainerID, _ condition: WaitCondition, isWatched: @escaping @Sendable () -> Void
    ) async throws -> ContainerEnd {
        var end = ContainerEnd(engine[id]?.record.end)
        return try await finish(id, []) { sighting in
            switch sighting.notice {
            case nil:
                isWatched()
                // A container in a restart loop counts as running.
                let isUp = sighting.container.map { ![.resting, .removing].contains($0.phase) } ?? false
                return condition == .notRunning && !isUp || sighting.container == nil ? end : nil
            case .ended(let last), .startFailed(let last):
                end = ContainerEnd(last)
                // The client that started the container has already received the reason for a failure.
                switch condition {
                case .notRunning: return end
                case .nextExit: return ContainerEnd(exitCode: end.exitCode)
                case .removed: return nil
                }
            case .staysEnded: return condition == .removed ? nil : end
            case .removed: return ContainerEnd(exitCode: end.exitCode)
            case .removalFailed(let reason):
                return condition == .removed ? ContainerEnd(exitCode: end.exitCode, error: reason) : nil
            case .started, .stopped, .health: return nil
            }
        }
    }
}

extension RestartRule {
    /// Returns nil if the policy stays unchanged.
    fileprivate init?(_ policy: Docker.ContainerRestartPolicy?) throws(Failure) {
        guard let policy, let name = policy.Name, !name.isEmpty else { return nil }
        try self.init(name: name, maximum: policy.MaximumRetryCount ?? 0)
    }
}

extension ContainerEnd {
    init(_ end: ContainerExit?) {
        self.init(exitCode: end?.code ?? 0, error: end?.error ?? "")
    }
}

extension Docker.HostConfig {
    /// Applies the limits that `changes` sets. Clients send zero for an unchanged limit.
    mutating func takeLimits(_ changes: Docker.HostConfig) {
        func set<Value: Equatable>(
            _ field: WritableKeyPath<Docker.HostConfig, Value?>, _ nothing: Value
        ) {
            if let value = changes[keyPath: field], value != nothing { self[keyPath: field] = value }
        }
        for field in [
            \Docker.HostConfig.CpuShares, \.Memory, \.NanoCpus, \.CpuPeriod, \.CpuQuota, \.CpuRealtimePeriod,
            \.CpuRealtimeRuntime, \.MemoryReservation, \.MemorySwap,
        ] { set(field, 0) }
        // Unlike the other limits, clients omit this one if it is unchanged, and 0 lifts it.
        if let pids = changes.PidsLimit { PidsLimit = pids > 0 ? pids : nil }
        set(\.BlkioWeight, 0)
        set(\.CpusetCpus, "")
        set(\.CpusetMems, "")
        // An empty list removes the limits of its kind.
        BlkioWeightDevice = changes.BlkioWeightDevice ?? BlkioWeightDevice
        for field in Self.deviceRates { self[keyPath: field] = changes[keyPath: field] ?? self[keyPath: field] }
    }

    private static var deviceRates: [WritableKeyPath<Docker.HostConfig, [Docker.ThrottleDevice]?>] {
        [\.BlkioDeviceReadBps, \.BlkioDeviceWriteBps, \.BlkioDeviceReadIOps, \.BlkioDeviceWriteIOps]
    }

    /// The limits to write to a cgroup that has those of `former`. The kernel keeps a device's rate until it gets 0.
    fileprivate func liftingDeviceLimits(of former: Docker.HostConfig) throws(Failure) -> Docker.HostConfig {
        let weighted = (BlkioWeightDevice ?? []).map(\.Path)
        for device in former.BlkioWeightDevice ?? [] where !weighted.contains(device.Path) {
            throw Failure(
                .conflict,
                "BlkioWeightDevice: the weight of \(device.Path ?? "") cannot be removed while the container runs: "
                    + "stop it first, or set another weight")
        }
        var host = self
        for field in Self.deviceRates {
            let rates = self[keyPath: field] ?? []
            var lifted = (former[keyPath: field] ?? []).filter { old in !rates.contains { $0.Path == old.Path } }
            for index in lifted.indices { lifted[index].Rate = 0 }
            // The new rates come last, because two paths may name the same device.
            host[keyPath: field] = lifted + rates
        }
        return host
    }
}
