public import Primitives

/// When and how a volume is backed up. Read from the volume's labels in a service's mount, which every client passes
/// through, and whose change replaces no task.
public struct BackupPolicy: Hashable, Sendable {
    public enum Label: RawRepresentable, Hashable, Sendable, CaseIterable {
        case repository, times, timeZone, keep, before, service, freeze

        public init?(rawValue: String) {
            guard let label = Self.allCases.first(where: { $0.rawValue == rawValue }) else { return nil }
            self = label
        }

        public var rawValue: String {
            switch self {
            case .repository: OwnLabel.backup.name
            case .times: "swarm.backup.at"
            case .timeZone: "swarm.backup.timezone"
            case .keep: "swarm.backup.keep"
            case .before: "swarm.backup.before"
            case .service: "swarm.backup.service"
            case .freeze: "swarm.backup.freeze"
            }
        }
    }

    /// Keeps the last backup of each of the `count` most recent periods that have one.
    public struct KeepRule: Hashable, Sendable {
        public enum Period: String, Hashable, Sendable, CaseIterable {
            /// Each backup is a period of its own.
            case last = ""
            case hourly = "h"
            case daily = "d"
            case weekly = "w"
            case monthly = "m"
            case yearly = "y"
        }

        public var count: UInt32
        public var period: Period
    }

    /// The repository with which a request ends the backups. It is never stored.
    public static let off = "false"

    public static func isLabel(_ name: String) -> Bool { OwnLabel.backup.covers(name) }

    /// A ``BackupRepository/name``.
    public var repository: String
    public var times: CronExpression
    /// A name from the system's time zone database.
    public var timeZone: String
    /// Empty keeps every backup.
    public var keep: [KeepRule]
    /// A shell command that runs in the task before the files are read; empty if there is none.
    public var before: String
    /// The name of the service whose task runs `before`; empty for any that mounts the volume.
    public var service: String
    /// How long containers may be frozen for a backup that shows one moment; zero means that they are never frozen.
    public var freeze: Duration

    /// - Returns: nil for a volume without backups.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public init?(labels: [String: String]) throws(Failure) {
        let own = labels.filter { BackupPolicy.isLabel($0.key) }
        if own.isEmpty { return nil }
        if let unknown = own.keys.filter({ Label(rawValue: $0) == nil }).min() {
            let known = Label.allCases.map(\.rawValue).joined(separator: ", ")
            throw Failure(.invalidArgument, "the label \(unknown) is not one of \(known)")
        }
        let location = own[Label.repository.rawValue] ?? ""
        guard !location.isEmpty else {
            throw Self.refuse(.repository, "a repository is needed, such as s3:s3.amazonaws.com/bucket or /mnt/backup")
        }
        repository = BackupRepository.name(of: location)
        guard location.dropFirst(repository.count).allSatisfy({ $0 == "/" }), location.hasPrefix(repository) else {
            throw Self.refuse(.repository, "a label is no place for a password: write \(repository)")
        }
        do throws(Failure) {
            times = try CronExpression(own[Label.times.rawValue] ?? "0 3 * * *")
        } catch { throw Self.refuse(.times, error.message) }
        timeZone = own[Label.timeZone.rawValue] ?? "UTC"
        keep = try own[Label.keep.rawValue].map(Self.keepRules) ?? []
        before = own[Label.before.rawValue] ?? ""
        service = own[Label.service.rawValue] ?? ""
        if before.isEmpty, !service.isEmpty {
            throw Self.refuse(.service, "it has no effect without \(Label.before.rawValue)")
        }
        // The command leaves files that need no freeze, such as a dump.
        freeze = try own[Label.freeze.rawValue].map(Self.freezeLimit) ?? (before.isEmpty ? ModelLimits.freeze : .zero)
    }

    private static func refuse(_ label: Label, _ text: String) -> Failure { Failure(label: label.rawValue, text) }

    private static func keepRules(_ text: String) throws(Failure) -> [KeepRule] {
        let advice = "write a count with h, d, w, m or y, such as \"7d 4w\", or a count alone for the last backups"
        var rules: [KeepRule] = []
        for word in text.split(whereSeparator: { $0 == " " || $0 == "," }) {
            let digits = word.prefix { $0.isASCII && $0.isNumber }
            guard let count = UInt32(digits), count > 0,
                let period = KeepRule.Period(rawValue: String(word.dropFirst(digits.count)))
            else { throw refuse(.keep, "\"\(word)\" is not a rule: \(advice)") }
            if rules.contains(where: { $0.period == period }) {
                throw refuse(.keep, "\"\(word)\" is the second rule for its period")
            }
            rules.append(KeepRule(count: count, period: period))
        }
        if rules.isEmpty { throw refuse(.keep, "it is empty: \(advice)") }
        return rules
    }

    private static func freezeLimit(_ text: String) throws(Failure) -> Duration {
        if text == "false" { return .zero }
        guard let limit = Duration(goNotation: text), limit >= .zero, limit <= ModelLimits.freezeMaximum else {
            let maximum = ModelLimits.freezeMaximum.inWords
            throw refuse(.freeze, "\"\(text)\" is neither false nor a duration of at most \(maximum), such as 30s")
        }
        return limit
    }
}

