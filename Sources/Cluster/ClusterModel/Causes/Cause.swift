public import Primitives

/// The causes of one kind of status.
public protocol CauseKind: RawRepresentable<String>, Hashable, Sendable, CaseIterable {
    /// A cause that no program decides by, or that only a newer version knows.
    static var other: Self { get }
}

/// A cause as it is stored and sent.
public struct Cause: Hashable, Sendable {
    /// The raw value of a ``CauseKind``.
    public var name: String
    /// The task, node or name concerned; empty unless the cause's description names one.
    public var subject: String

    public init(name: String, subject: String = "") {
        self.name = name
        self.subject = subject
    }

    public init(_ kind: some CauseKind, subject: String = "") { self.init(name: kind.rawValue, subject: subject) }

    public func kind<Kind: CauseKind>(_: Kind.Type) -> Kind { Kind(rawValue: name) ?? .other }
}

extension Cause: StructMessage {
    public static let blank = Cause(name: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "name", &name)
        try coder.field(2, "subject", &subject)
    }
}

/// A status that has a cause beside its text.
public protocol CausedStatus {
    associatedtype Kind: CauseKind

    /// Nil if there is no cause, or if the status was written by or for a version before 0.5.0.
    var statedCause: Cause? { get set }
    var legacyText: LegacyText { get }
}

extension CausedStatus {
    /// The stated cause, or else the one that an older version's text tells.
    public var knownCause: Cause? { statedCause ?? legacyText.cause }

    public var cause: Kind? {
        get { knownCause?.kind(Kind.self) }
        set { statedCause = newValue.map { Cause($0) } }
    }

    public var causeSubject: String? { knownCause.flatMap { $0.subject.isEmpty ? nil : $0.subject } }
}

extension TaskStatus: CausedStatus {
    public typealias Kind = TaskCause
    public var legacyText: LegacyText { .task(message: message, error: error) }
}

extension UpdateStatus: CausedStatus {
    public typealias Kind = UpdateCause
    public var legacyText: LegacyText { .update(message) }
}

extension NodeStatus: CausedStatus {
    public typealias Kind = NodeCause
    public var legacyText: LegacyText { .node(message) }
}

extension HostCertificate: CausedStatus {
    public typealias Kind = CertificateCause
    public var legacyText: LegacyText { .certificate(fault) }
}

extension VolumeTransfer: CausedStatus {
    public typealias Kind = TransferCause
    public var legacyText: LegacyText { .transfer(fault) }
}

/// A warning in the daemon's answer to creating or updating a service.
public struct DaemonWarning: Hashable, Sendable {
    public var cause: WarningCause
    public var text: String

    public init(_ cause: WarningCause, _ text: String) {
        self.cause = cause
        self.text = text
    }
}
