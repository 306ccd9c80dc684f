public import ClusterModel
public import ClusterState
public import Primitives

extension StackPolicy {
    /// The exceptions, and the limits that were set; sorted.
    public var allowances: [Allowance] {
        var all = entries.compactMap { entry in Allowance.Kind(rawValue: entry.kind).map { Allowance($0, entry.value) }
        }
        if let replicaLimit { all.append(Allowance(.replicas, String(replicaLimit))) }
        if let memoryLimitBytes { all.append(Allowance(.memory, Allowance.size(memoryLimitBytes))) }
        return all.sorted()
    }

    public var effectiveReplicaLimit: UInt64 { replicaLimit ?? PolicyLimits.defaultReplicas }

    public func values(_ kind: Allowance.Kind) -> [String] { entries.filter { $0.kind == kind.rawValue }.map(\.value) }

    /// Whether one of the kind's patterns matches the name.
    public func allows(_ kind: Allowance.Kind, _ name: String = "") -> Bool {
        entries.contains { $0.kind == kind.rawValue && Rights.pattern($0.value, matches: name) }
    }

    /// Adds an exception, or replaces a limit.
    public mutating func add(_ allowance: Allowance) {
        switch allowance.kind {
        case .replicas: replicaLimit = UInt64(allowance.value)
        case .memory: memoryLimitBytes = Int64(dockerSize: allowance.value)
        default:
            let entry = Entry(kind: allowance.kind.rawValue, value: allowance.value)
            if entries.contains(entry) { return }
            if allowance.kind.isDemand { entries.removeAll { $0.kind == entry.kind } }
            entries = (entries + [entry]).sorted { ($0.kind, $0.value) < ($1.kind, $1.value) }
        }
    }

    /// The policy after an administrator's request.
    ///
    /// - Throws: ``Failure`` if it lacks something that is to be removed, or would have too many exceptions.
    public func changed(adding added: [Allowance], removing removed: [Allowance]) throws(Failure) -> StackPolicy {
        var result = self
        for allowance in removed {
            guard allowances.contains(allowance) else {
                let present = allowances.filter { $0.kind == allowance.kind }.map(\.description)
                throw Failure(
                    .notFound,
                    "\(allowance) cannot be taken back, because the stack does not have it"
                        + (present.isEmpty ? "" : ": it has \(present.joined(separator: " "))"))
            }
            if allowance.kind == .replicas { result.replicaLimit = nil }
            if allowance.kind == .memory { result.memoryLimitBytes = nil }
            result.entries.removeAll { $0.kind == allowance.kind.rawValue && $0.value == allowance.value }
        }
        guard result.entries.count + added.count <= PolicyLimits.entries else {
            throw Failure(
                .resourceExhausted, "a stack has at most \(PolicyLimits.entries) exceptions: use patterns or ranges")
        }
        for allowance in added { result.add(allowance) }
        return result
    }
}

extension ClusterTables {
    /// The policy in force, with the host name that an administrator gave the stack's git source.
    ///
    /// A preview runs the code of any branch, so it inherits only limits, the use of managers, and the secrets that
    /// `git follow --preview-secret` names.
    public func policy(ofStack name: String) -> StackPolicy {
        let record = stack(named: name)
        var policy = record?.policy ?? StackPolicy()
        guard let source = record?.source else { return policy }
        if !source.host.isEmpty { policy.add(Allowance(.host, source.host)) }
        if source.previewOf.isEmpty { return policy }
        if !source.host.isEmpty { policy.add(Allowance(.host, "*-" + source.host)) }
        let parent = stack(named: source.previewOf)?.policy ?? StackPolicy()
        for secret in stack(named: source.previewOf)?.source?.repository?.previewSecrets ?? [] {
            policy.add(Allowance(.secret, secret))
        }
        if parent.allows(.managers) { policy.add(Allowance(.managers)) }
        for demand in parent.allowances where demand.kind.isDemand && policy.values(demand.kind).isEmpty {
            policy.add(demand)
        }
        policy.replicaLimit = policy.replicaLimit ?? parent.replicaLimit
        policy.memoryLimitBytes = policy.memoryLimitBytes ?? parent.memoryLimitBytes
        return policy
    }
}
