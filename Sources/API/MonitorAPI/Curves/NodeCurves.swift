import Access
import DockerSchema
import EngineCore
import EnginePorts
import HummingbirdCore
import Primitives

extension MonitorAPI {
    /// `GET /nodes/{id}/curves`.
    func nodeCurves(_ exchange: Exchange) async throws -> Response {
        let query = exchange.query
        let name = query["span"] ?? Docker.Curves.Span.hour.rawValue
        guard let span = Docker.Curves.Span(rawValue: name) else {
            throw Failure(.invalidArgument, "invalid span '\(name)': hour or day")
        }
        let subject = try CurveHistory.Subject(query)
        let history = await curves.history
        return try Reply.json(history.curves(of: subject, over: span, now: cluster.now(), for: caller.rights))
    }
}

extension CurveHistory.Subject {
    fileprivate init(_ query: Query) throws(Failure) {
        let (services, stacks, tasks) = (query.all("service"), query.all("stack"), query.all("task"))
        guard !(services + stacks + tasks).contains("") else {
            throw Failure(.invalidArgument, "service, stack or task is empty: name one, or omit it for the whole node")
        }
        switch (services.count, stacks.count, tasks.count) {
        case (0, 0, 0): self = .node
        case (0, 0, 1): self = .task(tasks[0])
        case (_, 0...1, 0): self = .services(Set(services), stack: stacks.first)
        default: throw Failure(.invalidArgument, "curves are of one task, or of services and at most one stack")
        }
    }
}
