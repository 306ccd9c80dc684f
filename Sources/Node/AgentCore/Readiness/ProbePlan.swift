public import ClusterModel
import NodeExchange
public import Primitives

/// How the shell sends a task's HTTP probe.
public enum ProbePlan: Sendable {
    /// Try these hosts until one is not refused. Nil sends the probe as it is.
    case readiness(hosts: [String?])
    /// Ask as a visitor. After a refusal or a server error, ask the former version's task on this node too.
    case firstAnswer(predecessor: (task: TaskID, port: UInt16)?)
}

/// The result of a readiness probe, or of the request for a first answer.
public struct ProbeAnswer: Sendable {
    /// Nil if the probe has passed.
    public var fault: String?
    public var httpStatus: UInt16?
    /// The entry of the plan's hosts that got this answer.
    public var host: String?
    /// One of ``TaskFindings/refusals``.
    public var refusal: TaskFindings?
    /// Nil unless the plan's predecessor has answered with a status below 500.
    public var predecessorAdmits: Bool?
    /// Whether the port has answered a ``TLSProbe``.
    public private(set) var speaksTLS = false

    public init(fault: String?, httpStatus: UInt16? = nil) { (self.fault, self.httpStatus) = (fault, httpStatus) }

    /// Whether another host name may pass. Rails refuses one with 403, and nginx with 404 or by closing the connection.
    public var mayDependOnHost: Bool { fault != nil && (httpStatus ?? 0) < 500 }

    /// Whether a server that expects TLS may have given this answer to plain HTTP: 400, an alert, or none.
    public var mayComeFromTLS: Bool { httpStatus ?? 400 == 400 }

    /// Replaces the reason of a fault or a refusal with the measured one.
    public mutating func blameTLS() {
        speaksTLS = true
        if fault != nil { fault = TaskFindings.speaksTLS.texts().joined() }
        if refusal != nil { refusal = .speaksTLS }
    }
}

extension Agent {
    /// The plan for a ``Directive/ask(_:_:)``.
    public func probePlan(of id: TaskID) -> ProbePlan {
        guard let record = records[id] else { return .readiness(hosts: [nil]) }
        if ports[id]?.visitors != nil { return .firstAnswer(predecessor: nil) }
        if let request = record.task.spec.container.firstAnswer {
            let isCompared = ports[id]?.firstAnswer?.predecessorAdmits != nil
            return .firstAnswer(predecessor: isCompared ? nil : predecessor(of: record.task, for: request))
        }
        // The host that has passed comes first, because applications log or mail each refusal.
        var hosts: [String?] = [record.probeHost]
        for host in [nil, routeHost(of: record.task)] where !hosts.contains(host) { hosts.append(host) }
        return .readiness(hosts: hosts)
    }

    /// Whether every service that the task depends on, also indirectly, is known to listen or to be complete. A request
    /// does harm before that: nginx shuns a server for ten seconds once it has refused a connection.
    func dependenciesListen(_ task: ClusterTask) -> Bool {
        var (pending, seen) = ([traits(of: task)], Set([task.serviceName]))
        while let names = pending.popLast()?.dependencies {
            // The list has each name with and without the stack's prefix.
            for name in names where !names.contains("\(task.spec.stack)_\(name)") && seen.insert(name).inserted {
                guard let traits = services.values.first(where: { $0.name == name && $0.traits != nil })?.traits else {
                    return false
                }
                let own = endpoints.values.filter { $0.value.serviceName == name }.map(\.value)
                let listens = own.contains(where: \.isServing) && own.allSatisfy { !$0.isServing || $0.isListening }
                guard listens || own.isEmpty && traits.mayComplete else { return false }
                pending.append(traits)
            }
        }
        return true
    }

    private func routeHost(of task: ClusterTask) -> String? {
        guard !task.spec.httpPorts.isEmpty, case .http(let http)? = task.spec.container.readiness?.probe,
            !http.headers.keys.contains(where: { $0.lowercased() == "host" })
        else { return nil }
        for attachment in task.networks {
            if let host = services[.service(attachment.network, task.serviceID)]?.traits?.probeHost { return host }
        }
        return http.host(among: siteRoutes(of: task))
    }

    func traits(of task: ClusterTask) -> ServiceTraits {
        for attachment in task.networks {
            if let traits = services[.service(attachment.network, task.serviceID)]?.traits { return traits }
        }
        var traits = ServiceTraits()
        if !task.spec.httpPorts.isEmpty { traits.noteRequest(among: siteRoutes(of: task)) }
        return traits
    }

    /// A service without a network of its own has no traits, but entry nodes have its routes.
    private func siteRoutes(of task: ClusterTask) -> [HTTPRoute] {
        let key = HTTPOrder.site(SiteOrder(name: task.serviceName, labels: [:])).key
        guard case .site(let site)? = httpOrders?[key] else { return [] }
        return (try? HTTPRoute.all(in: site.labels)) ?? []
    }

    private func predecessor(of task: ClusterTask, for request: FirstAnswer) -> (task: TaskID, port: UInt16)? {
        guard let version = task.comparedVersion?.taskVersion else { return nil }
        for other in tasks where other.task.serviceID == task.serviceID && other.task.serviceVersion <= version {
            guard other.phase == .running, other.status.isFullyServing,
                let port = other.task.httpPorts(in: other.status.container)[request.port]
            else { continue }
            return (other.task.id, port)
        }
        return nil
    }

    /// Adds to a task's findings. They change neither its state nor its clients.
    public mutating func onFindings(_ id: TaskID, _ findings: TaskFindings) -> [Directive] {
        guard var record = records[id], record.isRunning, !findings.isSubset(of: record.status.findings) else {
            return []
        }
        record.status.container?.findings.formUnion(findings)
        records[id] = record
        return [.save(record), .report(id, record.status)]
    }
}

extension ClusterTask {
    /// The version whose visitors this task has to admit; nil unless it is part of an update.
    var comparedVersion: VersionPorts? {
        predecessorPorts.flatMap { $0.taskVersion < serviceVersion && !$0.isRolledBack ? $0 : nil }
    }
}
