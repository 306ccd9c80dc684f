package import EnginePorts
package import Primitives

/// Docker's error messages for a node that cannot serve cluster requests. Clients match on these texts.
package enum DockerTexts {
    package static func refusal(of membership: SwarmMembership) -> Failure? {
        switch membership.state {
        case .inactive: notAManager
        case .pending:
            Failure(
                .unavailable,
                "This node is joining a swarm and is not ready yet" + reason(membership) + ". Try again in a moment.")
        case .locked:
            Failure(
                .unavailable,
                "Swarm is encrypted and needs to be unlocked before it can be used. Please use \"\(Remedy.unlock.line())\" to "
                    + "unlock it.")
        case .error where membership.isSuspended:
            Failure(.unavailable, "This manager is suspended" + reason(membership))
        case .error:
            Failure(.unavailable, "This node's membership is broken" + reason(membership))
        case .active where !membership.isManager:
            Failure(
                .unavailable,
                "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please "
                    + "run this command on a manager node or promote the current node to a manager.")
        case .active: nil
        }
    }

    package static let notAManager = Failure(
        .unavailable,
        "This node is not a swarm manager. Use \"\(Remedy.initialize.line())\" or \"\(Remedy.join.line())\" to connect this node to "
            + "swarm and try again.")
    package static let notInSwarm = Failure(.unavailable, "This node is not part of a swarm")
    package static let alreadyInSwarm = Failure(
        .unavailable,
        "This node is already part of a swarm. Use \"\(Remedy.leave.line())\" to leave this swarm and join another one."
    )

    package static let expiredInSwarm = Failure(
        .unavailable,
        alreadyInSwarm.message
            + " Its certificate has expired: \"\(Remedy.rejoin.line())\" brings it back into this "
            + "one, with its tasks.")

    private static func reason(_ membership: SwarmMembership) -> String {
        membership.error.isEmpty ? "" : ": \(membership.error)"
    }
}
