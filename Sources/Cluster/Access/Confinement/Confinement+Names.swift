import ClusterModel
import ClusterState
import Primitives

/// A text of a spec after its placeholders are expanded, which may differ from task to task.
struct TaskText {
    /// The text for two tasks that agree in nothing.
    let samples: (String, String)

    init(exactly text: String) { samples = (text, text) }

    /// - Parameter text: a part of ``ServiceSpec/taskWithLabels``.
    init(_ text: String, of spec: ServiceSpec) {
        guard text.utf8.contains(UInt8(ascii: "{")) else {
            self.init(exactly: text)
            return
        }
        func sample(_ digit: UInt64, _ id: UInt128) -> String {
            var node = NodeNames(NodeID(value: id), nil)
            (node.hostname, node.os, node.architecture) = ("\(digit)", "\(digit)", "\(digit)")
            let task = ClusterTask(
                id: TaskID(value: id), serviceID: ServiceID(value: id), slot: digit, name: "\(spec.name).\(digit)",
                serviceName: spec.name, serviceVersion: 0, spec: spec.task)
            return task.expanded(text, on: node)
        }
        self.init(samples: (sample(1, 0), sample(2, .max)))
    }

    private init(samples: (String, String)) { self.samples = samples }

    var lowercased: TaskText { TaskText(samples: (samples.0.lowercased(), samples.1.lowercased())) }

    var isExact: Bool { samples.0 == samples.1 }

    /// The beginning that is the same for all tasks.
    var start: String { String(zip(samples.0, samples.1).prefix { $0 == $1 }.map(\.0)) }

    /// The text with `*` for the part that differs.
    var pattern: String {
        if isExact { return samples.0 }
        let end = zip(samples.0.reversed(), samples.1.reversed()).prefix { $0 == $1 }.map(\.0)
        return start + "*" + String(end.reversed())
    }

    func isCovered(by patterns: [String]) -> Bool {
        patterns.contains { Rights.pattern($0, matches: samples.0) && Rights.pattern($0, matches: samples.1) }
    }

    /// The node's volumes that may have this name.
    func volumes(on node: Node) -> [NodeVolume] {
        let (volumes, pattern) = (node.description?.volumes ?? [], pattern)
        if isExact { return volumes.named(pattern).map { [$0] } ?? [] }
        return volumes.filter { Rights.pattern(pattern, matches: $0.name) }
    }

    func mayBegin(with prefix: String) -> Bool { start.hasPrefix(prefix) || !isExact && prefix.hasPrefix(start) }

    func mayEqual(_ other: TaskText) -> Bool {
        if other.isExact { return Rights.pattern(pattern, matches: other.samples.0) }
        return isExact ? other.mayEqual(self) : mayBegin(with: other.start)
    }
}

/// A stack's names begin with its own and `_`. That alone is ambiguous: `shop_a_b` fits `shop` and `shop_a`.
extension Confinement {
    var prefix: String { stack + "_" }

    /// The other stacks that have services, networks, revisions or a record; sorted.
    var otherStacks: [String] {
        var names: Set<String?> = []
        tables.services.forEachUnordered { names.insert($0.spec.stack) }
        tables.networks.forEachUnordered { names.insert($0.spec.labels[ClusterTask.stackLabel]) }
        tables.stacks.forEachUnordered { names.insert($0.name) }
        tables.revisions.forEachUnordered { if case .stack(let name) = $0.subject { names.insert(name) } }
        return names.compactMap { $0 }.filter { $0 != stack && !$0.isEmpty }.sorted()
    }

    /// The stack with a longer name that fits too, and so has the better claim.
    private func longerStack(fitting name: TaskText) -> String? {
        guard !name.isExact || name.start.dropFirst(prefix.count).contains("_") else { return nil }
        return otherStacks.first { $0.count > stack.count && name.mayBegin(with: $0 + "_") }
    }

    /// Why a new object of the stack must not have the name; nil if it may.
    func fault(ofName name: String) -> String? {
        guard name.hasPrefix(prefix) else { return "does not begin with \(prefix)" }
        return longerStack(fitting: TaskText(exactly: name)).map { "belongs to the stack \($0)" }
    }

    /// Checks the name of a new service, network, secret or config.
    public func refusals(ofName name: String, _ kind: String) -> [PolicyRefusal] {
        var findings = Findings("\(kind) \(name)", policy)
        if let fault = fault(ofName: name) { findings.need(.name, name, "its name \(fault)") }
        return findings.refusals
    }

    /// Checks an object that a deployment creates, or else updates.
    ///
    /// - Parameter labels: those of the object that has the name; nil if there is none.
    public func refusals(ofCreating name: String, _ kind: String, existing labels: [String: String]?) -> [PolicyRefusal]
    {
        guard let labels else { return refusals(ofName: name, kind) }
        if owns(name, labels: labels) { return [] }
        let advice = kind == "service" ? "" : ": declare it as external"
        return [PolicyRefusal(subject: "\(kind) \(name)", reason: "it exists, and is not the stack's" + advice)]
    }

    /// Whether an object is the stack's.
    ///
    /// - Parameter labels: nil if there is no such object yet.
    func owns(_ name: String, labels: [String: String]?) -> Bool {
        labels.map { $0[ClusterTask.stackLabel] == stack } ?? (fault(ofName: name) == nil || policy.allows(.name, name))
    }

    /// Why the volume is not the stack's; nil if it is. Volumes are not stored objects, so the evidence is their labels
    /// on the nodes, and then the mounts of services.
    func fault(ofVolume name: TaskText) -> String? {
        guard name.start.hasPrefix(prefix) else { return "does not begin with \(prefix)" }
        var labelled: Set<String> = []
        let pattern = name.pattern
        tables.nodes.forEachUnordered { labelled.formUnion(name.volumes(on: $0).map(\.stack)) }
        if let other = labelled.subtracting([stack, ""]).min() { return "was created by the stack \(other)" }
        if name.isExact, labelled.contains(stack) { return nil }
        let longer = longerStack(fitting: name)
        guard longer != nil || stack.contains("_") else { return nil }
        var (isMounted, shorter) = (false, Set<String>())
        tables.services.forEachUnordered { service in
            guard let other = service.spec.stack, prefix.hasPrefix(other + "_") else { return }
            for case .volume(let text, _, _) in service.spec.taskWithLabels.value.container.mounts.map(\.source) {
                let mounted = TaskText(text, of: service.spec)
                if other == stack {
                    isMounted = isMounted || name.isExact && mounted.pattern == pattern
                } else if mounted.mayEqual(name) {
                    shorter.insert(other)
                }
            }
        }
        return isMounted ? nil : (longer ?? shorter.min()).map { "may belong to the stack \($0)" }
    }
}
