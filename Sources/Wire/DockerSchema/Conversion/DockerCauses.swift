// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel

extension Docker {
    /// Not in Docker's API: the reason for a status, for programs. See `ClusterModel.Cause`.
    public struct StatusCause: Codable, Hashable, Sendable {
        public var Name: String
        public var Subject: String?

        public init?(_ cause: ClusterModel.Cause?) {
            guard let cause else { return nil }
            Name = cause.name
            Subject = cause.subject.nonEmpty
        }

        public var model: ClusterModel.Cause { .init(name: Name, subject: Subject ?? "") }
    }
}

extension Docker.TaskStatus: CausedStatus {
    public typealias Kind = TaskCause
    public var legacyText: LegacyText { .task(message: Message ?? "", error: Err ?? "") }
    public var statedCause: ClusterModel.Cause? {
        get { self.Cause?.model }
        set { self.Cause = Docker.StatusCause(newValue) }
    }
}

extension Docker.UpdateStatus: CausedStatus {
    public typealias Kind = UpdateCause
    public var legacyText: LegacyText { .update(Message ?? "") }
    public var statedCause: ClusterModel.Cause? {
        get { self.Cause?.model }
        set { self.Cause = Docker.StatusCause(newValue) }
    }
}

extension Docker.NodeStatus: CausedStatus {
    public typealias Kind = NodeCause
    public var legacyText: LegacyText { .node(Message ?? "") }
    public var statedCause: ClusterModel.Cause? {
        get { self.Cause?.model }
        set { self.Cause = Docker.StatusCause(newValue) }
    }
}

/// A response whose warnings have causes.
public protocol WarningResponse {
    var Warnings: [String]? { get set }
    /// Not in Docker's API: a `WarningCause` for each of the warnings, in their order.
    var WarningCauses: [String]? { get set }
}

extension WarningResponse {
    public var warnings: [DaemonWarning] {
        (Warnings ?? []).enumerated().map { index, text in
            let stated = WarningCauses?.dropFirst(index).first.map { Cause(name: $0) }
            return DaemonWarning(stated?.kind(WarningCause.self) ?? .other, text)
        }
    }

    /// The response with these warnings after its own, whose cause is `other` unless it is stated.
    public func adding(_ more: [DaemonWarning]) -> Self {
        let own = WarningCauses == nil ? (Warnings ?? []).map { DaemonWarning(.other, $0) } : warnings
        var response = self
        response.Warnings = (own + more).map(\.text).nonEmpty
        response.WarningCauses = (own + more).map(\.cause.rawValue).nonEmpty
        return response
    }
}

extension Docker.Created: WarningResponse {}
extension Docker.Updated: WarningResponse {}
