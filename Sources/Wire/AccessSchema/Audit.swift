// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import DockerSchema

extension AccessJSON {
    /// The answer to `GET /audit`.
    public struct AuditLog: Codable, Hashable, Sendable {
        /// False until the cluster has had a user.
        public var IsKept: Bool
        /// Oldest first.
        public var Entries: [AuditEntry]

        public init(IsKept: Bool, Entries: [AuditEntry]) {
            self.IsKept = IsKept
            self.Entries = Entries
        }
    }

    public struct AuditEntry: Codable, Hashable, Sendable {
        public var ID = ""
        /// RFC 3339.
        public var Time = ""
        public var User = ""
        public var Commit = ""
        public var Origin = ""
        /// The manager that received the request.
        public var Node = ""
        public var Action = ""
        public var Subject = ""
        public var Stack = ""
        public var Detail = ""
        /// Empty unless the request was refused.
        public var Refusal = ""
        /// Further requests of this user that have no entry of their own.
        public var Repetitions: UInt64 = 0

        public init() {}
    }

    /// A `Docker.Revision` with its author.
    public struct Revision: Codable, Hashable, Sendable {
        public var Number: UInt64
        public var Since: String
        public var Services: [Docker.ServiceSpec]
        public var Failed: [String]?
        /// True if a deployment has left the stack like this, half way.
        public var Partial: Bool?
        public var RollbackTarget: Bool?
        public var Author: String?
        public var Commit: String?
        /// Only for the stack's deployers.
        public var Procedures: [ProcedureView]?

        public init(Number: UInt64, Since: String, Services: [Docker.ServiceSpec]) {
            self.Number = Number
            self.Since = Since
            self.Services = Services
        }

        public var plain: Docker.Revision {
            var revision = Docker.Revision(Number: Number, Since: Since, Services: Services)
            (revision.Failed, revision.RollbackTarget) = (Failed, RollbackTarget)
            return revision
        }
    }
}
