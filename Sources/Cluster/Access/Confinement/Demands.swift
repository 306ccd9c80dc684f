public import ClusterModel
public import ClusterState
import Primitives

/// The protections that an administrator demands of each container that a stack's deployers start.
public struct Demands: Hashable, Sendable {
    public private(set) var needsUserNamespace = false
    public private(set) var processLimit: Int64?
    public private(set) var egress: EgressRule?

    /// Satisfies all of the policies. A value that cannot be read allows the least.
    init(_ policies: [StackPolicy]) {
        needsUserNamespace = policies.contains { $0.allows(.userns) }
        processLimit = policies.flatMap { $0.values(.pids) }.map { Int64($0) ?? 1 }.min()
        let closed = EgressRule(.nothing)
        let rules: [EgressRule] = policies.flatMap { $0.values(.egress) }
            .map { (try? EgressRule(parsing: $0)) ?? closed }.filter { $0.reach != .everything }
        if !rules.isEmpty { egress = rules.first { rule in rules.allSatisfy(rule.isWithin) } ?? closed }
    }

    /// A build that names no stack may be tagged for any of the caller's later, so it gets the demands of them all.
    public init(ofBuildFor stacks: [String], by rights: Rights, in tables: ClusterTables) {
        let names: [String] = stacks.isEmpty ? tables.stacks.sorted.map(\.name).filter { rights.mayDeploy($0) } : stacks
        self.init(names.map { tables.policy(ofStack: $0) })
    }

    /// Warns of each of a user's patterns that covers a stack with demands, and other names too.
    public static func warnings(ofPatterns patterns: [String], of user: String, stack: String) -> [String] {
        patterns.filter { $0.contains("*") && Rights.pattern($0, matches: stack) }.map {
            "user \(user) may deploy \($0), and so can create stacks that lack the demands on \(stack): "
                + "grant exact names with \(Remedy.updateUser)"
        }
    }

    /// The update that first meets the demands may break the service, so it can be rolled back.
    func mayUndo(_ service: Service, to task: TaskSpec) -> Bool {
        guard service.previousSpec?.task.makesSameTask(as: task) == true else { return false }
        var findings = Findings("", StackPolicy())
        check(service.spec.task, &findings)
        return findings.refusals.isEmpty
    }

    /// The refusals name no exception, so that `stack allow --as-it-runs` never ends a demand.
    func check(_ task: TaskSpec, _ findings: inout Findings) {
        if needsUserNamespace, task.container.userNamespace != .required {
            findings.refuse("an administrator demands a user namespace: set userns_mode: required")
        }
        if let processLimit, task.limits.pids <= 0 || task.limits.pids > processLimit {
            findings.refuse("an administrator limits its processes: set pids_limit: \(processLimit), or less")
        }
        // The network none has no way out. A sidecar is in it too, and is judged by its owner's rule.
        let isOffline = task.networks.count == 1 && task.predefinedNetwork == .loopback
        if let egress, !isOffline, task.container.egress?.isWithin(egress) != true {
            findings.refuse("an administrator limits its way out: set x-egress: \"\(egress)\", or less")
        }
    }
}
