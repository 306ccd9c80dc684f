// swift-format-ignore-file: AlwaysUseLowerCamelCase

extension Docker {
    /// The plan or the progress of `stack restore`, which is not in Docker's API.
    public struct StackRestoreReport: Codable, Hashable, Sendable {
        public enum Stage: String, Codable, Hashable, Sendable {
            case running, done, failed
        }

        public struct Item: Codable, Hashable, Sendable {
            public var Name = "", Node = "", Time = ""
            /// Empty in an undo.
            public var Backup = ""
            public var Size: UInt64 = 0
            /// The name or path of the replaced data.
            public var KeptAs = ""

            public init() {}
        }

        public var Number: UInt64 = 0
        public var State = Stage.running
        /// The present step, or the outcome.
        public var Status = ""
        public var Data: [Item] = []
        /// Only in the answer to the request for a restore.
        public var Warnings: [String] = []
        /// The services that are failing already and do not fail the restore. Only in that answer too.
        public var Failing: [String]?
        public var Migrations: [Remedy] = []
        /// Once it is done: the services that do not run yet, each with the reason.
        public var Starting: [String: String] = [:]
        /// Once it is done: the services whose image differs from the backup's, each with the way back.
        public var ChangedImages: [String: Remedy]?

        public init() {}
    }
}
