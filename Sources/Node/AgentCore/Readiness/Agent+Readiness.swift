public import ClusterModel
public import Primitives

/// Decides whether a running task takes clients, from its checks and its ports.
extension Agent {
    /// - Parameters:
    ///   - open: the TCP ports at which clients reach the task; nil if they could not be read.
    ///   - local: its other listening ports, each with its address.
    public mutating func onPorts(
        _ id: TaskID, _ open: Set<UInt16>?, local: [UInt16: String] = [:], now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        // The images of MongoDB and ClickHouse import their first data through a server on the loopback address.
        if open?.isEmpty == false || !local.isEmpty && records[id]?.task.isOfFirstVersion == false {
            records[id]?.hasListened = true
        }
        if open?.isEmpty == false { records[id]?.importFolders = [] }
        guard let open, let record = records[id], ports[id] != nil else { return nextScan(of: id, now: now) }
        ports[id]?.onScan(open, local: local, now: now)
        if ports[id]?.isUnrecorded == true, !record.task.spec.httpPorts.isEmpty,
            case let traits = traits(of: record.task)
        {
            ports[id]?.repeatVisit(record, traits: traits)
        }
        if ports[id]?.hasRequest == true, case let listen = dependenciesListen(record.task) {
            ports[id]?.awaitsDependency = !listen
        }
        if sidecarIDs[id] != nil, case let otherServes = serving.hasOther(than: record.task) {
            ports[id]?.followSidecars(otherServes: otherServes)
        }
        var directives = rejudge(record.status, of: id, now: now, wallClock: wallClock)
        if let probe = ports[id]?.dueProbe(now: now) { directives.append(.ask(id, probe)) }
        return directives + nextScan(of: id, now: now)
    }

    func nextScan(of id: TaskID, now: Instant) -> [Directive] {
        guard var delay = ports[id]?.scanDelay(among: ports.count, now: now) else { return [] }
        // Clients reach a new database only after the scan that finds the end of its import.
        if records[id]?.importFolders.isEmpty == false { delay = min(delay, AgentLimits.awaitedPortScanInterval) }
        return [.scanPorts(id, after: sidecarIDs[id] == nil ? delay : min(delay, AgentLimits.sidecarPortScanInterval))]
    }

    /// Whether another task takes the clients of one that stops, so that none of them waits for its end.
    public func isRelieved(_ id: TaskID) -> Bool {
        records[records[id]?.task.ownerTask ?? id].map { !isLed(to: $0.task) && serving.hasOther(than: $0.task) }
            ?? false
    }

    /// Handles the result of a running task's readiness probe, or of the request for its first answer.
    ///
    /// - Parameter answer: nil if the task is ready, otherwise a human-readable reason.
    public mutating func onReadinessAnswer(
        _ id: TaskID, _ answer: String?, httpStatus: UInt16? = nil, now: Instant, wallClock: Timestamp
    ) -> [Directive] {
        onProbed(id, ProbeAnswer(fault: answer, httpStatus: httpStatus), now: now, wallClock: wallClock)
    }

    /// Handles the result of a probe that has followed its ``ProbePlan``.
    public mutating func onProbed(_ id: TaskID, _ answer: ProbeAnswer, now: Instant, wallClock: Timestamp)
        -> [Directive]
    {
        guard let record = records[id], record.phase == .running,
            readiness[id] != nil || ports[id]?.firstAnswer != nil || ports[id]?.visitors != nil
        else { return [] }
        ports[id]?.visitors?.onAnswer(answer, now: now)
        ports[id]?.firstAnswer?.onAnswer(answer, of: record.task, now: now)
        readiness[id]?.onAnswer(answer.fault, httpStatus: answer.httpStatus, now: now)
        if answer.fault == nil { records[id]?.probeHost = answer.host }
        var status = record.status
        if answer.speaksTLS { status.container?.findings.insert(.speaksTLS) }
        return rejudge(status, of: id, now: now, wallClock: wallClock)
    }

    mutating func rejudge(_ status: TaskStatus, of id: TaskID, now: Instant, wallClock: Timestamp)
        -> [Directive]
    {
        var status = judged(status, of: id, now: now)
        guard let before = records[id]?.status, status != before else { return [] }
        let isReady = status.container?.isReady == true
        let changesReadiness = isReady != (before.container?.isReady == true)
        // A changed reason or port alone is not a state change.
        if changesReadiness || status.isServing != before.isServing { status.timestamp = wallClock }
        return move(id, to: .running, status) + (changesReadiness ? [.admit(id, isReady)] : [])
    }

    /// Adds readiness and ports to a running task's status.
    mutating func judged(_ status: TaskStatus, of id: TaskID, now: Instant) -> TaskStatus {
        guard let record = records[id], let hasPassed = ports[id]?.hasPassed else {
            return withReadiness(status, of: id)
        }
        var status = status
        if status.cause == .portUnopened { status.cause = nil }
        if status.statedCause == Cause(TaskCause.portUnused) {
            status.cause = nil
            status.message = status.container?.health == .starting ? Agent.uncheckedMessage : "started"
        }
        if !hasPassed, status.container?.health != .starting {
            // Undo the last verdict on the ports.
            (status.state, status.isServing, status.message, status.error) = (.running, true, "started", "")
            status.cause = nil
            holdDuringImport(&status, of: record, now: now)
        }
        status = withReadiness(status, of: id)
        // A restarted daemon knows no other tasks before its first assignments, and leaves the clients where they are.
        let isUninformed = httpOrders == nil && (aloneSince != nil || incoming != nil)
        let otherServes = isUninformed ? !record.status.isServing : serving.hasOther(than: record.task)
        return ports[id]?.judged(status, of: record, otherServes: otherServes, now: now) ?? status
    }

    /// The task serves only after passing its health check, if it has one.
    private func withReadiness(_ status: TaskStatus, of id: TaskID) -> TaskStatus {
        guard let monitor = readiness[id] else { return status }
        var status = status
        status.container?.isReady = monitor.isReady
        guard status.state == .running else { return status }
        status.isServing = monitor.isReady
        if monitor.isUnavailable == false {
            status.cause = .wrongAnswer
        } else if status.cause == .wrongAnswer {
            status.cause = nil
        }
        status.message = monitor.isReady ? "started" : "running, not ready"
        if monitor.isReady || monitor.fault.isEmpty {
            status.error = monitor.isReady ? "" : "not ready yet"
        } else {
            status.setError("not ready", quoting: ": \(monitor.fault)")
        }
        return status
    }

    mutating func monitorReadiness(of record: TaskRecord, now: Instant) {
        readiness[record.task.id] = record.task.spec.container.readiness.map {
            ReadinessMonitor($0, isReady: record.status.container?.isReady ?? false, now: now)
        }
    }
}
