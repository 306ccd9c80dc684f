// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel
public import Primitives

/// A step of a deployment. Kinds and states are text, so that a client can show those of a newer daemon.
public struct DeploymentStepView: Codable, Hashable, Sendable {
    public var Kind: String
    public var Subject: String
    public var State: String
    /// Milliseconds since the deployment's creation.
    public var Began: Int64?
    public var Ended: Int64?

    public init(_ step: StoredDeployment.Step) {
        (Kind, Subject, State) = ("\(step.kind)", step.subject, "\(step.state)")
        (Began, Ended) = (step.began?.wholeMilliseconds, step.ended?.wholeMilliseconds)
    }
}

/// The body of `POST /stacks/{name}/deployments`: all that a client knows of its deployment. The first report submits
/// the deployment, and each further one renews it.
public struct DeploymentReport: Codable, Hashable, Sendable {
    /// The header by which a request belongs to a deployment. Its value is the deployment's ID.
    public static let header = "X-Swarm-Deployment"

    /// Chosen by the client, so that it can repeat a report.
    public var ID: String
    /// Counts up from 1. A report that arrives after a later one is ignored.
    public var Number: UInt64
    public var Phase: String
    public var WantsTurn: Bool?
    /// The leader ends the deployment. It watches the services first, unless the report has the client's verdict: a
    /// cause, or a watch step that is done.
    public var Detaches: Bool?
    public var RollsBack: Bool?
    public var TimeoutMilliseconds: Int64?
    public var Commit: String?
    public var CommitAuthor: String?
    public var CommitSubject: String?
    public var Steps: [DeploymentStepView]?
    public var Warnings: [String]?
    public var Log: [String]?
    public var Cause: String?
    public var Message: String?
    public var RolledBack: Bool?
    /// How many of the leader's events the client has read. Until it has read the last one, the report only renews the
    /// deployment, unless it has a cause: that stops the plan.
    public var SeenEvents: Int?
    // For 0.9.0: its client writes a rollback itself, and says whether it waits for one that the leader takes over.
    public var FollowsRollback: Bool?
    /// The stack's revision before an interrupted attempt. All changes since then count as this deployment's.
    public var ContinuesFrom: UInt64?

    /// - Parameter deployment: any turn but `released` asks for the turn.
    public init(_ deployment: StoredDeployment) {
        (ID, Number, Phase) = (deployment.id.description, deployment.renewals, "\(deployment.phase)")
        (WantsTurn, Detaches) = (deployment.turn != .released, deployment.client == .detached)
        (RollsBack, TimeoutMilliseconds) = (deployment.rollsBack, deployment.timeout?.wholeMilliseconds)
        (Commit, CommitAuthor) = (deployment.author.commit, deployment.commitAuthor)
        (CommitSubject, Steps) = (deployment.commitSubject, deployment.steps.map(DeploymentStepView.init))
        (Warnings, Log) = (deployment.warnings, deployment.log)
        (Cause, Message, RolledBack) = (deployment.cause?.name, deployment.message, deployment.isRolledBack)
    }

    /// The deployment as the client sees it, cut to ``DeploymentLimits``.
    ///
    /// - Throws: ``Failure`` `invalidArgument`, naming the field.
    public func deployment(ofStack stack: String, by author: Author) throws(Failure) -> StoredDeployment {
        guard let id = DeploymentID(ID) else {
            throw Failure(.invalidArgument, "ID: not an ID of 25 digits and letters")
        }
        guard stack.utf8.count <= DeploymentLimits.nameBytes else {
            throw Failure(.invalidArgument, "the stack's name is longer than \(DeploymentLimits.nameBytes) bytes")
        }
        var result = StoredDeployment(id: id, stack: stack, author: author)
        // The branch may have moved between the poll, which the author names, and the client's fetch.
        if let commit = Commit, !commit.isEmpty { result.author.commit = commit }
        (result.commitAuthor, result.commitSubject) = (CommitAuthor ?? "", CommitSubject ?? "")
        (result.renewals, result.phase) = (Number, try .named(Phase, field: "Phase"))
        result.turn = WantsTurn == true ? .queued : .released
        result.client = Detaches == true ? .detached : .attached
        (result.rollsBack, result.timeout) = (
            RollsBack == true, TimeoutMilliseconds.map(Duration.init(reportedMilliseconds:))
        )
        for view in (Steps ?? []).prefix(DeploymentLimits.steps) {
            var step = StoredDeployment.Step(try .named(view.Kind, field: "Steps.Kind"), view.Subject)
            step.state = try .named(view.State, field: "Steps.State")
            (step.began, step.ended) = (
                view.Began.map(Duration.init(reportedMilliseconds:)),
                view.Ended.map(Duration.init(reportedMilliseconds:))
            )
            result.steps.append(step)
        }
        (result.warnings, result.log, result.message) = (Warnings ?? [], Log ?? [], Message ?? "")
        result.cause = Cause.map { ClusterModel.Cause(DeploymentCause(rawValue: $0) ?? .other) }
        result.isRolledBack = RolledBack == true
        result.clip()
        return result
    }
}

