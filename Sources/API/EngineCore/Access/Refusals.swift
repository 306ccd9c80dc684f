package import Access
import ClusterModel
import ClusterState
package import Primitives

extension EnginePart {
    /// The error for everything that the caller's rights do not allow. The audit log records it.
    ///
    /// - Parameters:
    ///   - what: the request, such as `POST /swarm/leave` or `build`.
    ///   - stack: the stack of the request's subject, if it has one.
    ///   - reason: says what is missing, and if possible what to do.
    package func refuse(_ what: String, stack: String? = nil, reason: String) -> Failure {
        audit.add([AuditRecord(caller, what, stack: stack, refusal: reason)])
        return Failure(.permissionDenied, "\(what) is refused to \(caller.author.name): \(reason)")
    }

    /// Refuses a request that handlers recognize as the administrators' only by its parameters.
    package func requireAdministrator(_ what: String, stack: String? = nil) throws(Failure) {
        if !caller.isAdministrator { throw refuse(what, stack: stack, reason: "it needs an administrator") }
    }

    /// - Parameter stack: nil for an object outside of stacks.
    package func require(_ sight: Sight, of stack: String?, _ what: @autoclosure () -> String) throws(Failure) {
        let isAllowed = sight == .whole ? caller.rights.mayDeploy(stack) : caller.rights.mayView(stack)
        if !isAllowed { throw refuse(sight, of: stack, what()) }
    }

    /// The error for a caller who lacks this sight of the stack.
    package func refuse(_ sight: Sight, of stack: String?, _ what: String) -> Failure {
        let needsDeploy = sight == .whole
        let reason =
            if let stack, !stack.isEmpty {
                "it needs the right to \(needsDeploy ? "deploy" : "view") the stack \(stack)"
            } else if needsDeploy {
                "its subject is in no stack, so it needs an administrator"
            } else {
                "its subject is in no stack, so it needs the right to view all stacks"
            }
        return refuse(what, stack: stack, reason: reason)
    }
}

extension EnginePart {
    package func requireDeployer(_ what: @autoclosure () -> String) throws(Failure) {
        if !caller.rights.deploysAny { throw refuse(what(), reason: "it needs the right to deploy a stack") }
    }
}
