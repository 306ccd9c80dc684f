public import ClusterModel
public import ContainerRuntime
import DockerSchema
import Glibc
import LinuxSystem
public import Primitives

/// A seccomp profile in Docker's JSON format.
struct SeccompFile: Codable, Sendable {
    struct Rule: Codable, Sendable {
        var name: String?
        var names: [String]?
        var action: String
        var errnoRet: UInt32?
        var args: [Condition]?
        var includes: Filter?
        var excludes: Filter?
    }

    struct Condition: Codable, Sendable {
        var index: UInt32
        var value: UInt64
        var valueTwo: UInt64?
        var op: String
    }

    struct Filter: Codable, Sendable {
        var caps: [String]?
        var arches: [String]?
        var minKernel: String?
    }

    var defaultAction: String
    var defaultErrnoRet: UInt32?
    var syscalls: [Rule]?
}

extension SeccompProfile {
    /// - Parameter capabilities: the container's, with the `CAP_` prefix; rules can depend on them.
    /// - Throws: ``Failure`` naming the invalid or unsupported part of the profile.
    public init(json text: String, capabilities: Set<String>) throws(Failure) {
        try self.init(json: text) { $0.applies(to: capabilities) }
    }

    fileprivate init(json text: String, where applies: (SeccompFile.Rule) -> Bool) throws(Failure) {
        let file: SeccompFile
        do throws(Failure) {
            file = try DockerJSON.decode(SeccompFile.self, from: text.utf8)
        } catch {
            throw Failure(.invalidArgument, "Decoding seccomp profile failed: \(error.message)")
        }
        guard file.defaultAction == "SCMP_ACT_ERRNO", [nil, UInt32(EPERM)].contains(file.defaultErrnoRet) else {
            throw Failure(
                .unimplemented,
                "the seccomp profile's defaultAction \(file.defaultAction) (\(file.defaultErrnoRet ?? 1)) is not "
                    + "supported: list what is allowed, and let SCMP_ACT_ERRNO with 1 be the default")
        }
        var rules: [Rule] = []
        for rule in file.syscalls ?? [] where applies(rule) { rules.append(try Rule(rule)) }
        self.init(rules: rules)
    }
}

extension ServiceSpec {
    /// Refuses a new seccomp profile that every node would refuse. Rules with conditions are left to the nodes.
    public func checkSeccompProfile(replacing former: ServiceSpec?) throws(Failure) {
        let calls = task.container.host.systemCalls
        guard case .profile(let text) = calls, calls != former?.task.container.host.systemCalls else { return }
        do throws(Failure) {
            _ = try SeccompProfile(json: text) { $0.includes == nil && $0.excludes == nil }
        } catch { throw Failure(.invalidArgument, "service \"\(name)\": \(error.message)") }
    }
}

extension SeccompFile.Rule {
    fileprivate func applies(to capabilities: Set<String>) -> Bool {
        // All `includes` conditions must hold, and no `excludes` condition may.
        if let wanted = includes?.caps, !capabilities.isSuperset(of: wanted) { return false }
        if let unwanted = excludes?.caps, !capabilities.isDisjoint(with: unwanted) { return false }
        if let arches = includes?.arches, !arches.isEmpty, !arches.contains(Self.architecture) { return false }
        if let arches = excludes?.arches, arches.contains(Self.architecture) { return false }
        if let minimum = includes?.minKernel, !Self.kernel(isAtLeast: minimum) { return false }
        if let end = excludes?.minKernel, Self.kernel(isAtLeast: end) { return false }
        return true
    }

    #if arch(arm64)
        private static let architecture = "arm64"
    #else
        private static let architecture = "amd64"
    #endif

    private static func kernel(isAtLeast minimum: String) -> Bool {
        var name = utsname()
        uname(&name)
        let release = withUnsafeBytes(of: name.release) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        func numbers(_ text: String) -> [Int] {
            text.split { !$0.isNumber }.prefix(2).compactMap { Int($0) }
        }
        return !numbers(release).lexicographicallyPrecedes(numbers(minimum))
    }
}

extension SeccompProfile.Rule {
    fileprivate init(_ rule: SeccompFile.Rule) throws(Failure) {
        let action: SeccompProfile.Action
        switch rule.action {
        case "SCMP_ACT_ALLOW": action = .allow
        case "SCMP_ACT_ERRNO": action = .fail(errno: rule.errnoRet ?? UInt32(EPERM))
        default:
            throw Failure(
                .unimplemented,
                "the seccomp profile's action \(rule.action) is not supported: SCMP_ACT_ALLOW and SCMP_ACT_ERRNO are")
        }
        var conditions: [SeccompProfile.Condition] = []
        for condition in rule.args ?? [] {
            let comparison: SeccompProfile.Condition.Comparison
            switch condition.op {
            case "SCMP_CMP_EQ": comparison = .equal(condition.value)
            case "SCMP_CMP_NE": comparison = .notEqual(condition.value)
            case "SCMP_CMP_LT": comparison = .below(condition.value)
            case "SCMP_CMP_LE": comparison = .atMost(condition.value)
            case "SCMP_CMP_GE": comparison = .atLeast(condition.value)
            case "SCMP_CMP_GT": comparison = .above(condition.value)
            case "SCMP_CMP_MASKED_EQ":
                comparison = .masked(mask: condition.value, value: condition.valueTwo ?? 0)
            default:
                throw Failure(.invalidArgument, "the seccomp profile's comparison \(condition.op) is unknown")
            }
            conditions.append(.init(argument: condition.index, comparison))
        }
        self.init(rule.names ?? rule.name.map { [$0] } ?? [], action, conditions)
    }
}