extension CaseIterable {
    /// - Throws: ``Failure`` `invalidArgument` unless a case has this name.
    public static func named(_ name: String, field: String) throws(Failure) -> Self {
        guard let value = allCases.first(where: { "\($0)" == name }) else {
            let names = allCases.map { "\($0)" }.joined(separator: ", ")
            throw Failure(.invalidArgument, "\(field): not one of \(names)")
        }
        return value
    }
}

extension Duration {
    /// Within what 64 bits of nanoseconds hold, also after sums.
    public init(reportedMilliseconds count: Int64) { self = .milliseconds(Swift.min(Swift.max(0, count), 1 << 40)) }
}

/// An event of the leader's execution of a plan; see ``DeploymentEvent``.
public struct DeploymentEventView: Codable, Hashable, Sendable {
    /// Counts up from 1.
    public var Number: Int
    public var Kind: String
    public var Subject: String
    /// Milliseconds since the deployment's creation.
    public var Time: Int64
    public var Detail: String
    public var Cause: String?
    public var Lines: [String]
    public var Warnings: [String]
    public var VirtualIPWarnings: [String]
    public var ServiceID: String?
    /// The service's version after the event. If it has changed again, the lowest that it may have had.
    public var Version: UInt64

    public init(_ event: DeploymentEvent, number: Int) {
        (Number, Kind, Subject, Time) = (number, "\(event.kind)", event.subject, event.time.wholeMilliseconds)
        (Detail, Cause, Lines, Warnings) = (event.detail, event.cause?.name, event.lines, event.warnings)
        (VirtualIPWarnings, ServiceID, Version) = (
            event.virtualIPWarnings, event.service?.description, event.earliestVersion
        )
    }

    /// An event that only a newer version knows has no meaning besides its texts.
    public var event: DeploymentEvent {
        let kind = try? DeploymentEvent.Kind.named(Kind, field: "Kind")
        var event = DeploymentEvent(
            kind ?? .remembered, kind == nil ? "" : Subject, at: Duration(reportedMilliseconds: Time))
        (event.detail, event.cause, event.lines) = (Detail, Cause.map { ClusterModel.Cause(name: $0) }, Lines)
        (event.warnings, event.virtualIPWarnings) = (Warnings, VirtualIPWarnings)
        (event.service, event.earliestVersion) = (ServiceID.flatMap { ClusterModel.ServiceID($0) }, Version)
        return event
    }
}

/// A deployment, as `GET /stacks/{name}/deployments` lists it.
public struct DeploymentView: Codable, Hashable, Sendable {
    /// The deployment for which a queued one waits.
    public struct Holder: Codable, Hashable, Sendable {
        public var ID: String
        public var Author: String
        /// Grows while its client lives.
        public var Renewals: UInt64
        /// The service whose hook runs.
        public var Hook: String?

        public init(_ deployment: StoredDeployment) {
            (ID, Author, Renewals) = (deployment.id.description, deployment.author.name, deployment.renewals)
            Hook = deployment.steps.first { $0.kind == .hook && $0.state == .running }?.subject
        }
    }

