// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The body of `POST /containers/create`, also stored as the container's definition: the portable configuration,
    /// the host-specific configuration, and the networks.
    public struct ContainerCreate: Codable, Hashable, Sendable {
        public var config: ContainerConfig
        public var HostConfig: HostConfig?
        public var NetworkingConfig: NetworkingConfig?

        public init(
            config: ContainerConfig, HostConfig: HostConfig? = nil, NetworkingConfig: NetworkingConfig? = nil
        ) {
            self.config = config
            self.HostConfig = HostConfig
            self.NetworkingConfig = NetworkingConfig
        }

        private enum CodingKeys: String, CodingKey {
            case HostConfig, NetworkingConfig
        }

        /// The fields of `config` are at the top level, next to the other two.
        public init(from decoder: any Decoder) throws {
            config = try ContainerConfig(from: decoder)
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            HostConfig = try fields.decodeIfPresent(Docker.HostConfig.self, forKey: .HostConfig)
            NetworkingConfig = try fields.decodeIfPresent(Docker.NetworkingConfig.self, forKey: .NetworkingConfig)
        }

        public func encode(to encoder: any Encoder) throws {
            try config.encode(to: encoder)
            var fields = encoder.container(keyedBy: CodingKeys.self)
            try fields.encodeIfPresent(HostConfig, forKey: .HostConfig)
            try fields.encodeIfPresent(NetworkingConfig, forKey: .NetworkingConfig)
        }
    }

    /// The part of a container that does not depend on the machine; `Config` in its inspection.
    public struct ContainerConfig: Codable, Hashable, Sendable {
        public var Hostname: String?
        public var Domainname: String?
        public var User: String?
        public var AttachStdin: Bool?
        public var AttachStdout: Bool?
        public var AttachStderr: Bool?
        /// Keyed like `80/tcp`.
        public var ExposedPorts: [String: Empty]?
        public var Tty: Bool?
        public var OpenStdin: Bool?
        public var StdinOnce: Bool?
        public var Env: [String]?
        public var Cmd: Words?
        public var Healthcheck: HealthConfig?
        public var Image: String?
        public var Volumes: [String: Empty]?
        public var WorkingDir: String?
        public var Entrypoint: Words?
        public var NetworkDisabled: Bool?
        public var MacAddress: String?
        public var Labels: [String: String]?
        public var StopSignal: String?
        /// Seconds.
        public var StopTimeout: Int?
        public var Shell: Words?
        public init() {}
    }

    /// A command: a list of words, or a single string, read as a list of one (moby's strslice).
    public struct Words: Codable, Hashable, Sendable {
        public var list: [String]

        public init(_ list: [String]) { self.list = list }

        public init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            // Any other type fails as a malformed list.
            if let text = try? value.decode(String.self) {
                list = [text]
            } else {
                list = try value.decode([String].self)
            }
        }

        public func encode(to encoder: any Encoder) throws {
            var value = encoder.singleValueContainer()
            try value.encode(list)
        }
    }
}

extension Docker.ContainerConfig {
    /// See ``Docker/Container/defaults``.
    static let defaults: JSONValue = [
        "AttachStderr": false, "AttachStdin": false, "AttachStdout": false, "Cmd": nil, "Domainname": "",
        "Entrypoint": nil,
        "Env": [], "Hostname": "", "Image": "", "Labels": [:], "OnBuild": nil, "OpenStdin": false, "StdinOnce": false,
        "Tty": false, "User": "", "Volumes": nil, "WorkingDir": "",
    ]
}
