import DockerSchema
import Primitives

/// The progress of a stack's services, computed from one poll. Pure.
struct StackProgress {
    /// A service that has been deployed.
    struct Service {
        var id: String
        var name: String
        var progress: ServiceProgress

        var isDone: Bool { progress.verdict == .converged }
    }

    /// Ordered by name.
    private(set) var services: [Service]
    /// The total number of services, including those not deployed yet.
    let count: Int

    /// - Parameters:
    ///   - requested: specs by service ID; other services are ignored.
    ///   - count: the total number of services to deploy; nil if all are deployed.
    init(_ look: StackSnapshot, _ requested: [String: RequestedSpec], of count: Int? = nil) {
        services = look.services.filter { requested[$0.ID] != nil }
            .map { service in
                let (own, current) = look.tasks(of: service)
                let progress = ServiceProgress(
                    service, tasks: own, current: current,
                    isAsRequested: requested[service.ID]?.standing(of: service) == .requested)
                return Service(id: service.ID, name: service.Spec.Name ?? service.ID, progress: progress)
            }
            .sorted { $0.name < $1.name }
        self.count = count ?? services.count
    }

    /// Lets the watches judge their services, except for those whose update the managers watch.
    mutating func apply(
        _ watches: inout [String: FirstStartWatch], to look: StackSnapshot, at now: ContinuousClock.Instant,
        date: Timestamp
    ) {
        for service in look.services where service.UpdateStatus == nil && watches[service.ID] != nil {
            guard let index = services.firstIndex(where: { $0.id == service.ID }) else { continue }
            let (all, current) = look.tasks(of: service)
            let tasks = all.filter { current.contains($0.ID) }
            watches[service.ID]?.judge(&services[index].progress, tasks: tasks, at: now, date: date)
        }
    }

    /// Keeps waiting for these services while a task listens nowhere, and fails them at their timeout.
    mutating func requireListeners(within timeouts: [String: Duration], after time: Duration) {
        for index in services.indices where services[index].isDone {
            guard let timeout = timeouts[services[index].id], let problem = services[index].progress.maintenanceWarning
            else { continue }
            services[index].progress.verdict = time < timeout ? .working : .failed(problem)
            services[index].progress.problems.append(problem)
        }
    }

    /// - Parameter reasons: by service ID. A service that has failed already keeps its reason.
    mutating func fail(_ reasons: [String: String]) {
        for index in services.indices where services[index].progress.verdict == .working {
            if let reason = reasons[services[index].id] { services[index].progress.verdict = .failed(reason) }
        }
    }

    var failures: [String] {
        services.compactMap { service in
            if case .failed(let reason) = service.progress.verdict { return "\(service.name): \(reason)" }
            return nil
        }
    }
    var isWorking: Bool { services.contains { $0.progress.verdict == .working } }
    var isConverged: Bool { services.allSatisfy(\.isDone) }
    var complete: [String] { services.filter(\.isDone).map(\.name) }
    /// IDs of the services that have not converged.
    var open: [String] { services.filter { !$0.isDone }.map(\.id) }
    /// A summary of each service that has not converged: `app_web: 3 running, 1 of 3 updated`.
    var incomplete: [String] { services.filter { !$0.isDone }.map { "\($0.name): \($0.progress.summary)" } }
    var problems: [String] { services.filter { !$0.isDone }.flatMap(\.progress.problems) }
    var activity: TaskActivity? { services.lazy.compactMap(\.progress.activities.first).first }

    /// A line of progress: `2 of 5 services ready; app_web: 3 running, 1 of 3 updated`.
    ///
    /// - Parameter details: the items being waited for.
    func line(_ details: [String]) -> String {
        let text = details.joined(separator: ", ")
        return count > 1 ? "\(complete.count) of \(count) services ready; \(text)" : text
    }
}
