import Telemetry

/// The resolver's counters. Its thread writes them, and any thread may read them.
final class NameFigures: Sendable {
    let queries = Counter()
    let forwarded = Counter()
    /// Indexed by response code, the low four bits of the fourth byte (RFC 1035 §4.1.1).
    private let answers = (0..<16).map { _ in Counter() }
    private static let names = ["noerror", "formerr", "servfail", "nxdomain", "notimp", "refused"]

    func noteAnswer(_ message: some RandomAccessCollection<UInt8>) {
        if let byte = message.dropFirst(3).first { answers[Int(byte & 0x0f)].add() }
    }

    /// The counters by metric name.
    var values: [String: UInt64] {
        var values = ["dns_queries": queries.value, "dns_forwarded": forwarded.value]
        for (name, counter) in zip(NameFigures.names, answers) { values["dns_answers_" + name] = counter.value }
        values["dns_answers_other"] = answers.dropFirst(NameFigures.names.count).reduce(0) { $0 + $1.value }
        return values
    }
}
