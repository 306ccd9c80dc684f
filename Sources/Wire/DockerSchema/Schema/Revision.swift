// swift-format-ignore-file: AlwaysUseLowerCamelCase

// Docker's API has none of these.

extension Docker {
    /// The spec of a service or stack at one point in its history.
    public struct Revision: Codable, Hashable, Sendable {
        public var Number: UInt64
        /// The time when this revision took effect.
        public var Since: String
        /// Sorted by name. A service's revision contains only that service.
        public var Services: [ServiceSpec]
        /// Sorted names of the services whose version in this revision has failed; nil if there are none.
        public var Failed: [String]?
        /// Whether a stack's rollback without a number returns to this revision. Nil for services.
        public var RollbackTarget: Bool?

        public init(Number: UInt64, Since: String, Services: [ServiceSpec]) {
            self.Number = Number
            self.Since = Since
            self.Services = Services
        }
    }

    /// The response to recording a stack's revision or rolling it back.
    public struct RevisionNumber: Codable, Hashable, Sendable {
        /// 0 if the stack does not exist.
        public var Number: UInt64
        public init(Number: UInt64) { self.Number = Number }
    }

    /// The body of `POST /services/placement`: a deployment to simulate.
    public struct PlacementTrial: Codable, Hashable, Sendable {
        /// In deployment order. Networks, secrets and configs that do not exist yet may have any id.
        public var Services: [ServiceSpec]?
        /// Ids or names of services that would be removed first.
        public var Removed: [String]?

        public init(Services: [ServiceSpec]? = nil, Removed: [String]? = nil) {
            self.Services = Services
            self.Removed = Removed
        }
    }

    /// The predicted outcome for one service.
    public struct TrialOutcome: Codable, Hashable, Sendable {
        public var Name: String
        /// The reason why the managers would reject the service. The other results are then empty.
        public var Refusal: String?
        /// How many tasks it would have.
        public var Tasks: Int
        /// How many of the current tasks would be kept, and how many replaced.
        public var Kept: Int
        public var Replaced: Int
        /// How many new tasks would run on each node, by its hostname.
        public var Nodes: [String: Int]
        /// The reasons why the remaining tasks would find no node; empty if all are placed.
        public var Obstacles: [PlacementObstacle]
        /// The reasons why new `start-first` tasks would wait, although they fit once the old tasks have stopped.
        public var ObstaclesBesideOldTasks: [PlacementObstacle]

        public init(
            Name: String, Refusal: String? = nil, Tasks: Int = 0, Kept: Int = 0, Replaced: Int = 0,
            Nodes: [String: Int] = [:], Obstacles: [PlacementObstacle] = [],
            ObstaclesBesideOldTasks: [PlacementObstacle] = []
        ) {
            self.Name = Name
            self.Refusal = Refusal
            self.Tasks = Tasks
            self.Kept = Kept
            self.Replaced = Replaced
            self.Nodes = Nodes
            self.Obstacles = Obstacles
            self.ObstaclesBesideOldTasks = ObstaclesBesideOldTasks
        }
    }

    /// A scheduler filter, and the number of nodes that it excludes.
    public struct PlacementObstacle: Codable, Hashable, Sendable {
        /// `resources`, `constraints`, `hostPorts` and so on.
        public var Filter: String
        public var Nodes: Int
        /// `insufficient resources on 2 nodes`.
        public var Explanation: String

        public init(Filter: String, Nodes: Int, Explanation: String) {
            self.Filter = Filter
            self.Nodes = Nodes
            self.Explanation = Explanation
        }
    }
}
