/// Why a replica does not run: `web.3: no suitable node`.
public struct TaskProblem: Hashable, Sendable, CustomStringConvertible {
    /// What a reader needs only once: it is the same for all replicas and attempts that fail alike.
    public struct Origin: Hashable, Sendable {
        let service, error: String
    }

    public let place, error: String
    public internal(set) var origin: Origin

    public init(_ place: String, _ error: String, of service: String = "") {
        (self.place, self.error, origin) = (place, error, Origin(service: service, error: error))
    }

    public var description: String { "\(place): \(error)" }
}

extension [TaskProblem] {
    /// One text for each error: `web.1, web.2, web.3 and 7 more: no such image`.
    public var grouped: [String] {
        let places = Dictionary(grouping: self, by: \.origin.error).mapValues { $0.map(\.place) }
        var errors: Set<String> = []
        return filter { errors.insert($0.origin.error).inserted }.map { first in
            let all = places[first.origin.error] ?? []
            let more = all.count - WaitLimits.namedTasks
            let named = all.prefix(WaitLimits.namedTasks).joined(separator: ", ")
            return named + (more > 0 ? " and \(more) more" : "") + ": " + first.error
        }
    }
}
