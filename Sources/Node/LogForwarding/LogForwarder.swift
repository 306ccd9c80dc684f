import ClusterModel
import ContainerRuntime
import Glibc
import LinuxSystem
import Logging
import Primitives
import SettingParsers
import Synchronization

/// Sends one container's log to a collector, in order, resuming at the saved position.
///
/// The container is never blocked: while the collector is unreachable, lines wait in the log. Lines that are rotated
/// away meanwhile are lost, with a warning.
struct LogForwarder: Sendable {
    let settings: LogSettings
    let source: LogSource
    let lines: ContainerLog
    let hostname: String
    let log: Logger
    let progress: Progress

    /// Tracks when the collector last accepted lines.
    final class Progress: Sendable {
        private let state = Mutex((last: Clock.now, isSending: false))

        /// Nil during a send, which has its own timeout.
        var idleSince: Instant? { state.withLock { $0.isSending ? nil : $0.last } }
        fileprivate func begin() { state.withLock { $0.isSending = true } }
        fileprivate func end(isTaken: Bool) { state.withLock { $0 = (isTaken ? Clock.now : $0.last, false) } }
    }

    /// Runs until the container has exited and all its lines are sent, or until cancelled.
    func run() async {
        var mark = SentMark(path: lines.markPath)
        // Avoid scanning the possibly large log of an exited container that was already sent.
        if let next = mark.next, (try? await lines.isOver(since: next)) == true { return }
        var connection: (any CollectorConnection)?
        let encoder = encoder()
        var pieces = LinePieces(containerID: source.containerID)
        let start = mark.next
        var iterator = lines.entries(since: start, follow: true).makeAsyncIterator()
        do {
            sending: while let batch = try await iterator.nextBatch() {
                for entry in batch {
                    guard let gap = entry.gap else { continue }
                    log.warning(
                        "the log of container \(source.containerName) reaches \(name) with a gap at \(entry.time.rfc3339): \(gap)"
                    )
                }
                // The first pieces of a long line may have been sent before.
                let entries = batch.filter { $0.gap == nil && $0.time >= start ?? .zero }
                if entries.isEmpty { continue }
                // Send datagrams one line at a time, so that a retry repeats only the failed one.
                let count = isDatagram ? 1 : entries.count
                for start in stride(from: 0, to: entries.count, by: count) {
                    let part = entries[start..<(start + count)]
                    let messages = part.flatMap { encoder.encode(pieces.line($0)) }
                    guard await deliver(messages, &connection) else { break sending }
                    mark.note(part[part.endIndex - 1].time)
                }
            }
        } catch is CancellationError {
            // The next run resumes from the mark.
        } catch { log.error("lines of container \(source.containerName) go no further to \(name): \(error)") }
        mark.write()
        await connection?.close()
    }

    /// Retries until the messages are sent; returns false if cancelled.
    private func deliver(_ messages: [[UInt8]], _ connection: inout (any CollectorConnection)?) async -> Bool {
        var backoff = ForwardingLimits.retry
        var isSaid = false
        while !Task.isCancelled {
            do {
                if connection == nil { connection = try await connect() }
                progress.begin()
                try await connection?.send(messages)
                progress.end(isTaken: true)
                if isSaid { log.info("lines of container \(source.containerName) go to \(name) again") }
                return true
            } catch {
                progress.end(isTaken: false)
                await connection?.close()
                connection = nil
                if !isSaid { log.warning("lines of container \(source.containerName) wait for \(name): \(error)") }
                isSaid = true
                try? await Clock.sleep(for: backoff.next())
            }
        }
        return false
    }

    // MARK: The collector

    private static let localSyslog = ["/dev/log", "/var/run/syslog", "/var/run/log"]
    private static let journal = "/run/systemd/journal/socket"

    private var name: String {
        switch settings.destination {
        case .file, .nowhere: "nowhere"
        case .syslog(let syslog): syslog.address?.text ?? "this machine's syslog"
        case .gelf(let gelf): gelf.address.text
        case .fluentd(let fluentd): fluentd.address.text
        case .journald: "the journal"
        }
    }

