public import Primitives

/// The TCP ports at which all serving tasks of one version of a service listened, at an address that clients reach.
public struct VersionPorts: Hashable, Sendable {
    /// Limits of ``admittedAddresses``.
    public static let addressCount = 4
    public static let addressBytes = 512

    /// See ``Service/taskVersion``.
    public var taskVersion: UInt64
    /// Sorted.
    public var ports: [UInt16]
    /// Whether that version routed or published one of them.
    public var hasEntryPort: Bool
    /// The other ports that it routed or published, sorted.
    public var unusedEntryPorts: [UInt16]
    /// The ``ContainerStatus/admittedAddresses`` of that version.
    public var admittedAddresses: [String] = []
    /// Whether the task that has these ports for its predecessor's belongs to a rollback, and so may refuse these addresses.
    public var isRolledBack = false

    public init(taskVersion: UInt64, ports: [UInt16], hasEntryPort: Bool, unusedEntryPorts: [UInt16] = []) {
        self.taskVersion = taskVersion
        self.ports = ports
        self.hasEntryPort = hasEntryPort
        self.unusedEntryPorts = unusedEntryPorts
    }
}

extension VersionPorts: StructMessage {
    public static let blank = VersionPorts(taskVersion: 0, ports: [], hasEntryPort: false)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "task_version", &taskVersion)
        try coder.list(2, "ports", &ports)
        try coder.field(3, "has_entry_port", &hasEntryPort)
        try coder.list(4, "unused_entry_ports", &unusedEntryPorts)
        try coder.list(5, "admitted_addresses", &admittedAddresses)
        try coder.field(6, "is_rolled_back", &isRolledBack)
    }
}

extension ClusterTask {
    /// The container's TCP ports to which routes or ports published by ingress lead.
    public func entryPorts(in container: ContainerStatus?) -> Set<UInt16> {
        let published = ports.filter { $0.mode == .ingress && $0.protocol == .tcp }.map(\.targetPort)
        return Set(httpPorts(in: container).values).union(published)
    }
}

extension TaskStatus {
    /// Whether the task has yet to open a port without which its version fails.
    public var lacksPort: Bool { statedCause?.name == TaskCause.portClosed.rawValue }

    /// Whether the task runs without listening anywhere, and its update has accepted that.
    public var isInMaintenance: Bool {
        state == .running && statedCause == Cause(TaskCause.awaitingListener, subject: TaskCause.nowhere)
    }

    /// Whether the task serves, and not merely because clients have no better one.
    public var isFullyServing: Bool { isServing && !lacksPort }
}
