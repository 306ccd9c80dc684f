import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
import Primitives

extension ServiceChanges {
    /// Keeps a user namespace through the request of a client that drops `userns_mode`.
    ///
    /// - Returns: warnings for the client.
    static func keepUserNamespace(
        of current: ServiceSpec, in spec: inout ServiceSpec, from client: SpecClient, isWhole: Bool
    ) -> [String] {
        let isAware =
            if case .swarmctl(let version) = client { version >= StoredFeature.userNamespace.since } else { isWhole }
        let mode = current.task.container.userNamespace
        guard !isAware, mode != .host, spec.task.container.labels[UserNamespace.label] == nil else { return [] }
        spec.task.container.userNamespace = mode
        return [
            "service \(spec.name) keeps its user namespace; to end that, give its containers the label "
                + "\(UserNamespace.label)=host"
        ]
    }

    /// Refuses a required user namespace that cannot be given, and warns of another.
    static func settleUserNamespace(of spec: inout ServiceSpec, in tables: ClusterTables) throws(Failure) -> [String] {
        guard let text = spec.task.container.labels[UserNamespace.label] else { return [] }
        guard let mode = UserNamespace(rawValue: text) else {
            throw Failure(
                .invalidArgument, "the label \(UserNamespace.label) is \"\(text)\": use \(UserNamespace.choices)")
        }
        spec.task.container.userNamespace = mode
        if mode == .host { return [] }
        if let refusal = StoredFeature.refusal(of: [.userNamespace], in: tables) {
            if mode == .required { throw refusal }
            spec.task.container.userNamespace = .host
            return ["for now, service \(spec.name) runs without a user namespace: \(refusal.message)"]
        }
        guard mode != .preferred, let obstacle = spec.task.userNamespaceObstacle else { return [] }
        if mode == .required { throw UserNamespace.refusal(of: "service \(spec.name)", obstacle) }
        return ["service \(spec.name) runs without a user namespace: \(obstacle)"]
    }
}
