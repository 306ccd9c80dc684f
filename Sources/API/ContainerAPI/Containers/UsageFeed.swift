import EnginePorts
import LinuxSystem
import NIOCore
import Primitives

/// Streams container stats to all subscribers. Containers are sampled together once per second, and subscribers of the
/// same container share each encoded line.
actor UsageFeed {
    private struct Followed {
        /// The container's name when the last subscriber joined.
        var name = ""
        /// nil until the first sample.
        var last: UsageReading?
        var firstLook = ContinuousClock.now
        var readers: [Int: AsyncStream<ByteBuffer>.Continuation] = [:]
    }

    private let makeMeter: @Sendable () -> any UsageMeter
    private let pause: Duration
    /// Keyed by container id.
    private var followed: [String: Followed] = [:]
    private var lastReader = 0
    /// The meter and the task exist only while there are subscribers.
    private var meter: (any UsageMeter)?
    private var work: Task<Void, Never>?

    /// - Parameter pause: the sampling interval.
    init(pause: Duration = EngineLimits.statsPause, _ makeMeter: @escaping @Sendable () -> any UsageMeter) {
        self.pause = pause
        self.makeMeter = makeMeter
    }

    /// Yields one line per second until the container is removed. For a running container the first line needs two
    /// samples.
    ///
    /// - Parameter id: 64 hexadecimal digits.
    func lines(of id: String, named name: String) async -> AsyncStream<ByteBuffer> {
        // A slow subscriber gets only the newest line.
        let (lines, reader) = AsyncStream.makeStream(of: ByteBuffer.self, bufferingPolicy: .bufferingNewest(1))
        lastReader += 1
        let number = lastReader
        reader.onTermination = { [weak self] _ in Task { await self?.end(number, of: id) } }
        let isNew = followed[id] == nil
        followed[id, default: Followed()].readers[number] = reader
        followed[id]?.name = name
        if isNew { await look(at: [id]) }
        if work == nil { work = Task { await sampleRepeatedly() } }
        return lines
    }

    private func end(_ reader: Int, of id: String) {
        followed[id]?.readers[reader] = nil
        if followed[id]?.readers.isEmpty == true { forget(id) }
    }

    private func forget(_ id: String) {
        followed[id] = nil
        meter?.forget(id)
    }

    private func sampleRepeatedly() async {
        while !followed.isEmpty {
            try? await Clock.sleep(for: pause)
            // Skip containers first sampled less than half an interval ago: rates over so short a time are inaccurate.
            let latest = ContinuousClock.now - pause / 2
            await look(at: followed.filter { $0.value.firstLook <= latest }.keys.sorted())
        }
        meter = nil
        work = nil
    }

    private func look(at ids: [String]) async {
        if ids.isEmpty { return }
        let meter = meter ?? makeMeter()
        self.meter = meter
        for (id, reading) in zip(ids, await meter.read(ids)) { take(reading, of: id) }
    }

    private func take(_ reading: UsageReading, of id: String) {
        guard let container = followed[id] else { return forget(id) }
        guard let json = UsageText(id: id, name: container.name).json(reading, after: container.last) else {
            forget(id)
            for reader in container.readers.values { reader.finish() }
            return
        }
        followed[id]?.last = reading
        // The first sample has nothing to compare with, and clients would show nothing for it.
        if container.last == nil, case .running = reading { return }
        let line = ByteBuffer(bytes: json + [UInt8(ascii: "\n")])
        for reader in container.readers.values { reader.yield(line) }
    }
}
