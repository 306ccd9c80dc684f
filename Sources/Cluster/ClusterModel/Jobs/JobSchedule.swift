public import Primitives

/// Looks up a time zone by name, such as `Europe/Berlin`; nil if this machine does not know it.
public typealias TimeZones = @Sendable (String) -> TimeZoneRules?

/// The schedule on which a job runs automatically. Configured with service labels, which every client passes through
/// unchanged.
public struct JobSchedule: Hashable, Sendable {
    /// The policy for a run that is due while the previous one is still active.
    public enum Concurrency: String, Hashable, Sendable, CaseIterable {
        /// Both runs proceed.
        case allow
        /// The new run is skipped.
        case forbid
        /// The previous run is stopped.
        case replace
    }

    public enum Label: String, Hashable, Sendable, CaseIterable {
        case times = "swarm.job.schedule"
        case timeZone = "swarm.job.timezone"
        case concurrency = "swarm.job.concurrency"
        case history = "swarm.job.history"
        case timeout = "swarm.job.timeout"
    }

    /// Whether the name has the prefix of job labels. Unknown labels count too, so that they are rejected.
    public static func isLabel(_ name: String) -> Bool { OwnLabel.job.covers(name) }

    public var times: CronExpression
    /// A name from the system's time zone database, such as `Europe/Berlin`.
    public var timeZone: String
    public var concurrency: Concurrency
    /// Number of earlier runs whose tasks are kept; nil means the cluster's task history limit.
    public var history: UInt64?
    /// The time after which the leader stops a run, including its waits and retries.
    public var timeout: Duration?

    private static let timeouts: ClosedRange<Duration> = .seconds(1) ... .seconds(720 * 3600)

    /// - Returns: nil for a service without a schedule.
    /// - Throws: ``Failure`` `invalidArgument`, naming the label.
    public init?(labels: [String: String]) throws(Failure) {
        let own = labels.filter { JobSchedule.isLabel($0.key) }
        if own.isEmpty { return nil }
        if let unknown = own.keys.filter({ Label(rawValue: $0) == nil }).min() {
            throw Failure(
                .invalidArgument,
                "the label \(unknown) is not one of \(Label.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        func refuse(_ label: Label, _ text: String) -> Failure { Failure(label: label.rawValue, text) }
        guard let text = own[Label.times.rawValue] else {
            let others = own.keys.sorted().joined(separator: ", ")
            throw Failure(.invalidArgument, "\(others) needs the label \(Label.times.rawValue), as 0 3 * * *")
        }
        do throws(Failure) {
            times = try CronExpression(text)
        } catch { throw refuse(.times, error.message) }
        timeZone = own[Label.timeZone.rawValue] ?? "UTC"
        concurrency = .forbid
        if let text = own[Label.concurrency.rawValue] {
            guard let concurrency = Concurrency(rawValue: text) else {
                let choices = Concurrency.allCases.map(\.rawValue).joined(separator: ", ")
                throw refuse(.concurrency, "\"\(text)\" is not one of \(choices)")
            }
            self.concurrency = concurrency
        }
        if let text = own[Label.history.rawValue] {
            guard let history = UInt64(text) else { throw refuse(.history, "\"\(text)\" is not a number of runs") }
            self.history = history
        }
        if let text = own[Label.timeout.rawValue] {
            guard let timeout = Duration(goNotation: text), Self.timeouts.contains(timeout) else {
                throw refuse(.timeout, "\"\(text)\" is not a duration from 1s to 720h, such as 30m")
            }
            self.timeout = timeout
        }
    }
}

extension ServiceSpec {
    /// Nil unless the service is a scheduled job. Ignores errors, because stored specs have been validated.
    public var schedule: JobSchedule? { mode.isJob ? try? JobSchedule(labels: labels) : nil }
}
