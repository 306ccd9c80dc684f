import ClusterModel

/// An entry of `depends_on`: another service of the stack to wait for.
public struct ServiceDependency: Hashable, Sendable {
    /// The state that the other service must reach.
    public enum Condition: Hashable, Sendable {
        /// `service_started`: its tasks run.
        case started
        /// `service_healthy`: its tasks run, and their health checks pass.
        case healthy
        /// `service_completed_successfully`: its tasks have exited with 0.
        case completed
    }

    /// The key with the long form of `depends_on` in files for `docker stack deploy`, which takes only a list there.
    static let detailsKey = "x-swarm-depends-on"

    /// The other service's key in the files, without the stack's name.
    public var service: String
    public var condition: Condition
    /// Whether this service is restarted after the other one was updated.
    public var restarts: Bool
    /// Whether an unmet condition prevents this service's deployment. Otherwise it is only a warning.
    public var isRequired: Bool
    public var place: Place

    public init(
        service: String, condition: Condition = .started, restarts: Bool = false, isRequired: Bool = true, place: Place
    ) {
        self.service = service
        self.condition = condition
        self.restarts = restarts
        self.isRequired = isRequired
        self.place = place
    }

    /// Ignores ``place``.
    public static func == (first: Self, second: Self) -> Bool {
        first.service == second.service && first.condition == second.condition && first.restarts == second.restarts
            && first.isRequired == second.isRequired
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(service)
        hasher.combine(condition)
        hasher.combine(restarts)
        hasher.combine(isRequired)
    }
}

extension ServiceReader {
    /// `[db, cache]` or `{db: {condition: service_healthy}}`, ordered by name.
    mutating func readDependencies(_ field: Field) throws(ComposeError) -> [ServiceDependency] {
        var found: [ServiceDependency] = []
        if case .map = field.element.content {
            for member in try field.members() { found.append(try dependency(member)) }
        } else {
            for item in try field.items() {
                found.append(ServiceDependency(service: try item.nonEmptyText(), place: item.place))
            }
        }
        var seen: Set<String> = []
        return found.filter { seen.insert($0.service).inserted }.sorted { $0.service < $1.service }
    }

    /// Completes the entries of `depends_on` that ask for no more than its list form does.
    mutating func readDependencyDetails() throws(ComposeError) {
        for member in try service.written(ServiceDependency.detailsKey)?.members() ?? [] {
            let detailed = try dependency(member)
            if let index = dependencies.firstIndex(of: ServiceDependency(service: member.key, place: member.keyPlace)) {
                dependencies[index] = detailed
            } else {
                stack.diagnostics.warn(
                    "\(member.path) is ignored: depends_on lacks \(member.key), or has its own settings for it",
                    at: member.keyPlace, cause: .hint)
            }
        }
    }

    private mutating func dependency(_ member: Field) throws(ComposeError) -> ServiceDependency {
        var dependency = ServiceDependency(service: member.key, place: member.keyPlace)
        for field in try member.members() where !field.element.isNull {
            switch field.key {
            case "condition":
                dependency.condition = try field.choice([
                    "service_started": ServiceDependency.Condition.started, "service_healthy": .healthy,
                    "service_completed_successfully": .completed,
                ])
            case "restart": dependency.restarts = try field.bool()
            case "required": dependency.isRequired = try field.bool()
            default: stack.diagnostics.unsupported(field)
            }
        }
        return dependency
    }
}

extension StackReader {
    /// Removes dependencies on missing services, and cycles. They are not errors, because Docker ignores `depends_on`
    /// and deploys such files.
    mutating func dropImpossibleDependencies(of services: inout [ServicePlan]) {
        let positions = Dictionary(uniqueKeysWithValues: services.enumerated().map { ($1.key, $0) })
        for index in services.indices {
            let key = services[index].key
            services[index].dependencies.removeAll { dependency in
                if positions[dependency.service] != nil { return false }
                if dependency.isRequired {
                    let why =
                        project.disabled.contains(dependency.service)
                        ? "its profile leaves out" : "is not a service in the files"
                    diagnostics.warn(
                        "services.\(key).depends_on names \(dependency.service), which \(why), and is ignored",
                        at: dependency.place)
                }
                return true
            }
        }
        dropCycles(in: &services, positions)
    }

    /// Names the services that run a release's code without waiting for its migration, if that is a service whose
    /// completion others await. Compose starts them at once too, and the migration may need them.
    mutating func hintAtEarlyWorkers(among services: [ServicePlan]) {
        let awaited = services.flatMap(\.dependencies).filter { $0.condition == .completed }
        let edges: [(from: String, to: String)] = services.flatMap { own in
            own.dependencies.map { (own.key, $0.service) }
        }
        let needs: [String: [String]] = Dictionary(grouping: edges) { $0.from }.mapValues { $0.map { $0.to } }
        let users: [String: [String]] = Dictionary(grouping: edges) { $0.to }.mapValues { $0.map { $0.from } }
        func reached(from key: String, along next: [String: [String]]) -> Set<String> {
            var (found, open) = (Set<String>(), [key])
            while let key = open.popLast() {
                if found.insert(key).inserted { open += next[key] ?? [] }
            }
            return found
        }
        let places: [String: Place] = Dictionary(awaited.map { ($0.service, $0.place) }) { first, _ in first }
        for migration in services {
            guard let place = places[migration.key] else { continue }
            let (later, earlier) = (
                reached(from: migration.key, along: users), reached(from: migration.key, along: needs)
            )
            let twins: [String] = services.filter { places[$0.key] == nil && $0.sharesImage(with: migration) }.map(
                \.key)
            let early = twins.filter { !later.contains($0) && !earlier.contains($0) }
            guard !early.isEmpty, twins.contains(where: later.contains) else { continue }
            diagnostics.warn(
                "the image of \(migration.key) reaches \(early.joined(separator: ", ")) before \(migration.key) has completed: "
                    + "if it is a migration, add depends_on: {\(migration.key): {condition: service_completed_successfully}} there",
                at: place, cause: .hint)
        }
    }

    /// Iterative depth-first search: a dependency on a service on the current path closes a cycle.
    private mutating func dropCycles(in services: inout [ServicePlan], _ positions: [String: Int]) {
        enum Mark { case new, open, done }
        var marks = Array(repeating: Mark.new, count: services.count)
        for start in services.indices where marks[start] == .new {
            marks[start] = .open
            var path = [(service: start, next: 0)]
            while let (service, next) = path.last {
                guard next < services[service].dependencies.count else {
                    marks[service] = .done
                    path.removeLast()
                    continue
                }
                let dependency = services[service].dependencies[next]
                guard let other = positions[dependency.service], marks[other] != .open else {
                    diagnostics.warn(
                        "services.\(services[service].key).depends_on \(dependency.service) is circular, and is ignored",
                        at: dependency.place)
                    services[service].dependencies.remove(at: next)
                    continue
                }
                path[path.count - 1].next += 1
                guard marks[other] == .new else { continue }
                marks[other] = .open
                path.append((other, 0))
            }
        }
    }
}

extension ServicePlan {
    fileprivate func sharesImage(with other: ServicePlan) -> Bool {
        guard let own = build, let theirs = other.build else {
            return spec.task.container.image == other.spec.task.container.image
        }
        return own.context == theirs.context && own.dockerfile == theirs.dockerfile && own.text == theirs.text
    }
}
