import Access
import ClusterModel
import ClusterState
import DockerSchema
import LoopCore
import Orchestration
import Primitives

/// The problems that visitors of the front door notice.
extension ProblemSurvey {
    /// - Parameter known: the problems of the services' tasks.
    func ofRoutes(besides known: [Problem]) -> [Problem] {
        let lacks = known.filter { [.replicasMissing, .crashLoop].contains($0.id.kind) }
        let causes = Dictionary(lacks.map { ($0.id.subject, $0) }) { first, _ in first }
        let entries = tables.entryNodes.filter { $0.status.state != .down }
        return tables.routedServices.flatMap { service -> [Problem] in
            if service.spec.mode.isJob || service.spec.mode == .replicated(0) || tables.isStopped(service) { return [] }
            if let closed = closedDoor(to: service, entries) { return [closed] }
            let tasks = tables.tasks(of: service.id).filter { $0.desiredState <= .running }
            let isRepair = tasks.contains(where: \.status.isInMaintenance) && !tasks.contains(where: \.status.isServing)
            if service.isAsleep || isRepair || tables.maintenance(ofStack: service.spec.stack) != nil { return [] }
            let cause = causes[.service(service.id)]
            let failure = lackingTLS(service, tasks) ?? failing(service, entries)
            var found = [unserved(service, tasks, cause), failure].compactMap { $0 }
            for index in found.indices { found[index].cause = cause?.cause ?? cause?.id }
            return found
        }
    }

    private func closedDoor(to service: Service, _ entries: [Node]) -> Problem? {
        guard !entries.contains(where: \.servesHTTP), now - service.meta.createdAt > ProblemLimits.obstacleGrace,
            let fault = entries.compactMap({ $0.description?.frontDoor.fault }).first(where: { !$0.isEmpty })
        else { return nil }
        var problem = Problem(
            .hostUnserved, .failure, of: service, "No node takes requests for \(names(service.spec.httpRoutes))",
            since: nil)
        problem.details = [.init(text: fault, outline: fault.withoutVersions)]
        problem.remedies = [Self.routesRemedy]
        return problem
    }

    private func unserved(_ service: Service, _ tasks: [ClusterTask], _ cause: Problem?) -> Problem? {
        let routes = service.spec.httpRoutes
        let serving = tasks.filter { $0.status.isServing && downNode($0.nodeID) == nil }
        let bare = routes.filter { route in
            !serving.contains { route.port(among: $0.httpPorts(in: $0.status.container), besides: routes) != nil }
        }
        if bare.isEmpty { return nil }
        let since = cause?.since ?? tasks.map(\.status.timestamp).max() ?? service.meta.updatedAt
        var problem = Problem(
            .hostUnserved, .failure, of: service, "No task of \(service.spec.name) serves \(names(bare))", since: since)
        if cause != nil { return problem }
        // ``gap(in:of:)`` decides when a start has taken too long.
        let isStarting = tasks.contains { $0.status.state < .running || $0.status.isUnready }
        guard !isStarting, now - since > ProblemLimits.obstacleGrace else { return nil }
        if tasks.isEmpty {
            (problem.since, problem.details) = (nil, [.open("no active node fits it")])
            problem.remedies = [Docker.Remedy("See the nodes", .listNodes)]
        } else if serving.isEmpty {
            quote(tasks, in: &problem)
            problem.remedies = [problem.task == nil ? service.tasksRemedy : service.logRemedy]
        } else {
            problem.details = [.open("its tasks have no port for this route: name the port in the route")]
            problem.remedies = [Self.routesRemedy]
        }
        return problem
    }

    private func lackingTLS(_ service: Service, _ tasks: [ClusterTask]) -> Problem? {
        let secure = tasks.filter { $0.status.isServing && $0.status.findings.contains(.speaksTLS) }
        guard let task = secure.min(by: { $0.id < $1.id }), service.spec.httpRoutes.lacksTLS else { return nil }
        var problem = Problem(
            .routeFailing, .failure, of: service, "\(service.spec.name) cannot read the requests of its route",
            since: min(now, task.status.stateSince))
        (problem.details, problem.remedies) = (TaskFindings.speaksTLS.texts().map { .open($0) }, [Self.routesRemedy])
        return problem
    }

    private func failing(_ service: Service, _ entries: [Node]) -> Problem? {
        var reports = entries.flatMap { node in
            (node.description?.frontDoor.failingRoutes ?? []).filter { $0.service == service.spec.name }.map {
                (node: node.id, fault: $0)
            }
        }
        if reports.contains(where: { !$0.fault.isCut }) { reports.removeAll { $0.fault.isCut } }
        guard let first = reports.map(\.fault).min(by: { $0.since < $1.since }) else { return nil }
        let routes = service.spec.httpRoutes.filter { route in reports.contains { $0.fault.route == route.number } }
        if routes.isEmpty { return nil }
        let places = Set(reports.map { tables.shownName(of: $0.node) }).sorted().joined(separator: ", ")
        if first.isCut {
            var problem = Problem(
                .routeFailing, .failure, of: service,
                "HAProxy cuts pages of \(names(routes)) after early hints from \(service.spec.name)",
                since: min(now, first.since))
            problem.details = [
                .open("turn early hints off in the application, or install HAProxy 3.2.10 or newer on \(places)"),
                .open(
                    "a page is cut if it arrives together with a status 103 or 100; an hour without one ends this problem"
                ),
            ]
            problem.remedies = [Self.routesRemedy]
            return problem
        }
        let result = first.isSilent ? "time out or get no answer" : "get a status 5xx"
        var problem = Problem(
            .routeFailing, .failure, of: service,
            "Most requests for \(names(routes)) \(result) from \(service.spec.name)",
            since: min(now, first.since))
        problem.details = [
            .open("measured on \(places); \(RouteFault.recoveryAnswers) good answers in a row end this problem")
        ]
        // A failed handshake counts as a request without an answer.
        if first.isSilent, routes.contains(where: \.usesTLS) {
            let text =
                "the route has `protocol: https`: if its port speaks plain HTTP, remove that or name the TLS port"
            problem.details.insert(.open(text), at: 0)
        }
        problem.task = tables.tasks(of: service.id, desiring: .running).filter(\.status.isServing).map(\.id).min()
        problem.remedies = [service.logRemedy]
        if service.imageUpdatedAt.map({ $0 <= first.since }) == true { problem.nameImageUpdate(of: service) }
        return problem
    }

    private static var routesRemedy: Docker.Remedy { Docker.Remedy("See the routes", .listRoutes) }

    private func names(_ routes: [HTTPRoute]) -> String {
        routes.map { "\($0.hosts[0])\($0.path == "/" ? "" : $0.path)" }.joined(separator: ", ")
    }
}
