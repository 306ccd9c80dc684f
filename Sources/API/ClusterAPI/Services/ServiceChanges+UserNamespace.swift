import ClusterModel
import DockerSchema
import Primitives

extension ServiceChanges {
    /// Keeps a user namespace through the request of a client that drops `userns_mode`.
    ///
    /// - Returns: warnings for the client.
    static func keepUserNamespace(
        of current: ServiceSpec, in spec: inout ServiceSpec, from client: SpecClient, isWhole: Bool
    ) -> [String] {
        let isAware = isWhole || client.isSwarmctl
        let mode = current.task.container.userNamespace
        guard !isAware, mode != .host, spec.task.container.labels[UserNamespace.label] == nil else { return [] }
        spec.task.container.userNamespace = mode
        return [
            "service \(spec.name) keeps its user namespace; to end that, give its containers the label "
                + "\(UserNamespace.label)=host"
        ]
    }

    /// Refuses a required user namespace that cannot be given, and warns of another.
    static func settleUserNamespace(of spec: inout ServiceSpec) throws(Failure) -> [String] {
        guard let text = spec.task.container.labels[UserNamespace.label] else { return [] }
        guard let mode = UserNamespace(rawValue: text) else {
            throw Failure(
                .invalidArgument, "the label \(UserNamespace.label) is \"\(text)\": use \(UserNamespace.choices)")
        }
        spec.task.container.userNamespace = mode
        if mode == .host { return [] }
        guard mode != .preferred, let obstacle = spec.task.userNamespaceObstacle else { return [] }
        if mode == .required { throw UserNamespace.refusal(of: "service \(spec.name)", obstacle) }
        return ["service \(spec.name) runs without a user namespace: \(obstacle)"]
    }
}
