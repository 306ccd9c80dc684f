import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Tracks the services of a deployment that wait for others, and decides when to deploy each. Pure; the caller supplies
/// the time.
struct DependencyWait {
    enum Decision: Equatable {
        case deploy
        /// The text for the progress line.
        case wait(String)
        case fail(CommandFailure)
    }

    /// Identifies one dependency of one service.
    private struct Key: Hashable {
        var service: String
        var dependency: String
    }

    /// The timeout; nil for none.
    let limit: Duration?
    /// Dependencies that are no longer waited for.
    private var givenUp: Set<Key> = []
    private var since: [Key: ContinuousClock.Instant] = [:]
    private var canaryTimes: [Key: Duration] = [:]
    /// Pending warnings, which ``takeWarnings()`` returns once each.
    private(set) var warnings: [String] = []

    init(limit: Duration?) { self.limit = limit }

    mutating func takeWarnings() -> [String] {
        defer { warnings = [] }
        return warnings
    }

    /// - Parameter state: returns the state of a dependency, given its service's name in the cluster.
    mutating func decide(
        on service: ServicePlan, at now: ContinuousClock.Instant, stack: String,
        state: (ServiceDependency, String) -> DependencyState
    ) -> Decision {
        let name = service.spec.name
        var wait: String?
        for dependency in service.dependencies {
            let key = Key(service: name, dependency: dependency.service)
            let other = "\(stack)_\(dependency.service)"
            if givenUp.contains(key) { continue }
            let start = since[key] ?? now
            since[key] = start
            let reason: String
            var status = CommandFailure.Status.notReached
            let found = state(dependency, other)
            if case .testing(_, let time) = found { canaryTimes[key] = time }
            let limit = limit(of: dependency.condition).map { $0 + canaryTimes[key, default: .zero] }
            switch found {
            case .met: continue
            case .failed(let why): reason = why
            case .waiting(let progress), .testing(let progress, _):
                guard let limit, now - start >= limit else {
                    // Keep checking, because another dependency may have failed.
                    wait = wait ?? "\(name) waits for \(other) \(dependency.condition.infinitive): \(progress)"
                    continue
                }
                status = .timedOut
                reason = "after \(Humanize.seconds(limit)) \(progress)"
            }
            let text = "\(dependency.place.lineDescription): \(other) \(dependency.condition.denial): \(reason)"
            // An unmet `service_started` is only a warning: `docker stack deploy` never waits, so existing files
            // declare dependencies that need not start first.
            guard dependency.isRequired, dependency.condition != .started else {
                givenUp.insert(key)
                warnings.append("\(text); \(name) is deployed anyway")
                continue
            }
            return .fail(CommandFailure("\(text); \(name) is not deployed", status: status))
        }
        return wait.map { .wait($0) } ?? .deploy
    }

    private func limit(of condition: ServiceDependency.Condition) -> Duration? {
        guard condition == .started else { return limit }
        let short = Duration.seconds(CommandLimits.startWaitSeconds)
        return limit.map { min($0, short) } ?? short
    }
}

extension StackPlan {
    /// The label that lists a service's dependencies. The managers read it to roll back in dependency order.
    static let dependenciesLabel = StackLabels.dependencies

    mutating func labelDependencies() {
        for index in services.indices where !services[index].dependencies.isEmpty {
            services[index].spec.labels[StackPlan.dependenciesLabel] =
                services[index].dependencies.map(\.service).joined(separator: ",")
        }
    }

    /// Disables restarts for services that others wait for to complete, so that they run once as with Compose. They
    /// would otherwise restart forever.
    mutating func runAwaitedServicesOnce() {
        let awaited = Set(services.flatMap(\.dependencies).filter { $0.condition == .completed }.map(\.service))
        for index in services.indices
        where awaited.contains(services[index].key) && services[index].spec.task.restart.condition == .any {
            services[index].spec.task.restart.condition = .none
        }
    }
}
