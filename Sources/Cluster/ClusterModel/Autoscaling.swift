public import Primitives

/// Derives a service's replica count from the resource usage of its tasks, or from its requests.
///
/// Configured with service labels, which every client passes through unchanged.
public struct AutoscaleRule: Hashable, Sendable {
    public enum Label: String, Hashable, Sendable, CaseIterable {
        case minimum = "min"
        case maximum = "max"
        case cpu
        case memory
        case requests
        case downAfter = "down-after"

        /// The full label name. Literals avoid building a string, because the label is looked up for every task of a
        /// node.
        public var name: String {
            switch self {
            case .minimum: "swarm.autoscale.min"
            case .maximum: "swarm.autoscale.max"
            case .cpu: "swarm.autoscale.cpu"
            case .memory: "swarm.autoscale.memory"
            case .requests: "swarm.autoscale.requests"
            case .downAfter: "swarm.autoscale.down-after"
            }
        }
    }

    /// The reason why the labels are not a valid rule.
    public struct Fault: Error, Hashable, Sendable {
        /// The invalid label; nil if the error concerns the labels as a whole.
        public var label: Label?
        public var text: String
    }

    public static let labelPrefix = OwnLabel.autoscale.keyPrefix
    /// Relative deviation from the target usage within which no scaling happens.
    public static let tolerance = 0.1

    public var replicas: ClosedRange<UInt64>
    /// Target average usage per task; nil ignores the metric.
    public var nanoCPUs: Int64?
    public var memoryBytes: Int64?
    /// Target requests a second per task, through the front door.
    public var requests: Int64?
    /// Replicas are removed only after there have been too many for this long.
    public var downAfter: Duration

    /// - Parameter task: percentages refer to its limits, or to its reservations if it has no limits.
    /// - Returns: nil for a service without autoscaling labels.
    public init?(labels: [String: String], task: TaskSpec) throws(Fault) {
        let own = labels.filter { $0.key.hasPrefix(AutoscaleRule.labelPrefix) }
        if own.isEmpty { return nil }
        let known = Label.allCases.map(\.name)
        if let unknown = own.keys.filter({ !known.contains($0) }).min() {
            throw Fault(label: nil, text: "\(unknown) is not known: there are \(known.joined(separator: ", "))")
        }
        let texts = Dictionary(
            uniqueKeysWithValues: Label.allCases.compactMap { label in own[label.name].map { (label, $0) } })
        let least = try AutoscaleRule.count(.minimum, texts) ?? 1
        guard let most = try AutoscaleRule.count(.maximum, texts) else {
            throw Fault(label: nil, text: "max is missing: how many replicas there may be")
        }
        guard least <= most else { throw Fault(label: .maximum, text: "\(most) is below min, which is \(least)") }
        replicas = least...most
        nanoCPUs = try Metric.cpu.target(texts[.cpu], task)
        memoryBytes = try Metric.memory.target(texts[.memory], task)
        if let text = texts[.requests] {
            guard let rate = UInt32(text.hasSuffix("/s") ? text.dropLast(2) : text[...]), rate > 0 else {
                throw Fault(label: .requests, text: "\"\(text)\" is not a rate for each task, such as 100/s")
            }
            requests = Int64(rate)
        }
        guard nanoCPUs != nil || memoryBytes != nil || requests != nil else {
            throw Fault(
                label: nil,
                text: "cpu, memory or requests is missing: the target for each task, such as cpu 70% of its limit")
        }
        downAfter = ModelLimits.autoscaleDownAfter
        if let text = texts[.downAfter] {
            guard let duration = Duration(goNotation: text), duration <= ModelLimits.autoscaleDownAfterMaximum else {
                throw Fault(label: .downAfter, text: "\"\(text)\" is not a duration of at most 1h, such as 5m")
            }
            downAfter = duration
        }
    }

    private static func count(_ label: Label, _ texts: [Label: String]) throws(Fault) -> UInt64? {
        guard let text = texts[label] else { return nil }
        guard let count = UInt64(text), count > 0 else {
            throw Fault(label: label, text: "\"\(text)\" is not a number of replicas from 1 on")
        }
        return count
    }
}

/// A resource that autoscaling measures, and the parsing of its target.
private enum Metric {
    case cpu, memory

    private var label: AutoscaleRule.Label { self == .cpu ? .cpu : .memory }
    private var subject: String { self == .cpu ? "processors" : "memory" }
    private var example: String { self == .cpu ? "0.5" : "256M" }
    private var least: Int64 { self == .cpu ? ModelLimits.autoscaleNanoCPUs : ModelLimits.autoscaleMemoryBytes }

