/// The progress of a stack's services, at one moment.
public struct StackProgress: Sendable {
    public struct Member: Sendable {
        public let facts: ServiceFacts
        public internal(set) var progress: Convergence

        public var name: String { facts.name }
        public var isDone: Bool { progress.verdict == .converged }
    }

    /// Ordered by name.
    public internal(set) var services: [Member]

    public init(_ services: [ServiceFacts]) {
        self.services = services.sorted { $0.name < $1.name }.map {
            Member(facts: $0, progress: Convergence(inDeployment: $0))
        }
    }

    /// The services that have not converged.
    public var open: [Member] { services.filter { !$0.isDone } }
    public var isWorking: Bool { !working.isEmpty }
    public var complete: [String] { services.filter(\.isDone).map(\.name) }
    /// A summary of each service that has not converged: `app_web: 3 running, 1 of 3 updated`.
    public var incomplete: [String] { open.map { "\($0.name): \($0.progress.summary)" } }
    /// The problems of the services that have not failed. The verdict of a failed one states its cause.
    public var obstacles: [TaskProblem] { working.flatMap(\.progress.obstacles) }
    public var working: [Member] { services.filter { $0.progress.verdict == .working } }

    var failures: [String] {
        services.compactMap { service in
            if case .failed(let reason) = service.progress.verdict { "\(service.name): \(reason)" } else { nil }
        }
    }

    /// A line of progress: `2 of 5 services ready; app_web: 3 running, 1 of 3 updated`.
    ///
    /// - Parameters:
    ///   - details: the items being waited for.
    ///   - total: the number of services, with those that are not deployed yet.
    public func line(_ details: [String], of total: Int? = nil) -> String {
        let (text, total) = (details.joined(separator: ", "), total ?? services.count)
        return total > 1 ? "\(complete.count) of \(total) services ready; \(text)" : text
    }
}
