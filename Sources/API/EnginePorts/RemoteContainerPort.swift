public import ClusterModel
public import NIOCore
public import Primitives

/// Lets a manager reach task containers on other nodes.
public protocol RemoteContainerPort: Sendable {
    /// Locates a container by its task's name (`web.2`) or id prefix, or by the container's own id.
    ///
    /// - Returns: nil if the container is on this node or unknown.
    func place(of name: String) async -> ContainerPlace?

    /// Locates a node; nil for this node and for unknown nodes.
    func place(ofNode id: String) async -> ContainerPlace?

    /// Returns a channel that carries HTTP from its first byte on, with auto-read turned off.
    ///
    /// - Throws: ``Failure`` `unavailable` naming the node.
    func connect(to place: ContainerPlace, on loop: any EventLoop) async throws(Failure) -> any Channel
}

public struct ContainerPlace: Hashable, Sendable {
    /// nil if the request is for the node itself.
    public var containerID: String?
    /// `HOST:PORT` of the node's listener.
    public var address: String
    /// The node's id as text.
    public var node: String
    public var standing = ContainerStanding(nil)

    public init(containerID: String?, address: String, node: String) {
        self.containerID = containerID
        self.address = address
        self.node = node
    }
}

/// The facts about a task's container that rights depend on.
public struct ContainerStanding: Hashable, Sendable {
    package let task: ClusterTask?

    /// - Parameter task: nil for a plain container.
    public init(_ task: ClusterTask?) { self.task = task }

    /// Nil for a plain container, and for a task outside of stacks.
    package var stack: String? { task.flatMap { $0.stack.isEmpty ? nil : $0.stack } }
}
