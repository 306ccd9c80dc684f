// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// Not in Docker's API: the body of `POST /services/{id}/run`. The fields mean the same as for a container.
    public struct ServiceRunRequest: Codable, Hashable, Sendable {
        public var Cmd: [String]?
        public var Entrypoint: [String]?
        public var Env: [String]?
        public var User: String?
        public var WorkingDir: String?
        public var Tty: Bool?
        public var OpenStdin: Bool?
        /// True by default.
        public var Init: Bool?
        /// Runs the service's `x-pre-deploy` in place of `Cmd`.
        public var PreDeploy: Bool?
        /// Only for `POST /services/run`: the service, which need not be deployed.
        public var Spec: ServiceSpec?
        /// Whether the container gets the published ports of `Spec`.
        public var ServicePorts: Bool?
        /// Whether the container gets the aliases of `Spec`.
        public var UseAliases: Bool?
        public init() {}
    }
}
