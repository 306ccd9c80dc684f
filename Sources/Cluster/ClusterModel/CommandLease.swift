public import Primitives

/// Marks the temporary job of `swarmctl service run SERVICE -- COMMAND`.
///
/// The job is a hook that belongs to a client instead of a deployment. It has its service's stack for rights, but is no
/// part of that stack. Its node starts the program when the client attaches.
public struct CommandLease: Hashable, Sendable {
    /// The label of the job and of its container. Its value is the service's name.
    public static let label = "com.docker.swarm.run"
    public static let renewalInterval = Duration.seconds(3)
    /// The leader removes a job whose client has been silent for this long.
    public static let timeout = Duration.seconds(20)

    /// The job ends with this service. For one that is only in a client's files, this is the job's own id.
    public var service: ServiceID
    public var renewals: UInt64

    public init(service: ServiceID, renewals: UInt64 = 0) { (self.service, self.renewals) = (service, renewals) }
}

extension CommandLease: StructMessage {
    public static let blank = CommandLease(service: ServiceID(value: 0))

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "service", &service)
        try coder.field(2, "renewals", &renewals)
    }
}

extension Service {
    /// Whether this is the job of a ``CommandLease``. No label decides that, so users cannot hide a service.
    public var isCommand: Bool { job?.lease != nil }
}

extension ClusterTask {
    /// Whether the task belongs to the job of a ``CommandLease``, for nodes, which know no services.
    public var isOfCommand: Bool { isOfJob && spec.container.labels[CommandLease.label] != nil }
}
