package import ClusterState
public import EngineCore

/// The part of the cluster's API for users: their rights, keys and logins, and the audit log.
public struct UserAPI: EnginePart {
    package var context: CallerContext
    /// The state that this manager has applied, without waiting.
    let appliedTables: @Sendable () -> ClusterTables?
    let userListeners: (any UserListening)?
    /// Closes the connections of users whose grants no longer hold.
    let revokeConnections: @Sendable () -> Void
    let passwords = PasswordChecks()
    let providerCalls: ProviderCalls

    package init(
        _ context: CallerContext, appliedTables: @escaping @Sendable () -> ClusterTables?,
        userListeners: (any UserListening)?, provider: (any ProviderPort)?,
        revokeConnections: @escaping @Sendable () -> Void
    ) {
        self.context = context
        self.appliedTables = appliedTables
        self.userListeners = userListeners
        providerCalls = ProviderCalls(provider)
        self.revokeConnections = revokeConnections
    }
}

/// The server's listeners for users.
package protocol UserListening: Sendable {
    /// Nil if TLS is turned off.
    var port: UInt16? { get }
    /// The address that invitations name.
    var advertisedHost: String? { get }
    /// Why a listener that users need is not open.
    var problem: String? { get async }

    /// Opens and closes the listeners as the stored users need them.
    func follow() async
}
