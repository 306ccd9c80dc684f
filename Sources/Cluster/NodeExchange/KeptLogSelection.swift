public import ClusterModel
public import Primitives

/// Selects the logs that a node keeps of builds, and of tasks that the managers have forgotten.
public struct KeptLogSelection: Hashable, Sendable, StructMessage {
    /// The header by which the API confirms that it knows the parameter `kept`.
    public static let header = "X-Swarm-Kept-Logs"

    public var services: [ServiceID] = []
    /// Adds the stack's removed services, such as hooks, with their tasks since ``stackSince``.
    public var stack = ""
    public var stackSince = Timestamp.zero
    /// The services whose containers name the stack, although they belong to another.
    public var foreignServices: [ServiceID] = []
    /// Asks for the stack's builds in place of tasks.
    public var isOfBuilds = false
    /// Narrows the selection to one service.
    public var onlyService: ServiceID?

    public static let blank = KeptLogSelection()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "services", &services)
        try coder.field(2, "stack", &stack)
        try coder.field(3, "stack_since", &stackSince)
        try coder.list(4, "foreign_services", &foreignServices)
        try coder.field(5, "is_of_builds", &isOfBuilds)
        try coder.field(6, "only_service", &onlyService)
    }
}
