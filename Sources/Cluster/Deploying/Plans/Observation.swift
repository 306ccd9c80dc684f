public import ClusterModel
public import Primitives

/// What a shell of the ``DeploymentMachine`` knows of the cluster.
public struct Observation {
    /// How a service relates to its part of the plan.
    public enum Standing: Hashable, Sendable {
        /// The planned action applies.
        case due(isAsleep: Bool)
        /// Another command, or a gift of ports, has already made it as planned.
        case asPlanned
        /// A newer deployment has made it differ from the plan.
        case overtaken
        /// It is to be updated, and no longer exists.
        case removed
    }

    /// The time since the deployment was created.
    public var now: Duration
    /// The wall clock's time.
    public var date = Timestamp.zero
    /// Timeouts count from this time at the earliest: after an outage, tasks need their time again.
    public var steadySince = Duration.zero
    /// Whether the stack is stopped, so that no dependency is awaited, and no hook can run.
    public var isStopped = false
    /// The second argument says whether the service goes without its static addresses.
    public var standing: (PlannedService, _ isPlain: Bool) -> Standing
    /// Looks a service up by its name. Nil until the machine has asked for ``DeploymentMachine/Directive/observeTasks``.
    public var facts: ((String) -> ServiceFacts?)?
    /// The present image of the service with this name; nil if there is none.
    public var image: (String) -> String? = { _ in nil }
    /// The names of the services that the deployment wrote, and that another command has changed since.
    public var replaced: () -> [String] = { [] }
    /// The problems that the reader has seen, which the text of a timeout omits.
    public var shownProblems: Set<TaskProblem.Origin> = []
    /// Nil until the machine has asked for ``DeploymentMachine/Directive/observeWriters``.
    public var formerWriter: (() -> OutgoingWriter?)?

    public init(now: Duration, standing: @escaping (PlannedService, Bool) -> Standing) {
        (self.now, self.standing) = (now, standing)
    }

    /// A start in the future is from a leader whose clock was ahead.
    func time(since start: Duration) -> Duration { now - (start > now ? steadySince : max(start, steadySince)) }
}

/// A task of a removed or left-over service that still writes to a volume which gets a new writer.
public struct OutgoingWriter: Hashable, Sendable {
    private let subject: String
    /// A node that is down does not report the end of its tasks. Shells name such a task only if there is no other.
    public let isNodeDown: Bool

    public init(task: String, volumes: [String], isNodeDown: Bool) {
        subject = "task \(task), which writes to volume \(volumes.sorted().joined(separator: ", ")),"
        self.isNodeDown = isNodeDown
    }

    public var progress: String { "Waiting for \(subject) to stop" }
    public var warning: String { "\(subject) may still run: its node is down" }

    public func failure(after limit: Duration) -> String {
        "\(subject) has not stopped after \(limit.inSeconds), so the volume's new writer was not started: repeat the "
            + "command, with a longer --timeout if needed"
    }
}

/// The texts for a deployment that waits for another one's hook.
public enum ConcurrentHook {
    public static func progress(of service: String) -> String {
        "Waiting for x-pre-deploy of service \(service), which another deployment began (service "
            + "\(ServiceSpec.nameOfHook(for: service)))"
    }

    public static func failure(of service: String, inStack stack: String, after limit: Duration) -> String {
        let name = ServiceSpec.nameOfHook(for: service)
        return
            "x-pre-deploy of service \(service), which another deployment of stack \(stack) began, is not done after "
            + "\(limit.inSeconds): deploy again once it is. \(Remedy.showLog(name)) says what it does; "
            + "\(Remedy.removeService(name)) stops it if it is no longer needed"
    }
}
