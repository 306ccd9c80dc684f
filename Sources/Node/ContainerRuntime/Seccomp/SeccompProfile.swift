/// The system calls that a container may make. A call that no rule allows fails with EPERM, or with ENOSYS if it is
/// newer than all calls known to the profiles.
public struct SeccompProfile: Hashable, Sendable {
    /// A condition on one argument of a call.
    public struct Condition: Hashable, Sendable {
        public enum Comparison: Hashable, Sendable {
            case equal(UInt64)
            case notEqual(UInt64)
            case below(UInt64)
            case atMost(UInt64)
            case atLeast(UInt64)
            case above(UInt64)
            /// The bits of the mask have this value.
            case masked(mask: UInt64, value: UInt64)
        }

        /// The argument's index, 0 to 5.
        public var argument: UInt32
        public var comparison: Comparison

        public init(argument: UInt32, _ comparison: Comparison) {
            self.argument = argument
            self.comparison = comparison
        }
    }

    public enum Action: Hashable, Sendable {
        case allow
        case fail(errno: UInt32)
    }

    public struct Rule: Hashable, Sendable {
        /// Names that this architecture or the library does not know are left out.
        public var calls: [String]
        public var action: Action
        /// All must hold. If several test the same argument, any one condition is enough, as in runc.
        public var conditions: [Condition]

        public init(_ calls: [String], _ action: Action = .allow, _ conditions: [Condition] = []) {
            self.calls = calls
            self.action = action
            self.conditions = conditions
        }
    }

    public var rules: [Rule]

    public init(rules: [Rule]) {
        self.rules = rules
    }
}
