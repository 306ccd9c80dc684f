import Primitives
import Testing

@testable import NodeDaemon
@testable import NodeProbes

@Suite struct MemoryShortageTests {
    /// A machine that thrashes, with its counters' growth in each second.
    private struct Sample {
        var availableMiB = 4, cacheMiB = 10, swapMiB = 0, arcMiB = 0
        var faults = 500, userTicks = 5, waitingTicks = 150
        var stalledMicroseconds: Int? = 900_000

        func shortage(at second: Int) -> MemoryShortage? {
            let memory = [
                "MemTotal": 512, "MemAvailable": availableMiB, "Active(file)": 0, "Inactive(file)": cacheMiB,
                "SwapFree": swapMiB,
            ]
            var files = [
                "/proc/meminfo": memory.map { "\($0.key):   \($0.value << 10) kB\n" }.joined(),
                "/proc/vmstat": "pgfault 7\npgmajfault \(faults * second)\n",
                "/proc/stat": "cpu  \(userTicks * second) 0 0 9 \(waitingTicks * second) 0 0 0 0 0\ncpu0 1 1 1 1 1\n",
            ]
            if arcMiB > 0 {
                files["/proc/spl/kstat/zfs/arcstats"] = "c_min   4    \(32 << 20)\nsize    4    \(arcMiB << 20)\n"
            }
            if let stalledMicroseconds {
                files["/proc/pressure/memory"] =
                    "some avg10=99.00 total=\(second * 1_000_000)\nfull avg10=1.00 total=\(stalledMicroseconds * second)\n"
            }
            return MemoryShortage(at: Instant(nanoseconds: 0) + .seconds(second)) { files[$0] ?? "" }
        }
    }

    private func thrashes(_ change: (inout Sample) -> Void) -> Bool {
        var sample = Sample()
        change(&sample)
        guard let former = sample.shortage(at: 10), let present = sample.shortage(at: 12) else { return false }
        return present.isThrashing(since: former)
    }

    @Test func `A full machine whose programs wait for their pages thrashes, with and without PSI`() {
        #expect(thrashes { _ in })
        #expect(thrashes { $0.stalledMicroseconds = nil })
        #expect(thrashes { $0.arcMiB = 32 })
    }

    @Test func `Pages are locked at the first sample, and a kill follows 20 s of thrashing`() {
        var watch = ThrashingWatch()
        let steps = [0, 2, 18, 20, 22, 40].map { watch.step(Sample().shortage(at: $0)) }
        #expect(steps == [.lock, .lock, .lock, .kill, .lock, .kill])
        let afterwards = [watch.step(nil), watch.step(Sample().shortage(at: 100))]
        #expect(afterwards == [.rest, .lock])
    }

    @Test func `A full machine that works gets the locked pages back`() {
        var watch = ThrashingWatch()
        let steps = [0, 18, 20, 60].map { watch.step(Sample(faults: 0).shortage(at: $0)) }
        #expect(steps == [.lock, .lock, .rest, .rest])
    }

    @Test func `Memory, swap, the page cache and the cache of ZFS are room`() {
        #expect(!thrashes { $0.availableMiB = 30 })
        #expect(!thrashes { $0.swapMiB = 100 })
        #expect(!thrashes { ($0.availableMiB, $0.cacheMiB) = (0, 100) })
        #expect(!thrashes { $0.arcMiB = 200 })
        #expect(MemoryShortage(at: Instant(nanoseconds: 0)) { _ in "" } == nil)
    }

    @Test func `A full machine that works does not thrash`() {
        #expect(!thrashes { $0.faults = 5 })
        #expect(!thrashes { $0.stalledMicroseconds = 100_000 })
        #expect(!thrashes { ($0.stalledMicroseconds, $0.userTicks) = (nil, 80) })
        #expect(!thrashes { ($0.stalledMicroseconds, $0.waitingTicks) = (nil, 30) })
    }
}
