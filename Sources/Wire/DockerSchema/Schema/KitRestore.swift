// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The body of `POST /swarm/restore/kit`, which is not in Docker's API.
    public struct KitRestore: Codable, Hashable, Sendable {
        public var Kit: KitFile
        /// The kit's path on the client, for the commands that the answer advises.
        public var File: String?
        public var Addresses: RecoveryRequest?
        public var Drill, DryRun, Force: Bool?
        /// Later states and backups are not used.
        public var Until: String?
        /// The ids of backups to use in place of the newest ones.
        public var Backups: [String]?
        /// The host names whose data waits for a node of that name.
        public var KeepFor: [String]?
        /// The volumes and folders to leave out, as `[HOST/]VOLUME` or `[HOST]/PATH`.
        public var Without: [String]?

        public init(Kit: KitFile) { self.Kit = Kit }
    }

    /// One line of the answer. The last one has `Done` or `Error`.
    public struct KitRestoreLine: Codable, Hashable, Sendable {
        public var Plan: KitPlan?
        /// A finished step, or with `Total` one that is under way.
        public var Status: String?
        public var Current, Total: UInt64?
        public var Done: Bool?
        public var Error: String?

        public init(_ status: String? = nil) { Status = status }
    }

    public struct KitPlan: Codable, Hashable, Sendable {
        public struct Item: Codable, Hashable, Sendable {
            public var Name = ""
            public var From = ""
            public var Backup = ""
            public var Time = ""
            public var Size: UInt64 = 0
            /// The node that gets it; nil while none can.
            public var To: String?

            public init() {}
        }

        public var SavedAt = ""
        public var Stacks: [String] = []
        public var Services = 0, Secrets = 0, Users = 0, Certificates = 0, Images = 0
        public var Data: [Item] = []
        public var Warnings: [String] = []
        /// Migrations that ran after the backups, each with the command that repeats it.
        public var Migrations: [Remedy]?
        /// As in ``StackRestoreReport``.
        public var Failing: [String]?
        public var ChangedImages: [String: Remedy]?
        public var Steps: [Remedy] = []

        public init() {}
    }

    /// The answer to `GET /swarm/restore/kit`.
    public struct KitProgress: Codable, Hashable, Sendable {
        /// Services that do not run yet, each with the reason: those that may still come up, and those that need a user.
        public var Starting: [String: String] = [:]
        public var Waiting: [String: String] = [:]
        public var Services = 0
        /// The data that is being downloaded, and the errors of failed downloads.
        public var Restoring: [String] = []
        public var Faults: [String] = []
        /// The steps that are left to the user. Their commands may be empty, or have several lines.
        public var Steps: [Remedy] = []

        public init() {}
    }
}
