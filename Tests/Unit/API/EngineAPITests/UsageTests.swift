import DockerSchema
import LinuxSystem
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import ContainerAPI
@testable import EnginePorts

/// Container resource usage, as `GET /containers/{id}/stats` reports it.
@Suite struct UsageTests {
    private static func usage(_ first: UInt64) -> ContainerUsage {
        var usage = ContainerUsage()
        usage.time = Timestamp(nanoseconds: 1_790_000_000_000_000_000) + .seconds(Int64(first))
        (usage.cpuNanoseconds, usage.userNanoseconds, usage.systemNanoseconds) = (first, first + 1, first + 2)
        (usage.throttledPeriods, usage.throttledNanoseconds, usage.periods) = (first + 3, first + 4, first + 20)
        (usage.machineCPUNanoseconds, usage.onlineCPUs) = (first + 5, 2)
        (usage.memoryBytes, usage.memoryLimitBytes) = (first + 6, .max)
        usage.memoryDetails = ["total_rss": 7, "anon": 0, "cache": 1234]
        (usage.processes, usage.processLimit) = (first + 8, first + 9)
        usage.devices = [.init(major: 8, minor: 0, readBytes: 10, writtenBytes: 11)]
        usage.interfaces = ["eth1", "eth0"].map { .init(name: $0) }
        usage.interfaces[1].receivedBytes = 12
        usage.interfaces[1].receivedPackets = 13
        usage.interfaces[1].receiveErrors = 14
        usage.interfaces[1].receiveDrops = 15
        usage.interfaces[1].sentBytes = 16
        usage.interfaces[1].sentPackets = 17
        usage.interfaces[1].sendErrors = 18
        usage.interfaces[1].sendDrops = 19
        return usage
    }

    private let text = UsageText(id: "ab", name: "a\"b")

    private func stats(_ reading: UsageReading, after former: UsageReading? = nil) throws -> Docker.ContainerStats {
        let json = try #require(text.json(reading, after: former))
        let stats = try DockerJSON.decode(Docker.ContainerStats.self, from: json)
        // The JSON has exactly the schema's fields, in the same order.
        #expect(try DockerJSON.encode(stats) == json)
        return stats
    }

    @Test func theCustomStatsEncoderMatchesTheSchema() throws {
        let stats = try stats(.running(Self.usage(100)), after: .running(Self.usage(50)))
        #expect(stats.id == "ab" && stats.name == "/a\"b")
        #expect(stats.read == "2026-09-21T14:15:00.000000000Z" && stats.preread == "2026-09-21T14:14:10.000000000Z")
        for (processor, first) in [(stats.cpu_stats, UInt64(100)), (stats.precpu_stats, 50)] {
            let usage = processor.cpu_usage
            #expect(
                [usage.total_usage, usage.usage_in_usermode, usage.usage_in_kernelmode] == [
                    first, first + 1, first + 2,
                ])
            #expect(processor.throttling_data.periods == first + 20)
            #expect(processor.throttling_data.throttled_periods == first + 3)
            #expect(processor.throttling_data.throttled_time == first + 4)
            #expect(processor.system_cpu_usage == first + 5 && processor.online_cpus == 2)
        }
        #expect(stats.memory_stats.usage == 106 && stats.memory_stats.limit == .max)
        #expect(stats.memory_stats.stats == ["total_rss": 7, "anon": 0, "cache": 1234])
        #expect(stats.pids_stats == Docker.ProcessCounts(current: 108, limit: 109))
        #expect(stats.blkio_stats.io_service_bytes_recursive.map(\.op) == ["read", "write"])
        #expect(stats.blkio_stats.io_service_bytes_recursive.map(\.value) == [10, 11])
        let interface = try #require(stats.networks?["eth0"])
        #expect(
            [interface.rx_bytes, interface.rx_packets, interface.rx_errors, interface.rx_dropped] == [12, 13, 14, 15])
        #expect(
            [interface.tx_bytes, interface.tx_packets, interface.tx_errors, interface.tx_dropped] == [16, 17, 18, 19])
        #expect(stats.networks?["eth1"] == Docker.InterfaceStats())
    }

    @Test func unknownValuesAreOmitted() throws {
        #expect(try stats(.resting, after: .running(Self.usage(1))) == Docker.ContainerStats(id: "ab", name: "/a\"b"))
        let first = try stats(.running(ContainerUsage()), after: .resting)
        #expect(first.networks == nil && first.pids_stats.limit == nil && first.precpu_stats == Docker.CPUStats())
        #expect(first.preread == Docker.ContainerState.never && first.memory_stats.stats == [:])
        #expect(text.json(.gone, after: nil) == nil)
    }

    @Test(.timeLimit(.minutes(1))) func followersOfOneContainerGetTheSameSamples() async throws {
        let meter = ScriptedMeter()
        let feed = UsageFeed(pause: .milliseconds(1)) { meter }
        meter.next.yield(.running(Self.usage(50)))
        var (one, other) = (
            await feed.lines(of: "ab", named: "web").makeAsyncIterator(),
            await feed.lines(of: "ab", named: "web").makeAsyncIterator()
        )
        // The first sample has no predecessor to compare with.
        meter.next.yield(.running(Self.usage(100)))
        for (reading, former) in [(UInt64?(100), UInt64(50)), (nil, 0)] {
            let (line, same) = (await one.next(), await other.next())
            #expect(line == same)
            let bytes = try #require(line).readableBytesView
            let stats = try DockerJSON.decode(Docker.ContainerStats.self, from: bytes)
            #expect(stats.cpu_stats.cpu_usage.total_usage == reading ?? 0)
            #expect(stats.precpu_stats.cpu_usage.total_usage == former)
            #expect((stats.memory_stats.usage == nil) == (reading == nil))
            meter.next.yield(reading == nil ? .gone : .resting)
        }
        let ends = (await one.next(), await other.next())
        #expect(ends.0 == nil && ends.1 == nil)
        #expect(meter.forgotten.withLock { $0 } == ["ab"])
    }
}

/// A meter that returns the readings a test supplies, when it supplies them.
private final class ScriptedMeter: UsageMeter {
    private let script: AsyncStream<UsageReading>
    let next: AsyncStream<UsageReading>.Continuation
    let forgotten = Mutex<[String]>([])

    init() { (script, next) = AsyncStream.makeStream(of: UsageReading.self) }

    func read(_ ids: [String]) async -> [UsageReading] {
        for await reading in script { return ids.map { _ in reading } }
        return ids.map { _ in .gone }
    }

    func forget(_ id: String) { forgotten.withLock { $0.append(id) } }
}
