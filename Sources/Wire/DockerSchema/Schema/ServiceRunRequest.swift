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
        public init() {}
    }
}
