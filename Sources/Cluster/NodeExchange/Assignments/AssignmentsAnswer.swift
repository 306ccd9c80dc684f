public import ClusterModel
public import Primitives

/// Acknowledges assignments: the node's DNS names, virtual IPs and published ports reflect all messages up to `sequence`.
public struct AssignmentsAnswer: Hashable, Sendable {
    /// The most ``droppedTasks`` of an answer. Further tasks drain for the full time.
    public static let droppedTaskCount: Int = 64

    public var sequence: UInt64
    /// Stopping tasks to which no client of this node can open a new connection. Nodes before 0.10.0 list none.
    public var droppedTasks: [TaskID]

    public init(sequence: UInt64, droppedTasks: [TaskID] = []) {
        self.sequence = sequence
        self.droppedTasks = droppedTasks
    }

    /// The ``droppedTasks`` of a node with these endpoints, sorted.
    ///
    /// - Parameter lookedUp: the addresses that the node's clients have lately got from DNS, and may still use.
    public static func droppedTasks(among endpoints: [NetworkEndpoint], lookedUp: Set<IPv4Address>) -> [TaskID] {
        let stopping: [NetworkEndpoint] = endpoints.filter(\.isStopping)
        let known: [TaskID] = stopping.filter { lookedUp.contains($0.address) }.map(\.task)
        return Array(Set(stopping.map(\.task)).subtracting(known).sorted().prefix(droppedTaskCount))
    }
}

extension AssignmentsAnswer: StructMessage {
    public static let blank = AssignmentsAnswer(sequence: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "sequence", &sequence)
        try coder.ids(2, "dropped_tasks", &droppedTasks)
    }
}