    /// Whether each message is sent as its own datagram.
    private var isDatagram: Bool {
        let address: CollectorAddress? =
            switch settings.destination {
            case .syslog(let syslog): syslog.address
            case .gelf(let gelf): gelf.address
            case .fluentd(let fluentd): fluentd.address
            case .journald, .file, .nowhere: nil
            }
        return switch address {
        case .udp, .unixDatagram, nil: true
        case .tcp, .tls, .unix: false
        }
    }

    private func connect() async throws(Failure) -> any CollectorConnection {
        switch settings.destination {
        case .file, .nowhere: throw Failure(.internal, "container \(source.containerID) has no collector")
        case .syslog(let syslog):
            let local = LogForwarder.localSyslog.first(where: File.exists) ?? LogForwarder.localSyslog[0]
            return try await Collectors.connect(to: syslog.address ?? .unixDatagram(path: local), tls: syslog.tls)
        case .gelf(let gelf): return try await Collectors.connect(to: gelf.address, tls: nil)
        case .fluentd(let fluentd): return try await Collectors.connect(to: fluentd.address, tls: nil)
        case .journald: return try await Collectors.connect(to: .unixDatagram(path: LogForwarder.journal), tls: nil)
        }
    }

    private func encoder() -> any LineEncoder {
        let attributes = settings.attributes
        let tag = source.expanded(attributes.tag ?? "{{.ID}}")
        let extra = StoredAttributes(path: lines.attributesPath).load {
            attributes.chosen(labels: source.labels, environment: source.environment)
        }
        switch settings.destination {
        case .syslog(let syslog):
            var framing = isDatagram ? SyslogEncoder.Framing.none : .newline
            if case .tls = syslog.address, syslog.format == .rfc5424 || syslog.format == .rfc5424micro {
                framing = .length
            }
            return SyslogEncoder(
                facility: syslog.facility, format: syslog.format, framing: framing, tag: tag,
                machine: SendingMachine(hostname: hostname, pid: getpid()))
        case .gelf(let gelf):
            return GELFEncoder(settings: gelf, tag: tag, source: source, extra: extra, hostname: hostname)
        case .fluentd(let fluentd):
            return FluentdEncoder(
                tag: tag, hasSubSecondPrecision: fluentd.hasSubSecondPrecision, source: source, extra: extra)
        case .journald, .file, .nowhere: return JournalEncoder(tag: tag, source: source, extra: extra)
        }
    }
}

/// The position up to which a log was sent, stored in a file next to it.
private struct SentMark {
    let path: String
    private var last: Timestamp?
    private var writtenAt = Clock.now

    init(path: String) {
        self.path = path
        last = (try? File.readText(path)).flatMap { Int64($0) }.map { Timestamp(nanoseconds: $0) }
    }

    /// The earliest time of a line that is still to be sent. Times in a log strictly increase.
    var next: Timestamp? { last.map { Timestamp(nanoseconds: $0.nanoseconds + 1) } }

    mutating func note(_ time: Timestamp) {
        last = time
        if Clock.now >= writtenAt + ForwardingLimits.markPeriod { write() }
    }

    /// Best effort: without the file, lines are at worst sent twice after a daemon restart.
    mutating func write() {
        writtenAt = Clock.now
        guard let last else { return }
        try? File.replace(path, with: Array(String(last.nanoseconds).utf8), isDurable: false)
    }
}

/// The labels and environment variables sent with a container's lines. They are stored next to its log, because a
/// restarted daemon no longer knows the container's environment.
private struct StoredAttributes {
    let path: String

    func load(else choose: () -> [String: String]) -> [String: String] {
        if let text = try? File.readText(path) {
            let parts = text.split(separator: "\0", omittingEmptySubsequences: false).map(String.init)
            let pairs = stride(from: 0, to: parts.count - 1, by: 2).map { (parts[$0], parts[$0 + 1]) }
            return Dictionary(pairs) { first, _ in first }
        }
        let chosen = choose()
        let text = chosen.sorted { $0.key < $1.key }.map { "\($0.key)\0\($0.value)\0" }.joined()
        // Best effort: without the file, they are selected again from the data available then.
        try? File.replace(path, with: Array(text.utf8), isDurable: false)
        return chosen
    }
}
