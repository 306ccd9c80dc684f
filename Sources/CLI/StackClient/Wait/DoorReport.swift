package import ClusterModel
package import DockerSchema
package import SwarmClient

/// Messages for users about the front door.
package struct DoorReport {
    package var status: Docker.HTTPStatus

    var ports: [UInt16] { status.Settings.Ports ?? FrontDoor.ports }
    private var portsText: String { "ports " + ports.map { String($0) }.joined(separator: " and ") }

    /// Keeps only the routes of these services.
    func only(_ services: Set<String>) -> DoorReport {
        var report = self
        report.status.Routes.removeAll { !services.contains($0.Service) }
        return report
    }

    /// Notices of what the first route, and the first order from the default authority, will cause.
    func notices(before claims: [HTTPClaim]) -> [String] {
        var notices: [String] = []
        if !claims.isEmpty, status.Routes.isEmpty {
            notices.append(
                "The reverse proxy takes \(portsText) of every node, as long as any service has a host name.")
        }
        if status.Settings.ACMEDirectory == ACMESettings.defaultDirectory,
            claims.contains(where: FrontDoor().ordersCertificate),
            !status.Routes.contains(where: { $0.Certificate.Kind == .acme })
        {
            notices.append(
                "Certificates are ordered from Let's Encrypt. This accepts its subscriber agreement: "
                    + "https://letsencrypt.org/repository/")
        }
        return notices
    }

    private var hasEntry: Bool { status.Nodes.contains { $0.Entry && $0.Serving } }

    /// Whether a node or a certificate is still on its way, without a fault so far.
    var isPending: Bool {
        if status.Routes.isEmpty { return false }
        if status.Nodes.contains(where: { !$0.Serving && $0.Fault == nil || $0.Outdated == true }) { return true }
        let awaited = status.Routes.map(\.Certificate).filter { $0.Kind == .acme || $0.SelfSigned == true }
        return hasEntry && awaited.contains { $0.NotAfter == nil && $0.Fault == nil }
    }

    /// A line for each host and path.
    var lines: [String] {
        status.Routes.map { route in
            let tasks = route.Asleep == true ? "asleep" : "\(route.Tasks) task\(route.Tasks == 1 ? "" : "s")"
            let target = route.RedirectsTo.map { "redirects to \($0)" } ?? tasks
            return "\(route.url): \(route.Certificate.words), \(target)"
                + (route.Maintenance == true ? ", in maintenance" : "")
        }
    }

    /// The faults of certificates and nodes; nodes with the same fault share a line.
    package var problems: [String] {
        if status.Routes.isEmpty { return [] }
        var seen: Set<String> = []
        var problems = status.Routes.compactMap { route -> String? in
            guard let fault = route.Certificate.Fault, seen.insert(route.Host).inserted else { return nil }
            let retry = route.Certificate.RetryAt.map { " (next attempt: \(LocalTime.text($0, now: LocalTime.now)))" }
            return "\(route.Host): \(fault)\(retry ?? "")"
        }
        let faulty = status.Nodes.filter { !$0.Serving || $0.Fault != nil }
        let groups = Dictionary(grouping: faulty) { $0.Fault ?? "\(portsText) are not served yet" }
        for (fault, nodes) in groups.sorted(by: { $0.key < $1.key }) {
            let names = nodes.prefix(CommandLimits.doorNodeNames).map(\.Hostname).joined(separator: ", ")
            let more = nodes.count - CommandLimits.doorNodeNames
            problems.append(
                "node\(nodes.count == 1 ? "" : "s") \(names)\(more > 0 ? " and \(more) more" : ""): \(fault)")
        }
        if !hasEntry {
            problems.append(
                status.Nodes.contains(where: \.Entry)
                    ? "no entry node serves, so no host can be reached: `swarmctl http ls` shows when that changes"
                    : "there is no entry node, so no host can be reached: give a node the label \(FrontDoor.entryLabel)=true"
            )
        }
        // Faults come from nodes and authorities, which must not control the terminal.
        return problems.map {
            String(
                String.UnicodeScalarView($0.unicodeScalars.map { $0.properties.generalCategory == .control ? " " : $0 })
            )
        }
    }
}

extension Docker.HTTPHost {
    package var url: String {
        let port: String = PublishedPort.map { ":\($0)" } ?? ""
        return (Certificate.isSecure ? "https://" : "http://") + Host + port + Path
    }
}

extension Docker.HTTPCertificate {
    package var words: String {
        if SelfSigned == true { return "self-signed certificate" }
        if let end = NotAfter { return "certificate until \(end.prefix(10))" }
        return switch Kind {
        case .acme: "waiting for its certificate"
        case .secret, .off: "no certificate"
        case .privateName: "no certificate for a private name"
        }
    }
}

extension EngineClient {
    package static let doorPath = ["swarm", "http"]

    package func doorReport() async throws -> DoorReport {
        DoorReport(status: try await get(EngineClient.doorPath, as: Docker.HTTPStatus.self))
    }

    /// The URLs at which the front door serves these services.
    package func addresses(ofServices names: Set<String>) async throws -> [String] {
        let status = try await get(EngineClient.doorPath, as: Docker.HTTPStatus.self)
        return DoorReport(status: status).only(names).status.Routes.filter { $0.RedirectsTo == nil }.map(\.url)
    }

    /// Says what the routes will cause, before they are created. Fails if the daemon would ignore them.
    package func announceRoutes(of specs: [ServiceSpec]) async throws {
        let claims = specs.flatMap(\.httpClaims)
        if claims.isEmpty { return }
        for notice in try await doorReport().notices(before: claims) { output.error(notice) }
    }

    /// Waits a short time for nodes and certificates, then prints the services' hosts and what keeps them from working.
    /// It cannot fail: the services have been deployed.
    package func reportRoutes(of specs: [ServiceSpec], isQuiet: Bool) async {
        let names = Set(specs.filter { !$0.httpRoutes.isEmpty }.map(\.name))
        if names.isEmpty { return }
        let deadline = ContinuousClock.now + .seconds(CommandLimits.doorWaitSeconds)
        do {
            let notice =
                isQuiet
                ? nil : "Waiting up to \(CommandLimits.doorWaitSeconds) s for the reverse proxy and its certificates"
            let report = try await withNotice(notice, after: CommandLimits.doorSilenceSeconds, to: output) {
                while true {
                    let report = try await doorReport().only(names)
                    guard report.isPending, ContinuousClock.now < deadline else { return report }
                    try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
                }
            }
            if !isQuiet { report.lines.forEach(output.line) }
            for problem in report.problems { output.warning("\(problem)") }
            for node in report.status.Nodes where node.Outdated == true {
                output.warning("node \(node.ID) may still use the earlier routes and passwords: see its swarmd's log")
            }
        } catch {
            output.warning("cannot tell whether the hosts are served: \(error)")
        }
    }
}
