/// The combined result of many seeds.
public struct CampaignReport: Sendable {
    /// Why a seed failed. The raw values are exit codes; if several occur, the program exits with the lowest.
    public enum Failure: Int32, Sendable {
        /// A safety invariant was violated.
        case safety = 1
        /// The cluster did not make the required progress after the faults ended.
        case liveness = 2
        /// The program itself crashed.
        case crash = 4
    }

    /// The exit code if a coverage case never occurred.
    public static let incomplete: Int32 = 3
    /// With at least this many seeds, every coverage case must have occurred.
    public static let completeCount: UInt64 = 1_000

    private let count: UInt64
    public private(set) var failures: [Failure] = []
    private var coverage = Coverage()
    private var simulated: Microseconds = 0

    /// - Parameter count: how many seeds are to run.
    public init(count: UInt64) {
        self.count = count
    }

    /// - Parameter counts: the seed's ``Coverage`` counts.
    public mutating func onPassed(seed: UInt64, simulated time: Microseconds, counts: [Int]) {
        simulated += time
        coverage.add(counts)
    }

    public mutating func onFailed(_ failure: Failure) { failures.append(failure) }

    /// The coverage cases that never occurred, if enough seeds ran to expect them.
    public var missing: [String] { count >= Self.completeCount ? coverage.missing : [] }

    /// 0 on success.
    public var exitCode: Int32 {
        failures.map(\.rawValue).min() ?? (missing.isEmpty ? 0 : Self.incomplete)
    }

    /// The coverage table and a summary; the last line is JSON.
    ///
    /// - Parameter seconds: the elapsed real time.
    public func lines(seconds: Double) -> [String] {
        var lines = coverage.lines.map { $0.group.padded(10) + " " + $0.name.padded(28) + " \($0.count)" }
        if !missing.isEmpty { lines.append("never occurred in \(count) seeds: \(missing.joined(separator: ", "))") }
        let hours = Double(simulated) / 3_600_000_000
        lines.append("\(Self.rounded(hours / max(seconds, 0.001))) simulated hours a second of real time")
        lines.append(
            "{\"seeds\":\(count),\"failed\":\(failures.count),\"simulated_hours\":\(Self.rounded(hours)),"
                + "\"seconds\":\(Self.rounded(seconds))}")
        return lines
    }

    private static func rounded(_ value: Double) -> Double { (value * 100).rounded() / 100 }
}

extension String {
    fileprivate func padded(_ width: Int) -> String { self + String(repeating: " ", count: max(1, width - count)) }
}
