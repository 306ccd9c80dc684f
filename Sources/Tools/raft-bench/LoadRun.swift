import Glibc
import NIOCore

/// A run with a number of clients, each of which writes again as soon as its last write is acknowledged.
struct LoadRun: Sendable {
    var clients: Int
    var warmup: TimeAmount
    var measured: TimeAmount
    var valueBytes: Int
    var prefix: String

    func perform(_ peer: RaftBench.Peer, _ connector: Connector) async throws -> LoadReport {
        let before = LoadCPUTime.now
        // Each client starts writing once it is connected. The warm-up is longer than it takes all to connect.
        let finished = try await withThrowingTaskGroup(of: EventLoopFuture<ClientReport>.self) { group in
            for number in 0..<clients {
                group.addTask {
                    let client = ClientSettings(run: self, number: number)
                    let value = client.value
                    switch peer {
                    case .swarm:
                        return try await LoadClient.connect(client, connector) { ConfigConversation(value: value) }
                    case .ping:
                        return try await LoadClient.connect(client, connector) { ConfigConversation(value: nil) }
                    case .etcd: return try await LoadClient.connect(client, connector) { PutConversation(value: value) }
                    }
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        var reports: [ClientReport] = []
        for future in finished { reports.append(try await future.get()) }
        return LoadReport(
            reports.sorted { $0.client < $1.client }, prefix: prefix, seconds: Double(measured.nanoseconds) / 1e9,
            cpuSeconds: LoadCPUTime.now - before)
    }
}

struct ClientSettings: Sendable {
    var run: LoadRun
    var number: Int

    /// Incompressible bytes, the same in every run.
    var value: [UInt8] {
        var state = UInt64(truncatingIfNeeded: number) &* 0x9e37_79b9_7f4a_7c15 | 1
        return (0..<run.valueBytes).map { _ in
            state ^= state << 13
            state ^= state >> 7
            state ^= state << 17
            return UInt8(truncatingIfNeeded: state >> 32)
        }
    }

    func name(_ sequence: Int) -> String { "\(run.prefix)-\(number)-\(sequence)" }
}

/// The results of one client.
struct ClientReport: Sendable {
    var client: Int
    /// Latency in microseconds of each write acknowledged during the measurement.
    var latencies: [UInt32] = []
    var acknowledged = 0
    /// The highest acknowledged sequence number. All lower ones were acknowledged too, except for those in ``failed``.
    var lastAcknowledged = 0
    /// Sequence numbers that were rejected or never answered, so their outcome is unknown.
    var failed: [Int] = []
    var firstFailure: String?
}

/// The timing and results of one client.
struct ClientJournal {
    /// How long to wait for responses after the run. A manager responds within 20 s even without a leader.
    private static let patience = TimeAmount.seconds(30)

    private(set) var report: ClientReport
    private var measureFrom: NIODeadline
    private var end: NIODeadline
    private var sentAt = NIODeadline.now()
    private(set) var sequence = 0
    private var waits = false
    private var hasEnded = false

    init(_ settings: ClientSettings) {
        report = ClientReport(client: settings.number)
        measureFrom = .now() + settings.run.warmup
        end = measureFrom + settings.run.measured
    }

    /// The deadline for outstanding responses.
    var givesUp: NIODeadline { end + Self.patience }

    mutating func sends() -> Int {
        sequence += 1
        waits = true
        sentAt = .now()
        return sequence
    }

    /// - Returns: whether another write is due.
    mutating func answered(failure: String?) -> Bool {
        let now = NIODeadline.now()
        waits = false
        if let failure {
            fail(failure)
        } else {
            report.acknowledged += 1
            report.lastAcknowledged = sequence
            if now >= measureFrom, now < end {
                report.latencies.append(UInt32(clamping: (now - sentAt).nanoseconds / 1000))
            }
        }
        return now < end && !hasEnded
    }

    /// Ends the client: no more responses arrive, and nothing more is sent.
    mutating func ends(because reason: String) {
        // A client that never sent a write counts as a failure too.
        if waits || sequence == 0 { fail(reason) }
        waits = false
        hasEnded = true
    }

    private mutating func fail(_ reason: String) {
        report.failed.append(sequence)
        report.firstFailure = report.firstFailure ?? reason
    }
}

/// The combined results of all clients of a run.
struct LoadReport {
    private var latencies: [UInt32]
    private var acknowledged: Int
    private var failures: Int
    private var firstFailure: String?
    private var prefix: String
    /// Per client, the last acknowledged and the failed sequence numbers. Names are `prefix-client-sequence`.
    private var byClient: String
    private var seconds: Double
    private var cpuSeconds: Double

    /// - Parameter reports: the reports of all clients, in order.
    init(_ reports: [ClientReport], prefix: String, seconds: Double, cpuSeconds: Double) {
        latencies = reports.flatMap(\.latencies).sorted()
        acknowledged = reports.reduce(0) { $0 + $1.acknowledged }
        failures = reports.reduce(0) { $0 + $1.failed.count }
        byClient = reports.map { "[\($0.lastAcknowledged),\($0.failed)]" }.joined(separator: ",")
        self.prefix = prefix
        firstFailure = reports.compactMap(\.firstFailure).first
        self.seconds = seconds
        self.cpuSeconds = cpuSeconds
    }

    private func milliseconds(_ share: Double) -> String {
        guard !latencies.isEmpty else { return "null" }
        let index = min(latencies.count - 1, Int(share * Double(latencies.count)))
        return rounded(Double(latencies[index]) / 1000)
    }

    private func rounded(_ value: Double) -> String { "\((value * 100).rounded() / 100)" }

    func json(peer: String, clients: Int) -> String {
        let members = [
            "\"peer\":\"\(peer)\"", "\"clients\":\(clients)",
            "\"per_s\":\(Int(Double(latencies.count) / seconds))", "\"p50_ms\":\(milliseconds(0.5))",
            "\"p99_ms\":\(milliseconds(0.99))", "\"max_ms\":\(milliseconds(1))", "\"acknowledged\":\(acknowledged)",
            "\"failures\":\(failures)", "\"prefix\":\"\(prefix)\"", "\"by_client\":[\(byClient)]",
            "\"client_cpu_s\":\(rounded(cpuSeconds))",
            "\"first_failure\":\(firstFailure.map { "\"\(String($0.filter { $0 != "\"" && $0 != "\\" && !$0.isNewline }.prefix(200)))\"" } ?? "null")",
        ]
        return "{" + members.joined(separator: ",") + "}"
    }
}

/// Processor time of this process, in seconds.
enum LoadCPUTime {
    static var now: Double {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }
}