    public var ID: String
    public var Stack: String
    /// `preparing`, `applying`, `watching`, `rollingBack`, `succeeded` or `failed`.
    public var Phase: String
    /// `released`, `queued` or `held`.
    public var Turn: String
    /// `attached`, `silent` or `detached`.
    public var Client: String
    public var Ahead: Holder?
    public var Author: String
    public var Commit: String?
    public var CommitAuthor: String?
    public var CommitSubject: String?
    public var RollsBack: Bool
    public var CreatedAt: String
    public var EndedAt: String?
    /// A ``DeploymentCause``.
    public var Cause: String?
    public var RolledBack: Bool
    /// The stack's revision before its first change.
    public var ReturnTo: UInt64?
    /// The names of the services that it has changed, and of those that newer deployments have.
    public var Changed: [String]
    public var Overtaken: [String] = []
    /// Whether the leader has its plan, so that it ends without its client.
    public var HasPlan: Bool?
    public var CanRetry: Bool?
    /// The services whose former version is still starting after the rollback; nil if there are none.
    public var Restoring: [String]?
    /// What the rollback has undone, what it has left, and why; nil if it has left nothing.
    public var PartialRollback: String?
    /// The stack's services that a failed deployment has created, and that only wait for their removal; nil if none.
    public var Withdrawn: [String]?
    /// The ID of the failed deployment that this one retries.
    public var RetryOf: String?
    public var Steps: [DeploymentStepView]
    // Only for the stack's deployers.
    public var Message: String?
    public var Warnings: [String]?
    public var Log: [String]?
    /// Only in the answers to a client that follows the plan.
    public var Events: [DeploymentEventView]?

    public init(_ deployment: StoredDeployment, showsTexts: Bool) {
        (ID, Stack, Author) = (deployment.id.description, deployment.stack, deployment.author.name)
        (Phase, Turn, Client) = ("\(deployment.phase)", "\(deployment.turn)", "\(deployment.client)")
        (RollsBack, RolledBack, ReturnTo) = (deployment.rollsBack, deployment.isRolledBack, deployment.returnTo)
        (HasPlan, RetryOf) = (deployment.hasPlan, deployment.retries?.description)
        CreatedAt = deployment.meta.createdAt.rfc3339
        EndedAt = deployment.isFinished ? deployment.since.rfc3339 : nil
        (Cause, Changed) = (deployment.cause?.name, deployment.changes.map(\.name))
        // The name of a secret or config has a hash of its content.
        Steps = deployment.steps.filter { showsTexts || ![.secret, .config].contains($0.kind) }
            .map(DeploymentStepView.init)
        if deployment.isOfCommit {
            (Commit, CommitAuthor) = (deployment.author.commit, deployment.commitAuthor)
            CommitSubject = deployment.commitSubject
        }
        guard showsTexts else { return }
        (Warnings, Log) = (deployment.warnings, deployment.log)
        Message = deployment.message.isEmpty ? nil : deployment.message
    }

    /// The names of the services with data whose own rollback is in this state.
    public func rollbacks(_ state: StoredDeployment.Step.State) -> [String] {
        Steps.filter { $0.Kind == "\(StoredDeployment.Step.Kind.rollback)" && $0.State == "\(state)" }
            .map(\.Subject).filter { !$0.isEmpty }
    }

    public var isRollingBack: Bool { Phase == "\(StoredDeployment.Phase.rollingBack)" }
    /// Whether the leader has the verdict of a client, and has yet to prune or to write the rollback.
    public var isEnding: Bool {
        let watch: DeploymentStepView? = Steps.first { $0.Kind == "\(StoredDeployment.Step.Kind.watch)" }
        let hasVerdict: Bool = Cause != nil || watch?.State == "\(StoredDeployment.Step.State.done)"
        return hasVerdict && client == .detached && !isFinished && !RolledBack
    }
    public var isFinished: Bool { EndedAt != nil }
    public var hasTurn: Bool { Turn == "\(StoredDeployment.Turn.held)" }
    public var isQueued: Bool { Turn == "\(StoredDeployment.Turn.queued)" }
    public var client: StoredDeployment.Client? { StoredDeployment.Client.allCases.first { "\($0)" == Client } }
    public var cause: DeploymentCause? { Cause.map { DeploymentCause(rawValue: $0) ?? .other } }
}
