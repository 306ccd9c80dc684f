// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel
public import Primitives

// `GET /swarm/problems`: an extension of Docker's API. Kinds are strings, so that a client shows those of newer daemons.
extension Docker {
    public struct ProblemList: Codable, Hashable, Sendable {
        /// Failures come before warnings.
        public var Problems: [ClusterProblem]
        /// Why there may be further problems; nil if the list is complete.
        public var Incomplete: String?
        /// Nil from a manager that cannot read the state.
        public var Advice: [ClusterAdvice]?
        /// Nil without the parameter `since`. Oldest first.
        public var History: [PastEvent]?
        /// True if the cluster is a drill, and else nil.
        public var Drill: Bool?
        /// The stacks in maintenance, sorted by name; nil if there is none.
        public var Maintenance: [MaintenanceState]?
        /// The names of the stopped stacks, sorted; nil if there is none.
        public var Stopped: [String]?

        public init(Problems: [ClusterProblem], Incomplete: String? = nil) {
            self.Problems = Problems
            self.Incomplete = Incomplete
        }
    }

    public struct ClusterProblem: Codable, Hashable, Sendable {
        /// The same on every manager, for as long as the problem lasts.
        public var ID: String
        public var Kind: String
        /// `failure` or `warning`.
        public var Severity: String
        /// `cluster`, `node`, `stack`, `service`, `volume` or `host`.
        public var Object: String
        public var ObjectID: String
        public var Name: String
        public var Stack: String?
        /// The names of the affected services.
        public var Services: [String] = []
        /// In RFC 3339; nil if the managers have no record of the beginning.
        public var Since: String?
        public var Summary: String
        public var Details: [String] = []
        public var Remedies: [Remedy] = []
        /// The task whose log may explain the problem.
        public var TaskID: String?
        /// The problems that this one causes. They have no consequences of their own.
        public var Consequences: [ClusterProblem] = []

        public init(Kind: String, isFailure: Bool, Object: String, ObjectID: String, Name: String, Summary: String) {
            ID = ObjectID.isEmpty ? Kind : "\(Kind)/\(ObjectID)"
            self.Kind = Kind
            Severity = isFailure ? "failure" : "warning"
            self.Object = Object
            self.ObjectID = ObjectID
            self.Name = Name
            self.Summary = Summary
        }

        public var isFailure: Bool { Severity != "warning" }
    }

    /// A problem, a deployment, or a change of a service outside of deployments.
    public struct PastEvent: Codable, Hashable, Sendable {
        public var ID: String
        /// A problem's kind, `deployment` or `service-change`.
        public var Kind: String
        /// `failure`, `warning` or `info`.
        public var Severity: String
        public var Name: String
        public var Stack: String?
        public var Since: String
        /// Nil while it lasts.
        public var Until: String?
        public var Relapses: UInt64
        public var Summary: String
        public var Details: [String]
        /// The task that failed first, and its last lines.
        public var TaskID: String?
        public var Log: [String]
        /// The ID of the problem that explains this one.
        public var Cause: String?

        /// - Parameter isWhole: false for viewers.
        public init(_ entry: HistoryEntry, isWhole: Bool) {
            (ID, Kind, Severity, Name) = (entry.subject, entry.kind, entry.severity, entry.name)
            (Since, Until, Relapses) = (entry.began.rfc3339, entry.ended?.rfc3339, entry.relapses)
            (Summary, Details, Log) = (
                entry.summary, isWhole ? entry.details : entry.outlines, isWhole ? entry.log : []
            )
            Stack = entry.stack.isEmpty ? nil : entry.stack
            self.Cause = entry.cause.isEmpty ? nil : entry.cause
            self.TaskID = entry.task?.description
        }
    }

    /// A risk that only a user can remove.
    public struct ClusterAdvice: Codable, Hashable, Sendable {
        public var ID: String
        public var Kind: String
        public var Stack: String?
        public var Summary: String
        public var Details: [String] = []
        public var Remedies: [Remedy] = []
        public var Dismissed = false

        public init(ID: String, Kind: String, Summary: String) {
            self.ID = ID
            self.Kind = Kind
            self.Summary = Summary
        }
    }

    public struct Remedy: Codable, Hashable, Sendable {
        /// When or why to run the command: "If it is lost for good".
        public var Purpose: String
        /// Quoted for a shell. The user fills in words in capitals.
        public var Command: String
        /// The raw value of the ``Primitives/Remedy``, such as `service rollback <service>`, and the values of its
        /// blanks. Nil for any other command.
        public var Pattern: String?
        public var Values: [String]?

        public init(_ purpose: String, _ remedy: Primitives.Remedy, _ values: any CustomStringConvertible...) {
            self.init(purpose, words: remedy.words(values))
            Pattern = remedy.rawValue
            Values = values.map { $0.description }
        }

        /// For another program's command.
        public init(_ purpose: String, _ words: String...) { self.init(purpose, words: words) }

        public init(_ purpose: String, words: [String]) {
            Purpose = purpose
            Command = words.shellLine
        }
    }
}
