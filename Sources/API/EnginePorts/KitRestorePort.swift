public import DockerSchema

/// Begins a cluster on this node from a recovery kit.
public protocol KitRestorePort: Sendable {
    func restore(_ request: Docker.KitRestore, report: @escaping @Sendable (Docker.KitRestoreLine) -> Void) async throws
}

/// Thrown by ``KitRestorePort`` on a manager, whose cluster may come from an earlier run of the same request.
public struct AlreadyMember: Error {
    public init() {}
}