    private func amount(_ text: String) -> Int64? {
        self == .cpu ? Int64(decimal: text, times: 1_000_000_000) : Int64(dockerSize: text)
    }

    /// Parses a percentage such as `70%` of the task's limit or reservation, or an absolute amount per task.
    func target(_ text: String?, _ task: TaskSpec) throws(AutoscaleRule.Fault) -> Int64? {
        guard let text else { return nil }
        let limit = self == .cpu ? task.limits.nanoCPUs : task.limits.memoryBytes
        let reservation = self == .cpu ? task.reservations.nanoCPUs : task.reservations.memoryBytes
        func fault(_ reason: String) -> AutoscaleRule.Fault {
            AutoscaleRule.Fault(label: label, text: "\"\(text)\" \(reason)")
        }
        let target: Int64
        if text.hasSuffix("%") {
            guard let percent = Int64(text.dropLast()), (1...1000).contains(percent) else {
                throw fault("is not a percentage such as 70%")
            }
            let whole = limit > 0 ? limit : reservation
            guard whole > 0 else {
                throw fault(
                    "is a share of what a task may use, and the service has neither a limit nor a reservation of \(subject): "
                        + "give one, or here an amount for each task, such as \(example)")
            }
            target = max(1, Int64(clamping: Int128(whole) * Int128(percent) / 100))
        } else {
            guard let amount = amount(text), amount >= least else {
                throw fault("is neither a percentage such as 70% nor an amount for each task, such as \(example)")
            }
            target = amount
        }
        if limit > 0, Double(target) * (1 + AutoscaleRule.tolerance) > Double(limit) {
            throw fault(
                "is above 90% of the tasks' limit of \(subject): their usage could never trigger "
                    + "a scale-up; lower the target or raise the limit"
            )
        }
        return target
    }
}

/// The latest change that autoscaling made to a service's replica count.
public struct AutoscaleStatus: Hashable, Sendable {
    /// The count that a user last requested. Repeating it, as an unchanged compose file does, is not a new request.
    public var asked: UInt64
    public var changedAt: Timestamp
    /// Human-readable description of the change and its reason.
    public var message: String

    public init(asked: UInt64, changedAt: Timestamp, message: String) {
        self.asked = asked
        self.changedAt = changedAt
        self.message = message
    }
}

extension AutoscaleStatus: StructMessage {
    public static let blank = AutoscaleStatus(asked: 0, changedAt: .zero, message: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "asked", &asked)
        try coder.field(2, "changed_at", &changedAt)
        try coder.field(3, "message", &message)
    }
}

/// A task's recent resource usage, as reported by its agent.
public struct TaskUsage: Hashable, Sendable {
    public var task: TaskID
    /// Average usage in billionths of a CPU.
    public var nanoCPUs: Int64
    /// Excludes memory that the kernel can reclaim immediately.
    public var memoryBytes: Int64

    public init(task: TaskID, nanoCPUs: Int64, memoryBytes: Int64) {
        self.task = task
        self.nanoCPUs = nanoCPUs
        self.memoryBytes = memoryBytes
    }
}

extension TaskUsage: StructMessage {
    public static let blank = TaskUsage(task: TaskID(value: 0), nanoCPUs: 0, memoryBytes: 0)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "task", &task)
        try coder.field(2, "nano_cpus", &nanoCPUs)
        try coder.field(3, "memory_bytes", &memoryBytes)
    }
}

extension ServiceSpec {
    /// Whether the replica count is derived from the resource usage of the tasks.
    public var isAutoscaled: Bool { mode.kind == .replicated && labels[AutoscaleRule.Label.maximum.name] != nil }

    /// Nil if the service is not autoscaled. Ignores errors, because stored specs have been validated.
    public var autoscaling: AutoscaleRule? {
        isAutoscaled ? try? AutoscaleRule(labels: labels, task: task) : nil
    }

    /// Returns this earlier spec with the replica count of `present`, if both are autoscaled. A present count of zero
    /// is not kept, so that the service starts again.
    public func keepingReplicas(of present: ServiceSpec) -> ServiceSpec {
        guard isAutoscaled, present.isAutoscaled, case .replicated(let count) = present.mode, count > 0 else {
            return self
        }
        var spec = self
        spec.mode = present.mode
        return spec
    }
}
