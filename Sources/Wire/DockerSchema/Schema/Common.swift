// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// Every error's body.
    public struct ErrorBody: Codable, Hashable, Sendable {
        public var message: String
        public init(message: String) { self.message = message }
    }

    /// An object's version; an update must name it.
    public struct ObjectVersion: Codable, Hashable, Sendable {
        public var Index: UInt64
        public init(Index: UInt64) { self.Index = Index }
    }

    /// An object without content; `{}`.
    public struct Empty: Codable, Hashable, Sendable {
        public init() {}
    }

    /// The response to creating a service.
    public struct Created: Codable, Hashable, Sendable {
        public var ID: String
        public var Warnings: [String]?
        public var WarningCauses: [String]?
        /// Not in Docker's API: the service's version after this change.
        public var Version: ObjectVersion?
        public init(ID: String, Warnings: [String]? = nil, Version: ObjectVersion? = nil) {
            self.ID = ID
            self.Warnings = Warnings
            self.Version = Version
        }

        /// Without warnings, `Warnings` is `null`, as in Docker.
        public func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(ID, forKey: .ID)
            try container.encode(Warnings, forKey: .Warnings)
            try container.encodeIfPresent(WarningCauses, forKey: .WarningCauses)
            try container.encodeIfPresent(Version, forKey: .Version)
        }
    }

    /// The response to updating a service.
    public struct Updated: Codable, Hashable, Sendable {
        public var Warnings: [String]?
        public var WarningCauses: [String]?
        /// See ``Created/Version``.
        public var Version: ObjectVersion?
        public init(Warnings: [String]? = nil, Version: ObjectVersion? = nil) {
            self.Warnings = Warnings
            self.Version = Version
        }

        /// Without warnings, `Warnings` is `null`, as in Docker.
        public func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(Warnings, forKey: .Warnings)
            try container.encodeIfPresent(WarningCauses, forKey: .WarningCauses)
            try container.encodeIfPresent(Version, forKey: .Version)
        }
    }

    /// A log, network or volume driver with its options.
    public struct Driver: Codable, Hashable, Sendable {
        public var Name: String?
        public var Options: [String: String]?
        public init(Name: String? = nil, Options: [String: String]? = nil) {
            self.Name = Name
            self.Options = Options
        }
    }
}
