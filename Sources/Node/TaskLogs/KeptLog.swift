package import ClusterModel
package import NodeExchange
package import Primitives

/// The limits of the logs that outlive their containers. `docs/cluster/monitoring.md` names them.
public enum KeptLogLimits {
    static let age = Duration.seconds(7 * 86_400)
    /// Only the end of a longer log is kept.
    package static let taskBytes = 1 << 20
    static let buildBytes = 8 << 20
    /// The limits of one service's logs on a node, or of one image's builds.
    static let seriesLogs = 200
    static let seriesBytes = 16 << 20
    static let nodeLogs = 1000
    public static let nodeBytes = 64 << 20
    /// The collector leaves this much on a nearly full disk, and on a full one.
    public static let tightDiskBytes = 8 << 20
    public static let fullDiskBytes = 1 << 20
    /// A task that ends like its predecessor within this time repeats it.
    static let repetitionWindow = Duration.seconds(600)
    static let nameBytes = 256
    static let headerBytes = 2048
    static let buildLineBytes = 15 << 10
}

/// Describes the log of an ended task or of a build.
package struct KeptLog: Hashable, Sendable {
    /// Random for a build.
    package var id = TaskID(value: 0)
    /// Nil for a build.
    var service: ServiceID?
    package var stack = ""
    /// The name of the service or image.
    package var series = ""
    var slot = ""
    /// The service's version; 0 for jobs, where it differs in each run.
    var version: UInt64 = 0
    var hasFailed = false
    var began = Timestamp.zero
    package var ended = Timestamp.zero
    var isRepetition = false
    /// The file's size, which its header does not contain.
    var bytes = 0

    package init(
        id: TaskID = TaskID(value: 0), service: ServiceID? = nil, stack: String = "", series: String = "",
        slot: String = "", version: UInt64 = 0, hasFailed: Bool = false, began: Timestamp = .zero,
        ended: Timestamp = .zero, bytes: Int = 0
    ) {
        self.id = id
        self.service = service
        self.stack = stack
        self.series = series
        self.slot = slot
        self.version = version
        self.hasFailed = hasFailed
        self.began = began
        self.ended = ended
        self.bytes = bytes
    }

    package var name: String { slot.isEmpty ? series : "\(series).\(slot)" }

    package func isSelected(by wanted: KeptLogSelection) -> Bool {
        let isOfStack = !stack.isEmpty && stack == wanted.stack
        guard let service else { return wanted.isOfBuilds && isOfStack }
        if wanted.isOfBuilds || wanted.foreignServices.contains(service) { return false }
        if let only = wanted.onlyService, only != service { return false }
        return wanted.services.contains(service) || isOfStack && began >= wanted.stackSince
    }
}

extension KeptLog: StructMessage {
    package static let blank = KeptLog()

    package mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "id", &id)
        try coder.field(2, "service", &service)
        try coder.field(3, "stack", &stack)
        try coder.field(4, "series", &series)
        try coder.field(5, "slot", &slot)
        try coder.field(6, "version", &version)
        try coder.field(7, "has_failed", &hasFailed)
        try coder.field(8, "began", &began)
        try coder.field(9, "ended", &ended)
        try coder.field(10, "is_repetition", &isRepetition)
    }
}

/// Decides which logs a node keeps. Repetitions go first, so that the first crash of a loop outlasts all later ones, and
/// the largest series gives way, so that one service cannot displace the others. Pure.
struct KeptLogIndex: Sendable {
    /// The logs by stack and series, oldest first.
    private var series: [[String]: [KeptLog]] = [:]

    var logs: [KeptLog] { series.values.flatMap(\.self) }

    func isRepetition(_ log: KeptLog) -> Bool {
        guard let last = series[[log.stack, log.series]]?.last(where: { $0.ended <= log.ended }) else { return false }
        return (last.service, last.version, last.hasFailed) == (log.service, log.version, log.hasFailed)
            && log.ended - last.ended < KeptLogLimits.repetitionWindow
    }

    mutating func add(_ log: KeptLog) {
        let place = series[[log.stack, log.series]]?.count { $0.ended <= log.ended } ?? 0
        series[[log.stack, log.series], default: []].insert(log, at: place)
    }

    /// - Returns: the logs that it has dropped.
    mutating func trim(toBytes limit: Int, now: Timestamp) -> [KeptLog] {
        var dropped: [KeptLog] = []
        for key in Array(series.keys) {
            while let logs = series[key] {
                if now - logs[0].ended > KeptLogLimits.age {
                    dropped.append(drop(0, of: key))
                } else if logs.count > KeptLogLimits.seriesLogs || logs.bytes > KeptLogLimits.seriesBytes {
                    dropped.append(drop(logs.leastUseful, of: key))
                } else {
                    break
                }
            }
        }
        while true {
            let isTooLarge = series.values.reduce(0) { $0 + $1.bytes } > limit
            func weight(_ logs: [KeptLog]) -> (Int, Duration) {
                (isTooLarge ? logs.bytes : logs.count, now - logs[0].ended)
            }
            guard isTooLarge || series.values.reduce(0, { $0 + $1.count }) > KeptLogLimits.nodeLogs,
                let largest = series.max(by: { weight($0.value) < weight($1.value) })
            else { return dropped }
            dropped.append(drop(largest.value.leastUseful, of: largest.key))
        }
    }

    private mutating func drop(_ index: Int, of key: [String]) -> KeptLog {
        defer { if series[key]?.isEmpty == true { series[key] = nil } }
        return series[key, default: []].remove(at: index)
    }
}

extension [KeptLog] {
    fileprivate var bytes: Int { reduce(0) { $0 + $1.bytes } }

    /// The oldest repetition in the older half, or else its oldest log without a failure, or else the oldest.
    fileprivate var leastUseful: Int {
        let older = prefix(count / 2 + 1)
        return older.firstIndex(where: \.isRepetition) ?? older.firstIndex { !$0.hasFailed } ?? 0
    }
}
