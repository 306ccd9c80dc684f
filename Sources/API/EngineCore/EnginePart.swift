package import Access
package import ClusterState
package import EnginePorts
import HTTPTypes
package import HummingbirdCore
import SourceSchema

/// A part of the API, such as the containers or the users: its ports, its bookkeeping, and the caller that it serves.
/// A copy for another caller shares the ports and the bookkeeping.
package protocol EnginePart: Sendable {
    var context: CallerContext { get set }
}

extension EnginePart {
    package var cluster: any ClusterPort { context.cluster }
    package var audit: AuditWriter { context.audit }
    package var caller: Caller { context.caller }
    package var grant: Grant? { context.grant }
    package var isForwarded: Bool { context.isForwarded }
    package var recordsCalls: Bool { context.recordsCalls }
    package var deploymentID: String? { context.deploymentID }

    /// The state that this node has applied, if it is a manager.
    package var localTables: ClusterTables? { context.localTables() }

    /// Logs the failure of a write that must not fail its request.
    package func warn(_ text: String) { context.warn(text) }

    /// A copy that serves the caller of another part.
    package func acting(in context: CallerContext) -> Self {
        var copy = self
        copy.context = context
        return copy
    }

    /// A copy for one caller's connections.
    package func acting(as caller: Caller) -> Self {
        var copy = self
        copy.context.caller = caller
        return copy
    }
}

extension EnginePart {
    /// A copy for a user's connections, which end with the grant.
    package func acting(under grant: Grant, from origin: String) -> Self {
        var copy = acting(as: grant.caller(from: origin))
        copy.context.grant = grant
        return copy
    }

    /// A copy that may write a user's invitation, keys, login and sessions in that user's name.
    package func keepingRecord(of caller: Caller) -> Self {
        var keeper = caller
        keeper.rights = .administrator
        return acting(as: keeper)
    }

    /// A copy for one request, which may belong to a deployment.
    package func serving(_ request: Request) -> Self {
        var copy = self
        copy.context.deploymentID = HTTPField.Name(DeploymentReport.header).flatMap { request.headers[$0] }
        return copy
    }
}
