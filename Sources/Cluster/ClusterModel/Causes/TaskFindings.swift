/// The facts that a node has measured about a task's program. Unlike a ``TaskCause``, they stay for the task's life.
public struct TaskFindings: OptionSet, Hashable, Sendable {
    public var rawValue: UInt16

    public init(rawValue: UInt16) { self.rawValue = rawValue }

    /// One of the ``refusals`` is its answer at all addresses that its predecessor admitted.
    public static let lostVisitors = TaskFindings(rawValue: 1)
    /// Its first answer was one of ``FirstAnswer/refusingStatuses``.
    public static let refusedHost = TaskFindings(rawValue: 2)
    /// Its first answer was a redirect to the same address, without a cookie.
    public static let redirectLoop = TaskFindings(rawValue: 4)
    public static let memoryKill = TaskFindings(rawValue: 8)
    public static let refusedFork = TaskFindings(rawValue: 16)
    /// The port of a route without TLS has answered a TLS handshake. The route may have been corrected since.
    public static let speaksTLS = TaskFindings(rawValue: 32)
    /// It has failed more health checks at its start than they allow, and was spared because it may prepare its data.
    public static let lateStart = TaskFindings(rawValue: 64)
    /// It has writable data, and was killed in its service's first start, before it had listened.
    public static let killedSetUp = TaskFindings(rawValue: 128)

    public static let refusals: TaskFindings = [.refusedHost, .redirectLoop, .speaksTLS]
    public static let limits: TaskFindings = [.memoryKill, .refusedFork]

    /// The faults, with their names in the API.
    private static let faults: [(finding: TaskFindings, name: String)] = [
        (.refusedHost, "refused-host"), (.redirectLoop, "redirect-loop"), (.memoryKill, "memory-kill"),
        (.refusedFork, "refused-fork"), (.lostVisitors, "lost-visitors"), (.speaksTLS, "speaks-tls"),
        (.lateStart, "late-start"), (.killedSetUp, "killed-set-up"),
    ]

    public init(names: [String]) { self.init(Self.faults.filter { names.contains($0.name) }.map { $0.finding }) }

    public var names: [String] { Self.faults.filter { contains($0.finding) }.map { $0.name } }

    /// A text for each fault, with its remedy. The arguments are the task's limits, or 0 without one.
    ///
    /// - Parameter startTime: from the task's creation until it ran; nil if it does not run.
    public func texts(memoryBytes: Int64 = 0, pids: Int64 = 0, startTime: Duration? = nil) -> [String] {
        var texts: [String] = []
        if contains(.lateStart) {
            let seconds = startTime.map { max(1, $0.components.seconds) }
            let value = seconds.map { ": \($0 / 30 + 1)m" } ?? ""
            texts.append(
                "its start \(seconds.map { "took \($0) s," } ?? "takes") longer than its health check allows. It has up to "
                    + "ten minutes to set up or convert its data. If it always starts slowly, set `start_period\(value)` in its healthcheck"
            )
        }
        if contains(.killedSetUp) {
            texts.append(
                "it was killed in its first start, before it listened, so its data may be incomplete. If that data is "
                    + "new, remove the service and its volumes, and deploy again")
        }
        if contains(.refusedHost) {
            let whom = contains(.lostVisitors) ? "a host name that the previous version served" : "clients"
            texts.append("it answers \(whom) with 400 or 421. \(FirstAnswer.hostRemedy)")
        }
        if contains(.redirectLoop) {
            texts.append(
                "it redirects clients to the address that they asked for. Let the application trust the header "
                    + "X-Forwarded-Proto, as with Django's SECURE_PROXY_SSL_HEADER")
        }
        if contains(.speaksTLS) {
            texts.append(
                "it speaks HTTPS at the port to which its route sends plain HTTP. Set `protocol: https` in x-http")
        }
        if contains(.memoryKill) {
            let remedy: String =
                memoryBytes > 0
                ? "Its limit is \(memoryBytes >> 20) MiB: raise deploy.resources.limits.memory or mem_limit"
                : "Its node has run out: set deploy.resources.reservations.memory to what it needs"
            texts.append("processes of it were killed for lack of memory. \(remedy), or run fewer workers")
        }
        if contains(.refusedFork) {
            let remedy: String =
                pids > 0
                ? "Its limit is \(pids): raise deploy.resources.limits.pids or pids_limit"
                : "Raise pids.max of the cgroup above its own"
            texts.append("the limit on processes has refused it a process or thread. \(remedy), or run fewer workers")
        }
        return texts
    }

    /// The error of a task whose refusal fails its update.
    public func error(losing address: String) -> String {
        "the previous version served \(address), but now \(texts().joined()). If that answer is intended, set x-readiness"
    }
}

extension TaskStatus {
    public var findings: TaskFindings { container?.findings ?? [] }
}

extension [HTTPRoute] {
    /// Whether ``TaskFindings/speaksTLS`` still applies. Correcting a route replaces no task, so the finding stays.
    public var lacksTLS: Bool { !isEmpty && !contains(where: \.usesTLS) }
}
