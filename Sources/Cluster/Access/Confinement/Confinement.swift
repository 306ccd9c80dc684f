public import ClusterModel
public import ClusterState

/// Something that a stack's deployers may not write.
public struct PolicyRefusal: Hashable, Sendable {
    /// The object, such as `service shop_web`.
    public var subject: String
    public var reason: String
    /// The exception that lifts the refusal; nil if there is none.
    public var lift: Allowance?
}

/// Judges the objects of one stack by its policy.
///
/// It allows by list: each field of a spec is named in ``DecidedFields``, or its use is refused.
public struct Confinement {
    public let stack: String
    let policy: StackPolicy
    let tables: ClusterTables
    /// The services of a deployment that is being tried, which writes a sidecar's owner before the sidecar.
    var planned: [ServiceSpec] = []
    private(set) var checksDemands = true

    public init(of stack: String, in tables: ClusterTables) {
        self.stack = stack
        self.tables = tables
        policy = tables.policy(ofStack: stack)
    }

    /// Judges specs that deployers do not write anew. A demand must take neither confinement nor a rollback from them.
    var withoutDemands: Confinement {
        var copy = self
        copy.checksDemands = false
        return copy
    }

    var isPreview: Bool { tables.stack(named: stack)?.source?.previewOf.isEmpty == false }

    /// Whether the stack's deployers may run commands in the task: it has nothing that they could not have given it.
    /// An administrator may have added to a confined service, or taken an exception back.
    public static func mayEnter(_ task: ClusterTask, in tables: ClusterTables) -> Bool {
        guard let stack = tables.services[task.serviceID]?.spec.stack else { return false }
        return Confinement(of: stack, in: tables).mayEnter(ServiceSpec(name: task.serviceName, task: task.spec))
    }

    public func mayEnter(_ spec: ServiceSpec) -> Bool {
        (spec.task.isConfined || policy.allows(.unconfined)) && mayReach(spec)
    }

    /// Whether the policy allows everything that the service's processes can reach.
    func mayReach(_ spec: ServiceSpec) -> Bool {
        var findings = Findings("", policy)
        checkAccess(of: spec, &findings)
        return findings.refusals.isEmpty
    }

    /// The exceptions that the stack's present objects need beyond its policy; sorted.
    public var allowancesAsItRuns: [Allowance] {
        var needed = Set(refusalsAsItRuns.compactMap(\.lift))
        let services = tables.services(ofStack: stack)
        let usesManagers = services.contains { service in
            tables.tasks(of: service.id, desiring: .running).contains { isManager($0.nodeID) }
        }
        if usesManagers, hasWorkers, !policy.allows(.managers) { needed.insert(Allowance(.managers)) }
        return needed.sorted()
    }

    /// The reasons why a deployer could not deploy the stack's present objects anew.
    public var refusalsAsItRuns: [PolicyRefusal] {
        func isOwn(_ labels: [String: String]) -> Bool { labels[ClusterTask.stackLabel] == stack }
        let specs = tables.services(ofStack: stack).map(\.spec)
        var all = specs.flatMap { refusals(of: $0) + refusals(ofName: $0.name, "service") }
        all += tables.networks.sorted.filter { !$0.isRemoved && isOwn($0.spec.labels) }.flatMap {
            refusals(of: $0.spec)
        }
        all += tables.secrets.sorted.filter { isOwn($0.labels) }.flatMap { refusals(ofName: $0.name, "secret") }
        all += tables.configs.sorted.filter { isOwn($0.labels) }.flatMap { refusals(ofName: $0.name, "config") }
        return all + refusals(ofUsage: specs, before: [])
    }
}

/// Collects the refusals of one object.
struct Findings {
    private let subject: String
    private let policy: StackPolicy
    private(set) var refusals: [PolicyRefusal] = []

    init(_ subject: String, _ policy: StackPolicy) {
        self.subject = subject
        self.policy = policy
    }

    mutating func refuse(_ reason: String, lift: Allowance? = nil) {
        let refusal = PolicyRefusal(subject: subject, reason: reason, lift: lift)
        if !refusals.contains(refusal) { refusals.append(refusal) }
    }

    /// Refuses unless the policy has this exception.
    mutating func need(_ kind: Allowance.Kind, _ name: String, _ reason: @autoclosure () -> String) {
        if !policy.allows(kind, name) { refuse(reason(), lift: Allowance(kind, name)) }
    }

    mutating func need(_ setting: HostSetting, if isUsed: Bool, _ reason: @autoclosure () -> String) {
        if isUsed { need(.setting, setting.rawValue, reason()) }
    }

    /// Refuses a value in which a field is set that nobody has decided about.
    mutating func check<Value: DecidedFields>(_ value: Value?) {
        guard let value, !value.hasOnlyDecidedFields else { return }
        refuse("its \(Value.self) has a setting that only administrators may use")
    }

    mutating func check<Value: DecidedFields>(all values: [Value]) {
        for value in values { check(value) }
    }
}