/// A volume's ``BackupPolicy/before`` without a repository. It runs before the recovery kit's backup of that volume.
public enum KitDump {
    /// The labels that the kit sets itself.
    public static let kitLabels: [BackupPolicy.Label] = [.times, .timeZone, .keep]

    public static func isStated(in labels: [String: String]) -> Bool {
        labels[BackupPolicy.Label.repository.rawValue] == nil
            && labels[BackupPolicy.Label.before.rawValue]?.isEmpty == false
    }

    /// The labels of a ``BackupPolicy`` with the command. The containers are still frozen by default, because a recovery
    /// starts on the volume's files, and not on a dump.
    public static func policyLabels(_ labels: [String: String], repository: String) -> [String: String] {
        let defaults = [
            BackupPolicy.Label.repository.rawValue: repository,
            BackupPolicy.Label.freeze.rawValue: "\(ModelLimits.freeze.wholeMilliseconds)ms",
        ]
        return labels.merging(defaults) { own, _ in own }
    }
}

extension BackupPolicy {
    /// Checks a volume's labels, which may state a policy, a ``KitDump`` or neither.
    ///
    /// - Returns: whether they state one of the two.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public static func check(_ labels: [String: String]) throws(Failure) -> Bool {
        guard KitDump.isStated(in: labels) else { return try BackupPolicy(labels: labels) != nil }
        if let label = KitDump.kitLabels.first(where: { labels[$0.rawValue] != nil }) {
            throw refuse(label, "it needs a repository in \(Label.repository.rawValue), as a kit has its own schedule")
        }
        return try BackupPolicy(labels: KitDump.policyLabels(labels, repository: "/kit")) != nil
    }
}

/// Keeps a copy of a task's volumes on a second node, where the task continues if its node is lost.
public enum Standby {
    /// A volume label in a service's mount: the time between the copy's refreshes, such as `30s`.
    public static let label = OwnLabel.standby.name
    /// The label's value for no copy.
    public static let off = "false"

    /// The defaults of ``Disconnect`` for a service with a standby copy. A node is down 15 s after its last heartbeat,
    /// so its tasks have the time to notice the loss and to stop before they are replaced.
    public static let stopAfter = Duration.seconds(30)
    public static let replaceAfter = Duration.seconds(40)

    /// - Returns: nil for a volume without a standby copy.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public static func interval(in labels: [String: String]) throws(Failure) -> Duration? {
        guard let text = labels[label], text != off else { return nil }
        let range = ModelLimits.standbyIntervals
        let interval = text == "1d" ? Duration.seconds(86_400) : Duration(goNotation: text)
        guard let interval, range.contains(interval) else {
            throw Failure(
                label: label,
                "\"\(text)\" is not a duration from \(range.lowerBound.inWords) to "
                    + "\(range.upperBound.inWords), such as 30s")
        }
        return interval
    }
}

extension VolumeDefinition {
    /// The labels that ask for backups or a standby copy. They are settings of a service, so a node's volume does not
    /// keep them.
    public var policyLabels: [String: String] {
        labels.isEmpty ? [:] : labels.filter { $0.key == Standby.label || BackupPolicy.isLabel($0.key) }
    }
}

extension ServiceSpec {
    /// The shortest standby interval of its volumes; nil if none has one. Ignores errors, because stored specs have
    /// been validated.
    public var standbyInterval: Duration? {
        task.container.mounts.compactMap { mount in mount.volume.flatMap { try? Standby.interval(in: $0.labels) } }
            .min()
    }

    /// The backup labels of its volumes, by the volumes' names, which may contain placeholders.
    public var backupLabels: [String: [String: String]] {
        var found: [String: [String: String]] = [:]
        for case .volume(let name, _, let definition) in task.container.mounts.lazy.map(\.source)
        where definition.labels[BackupPolicy.Label.repository.rawValue, default: BackupPolicy.off] != BackupPolicy.off {
            found[name] = definition.labels.filter { BackupPolicy.isLabel($0.key) }
        }
        return found
    }

    /// The labels of each ``KitDump``, by the names of the volumes, which may contain placeholders.
    public var kitDumps: [String: [String: String]] {
        var found: [String: [String: String]] = [:]
        for case .volume(let name, _, let definition) in task.container.mounts.lazy.map(\.source)
        where KitDump.isStated(in: definition.labels) {
            found[name] = definition.labels.filter { BackupPolicy.isLabel($0.key) }
        }
        return found
    }
}
