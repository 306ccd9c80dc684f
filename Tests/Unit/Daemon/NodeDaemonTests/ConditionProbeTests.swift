import AgentCore
import ClusterModel
import LinuxSystem
import Testing

@testable import NodeDaemon
@testable import NodeProbes

@Suite struct ConditionProbeTests {
    @Test func `Limits above the containers count in both versions of cgroups, and caches do not`() {
        let files = [
            "/proc/meminfo": "MemTotal: 8 kB\nMemFree: 1 kB\nMemAvailable: 4 kB\n",
            "/v2/a/memory.max": "1000\n", "/v2/a/memory.stat": "anon 600\nfile 400\nshmem 100\nanon_thp 50\n",
            "/v2/a/b/memory.max": "max\n", "/v2/a/b/memory.stat": "anon 600\n",
            "/v1/a/memory.limit_in_bytes": "1000\n",
            "/v1/a/memory.stat": "shmem 7\ntotal_cache 400\ntotal_rss 600\ntotal_shmem 100\n",
            "/v1/a/b/memory.limit_in_bytes": "9223372036854771712\n", "/v1/a/b/memory.stat": "total_rss 600\n",
        ]
        let legacy = CgroupLayout.legacy(hierarchies: [.init(controllers: ["memory"], root: "/v1")], unified: nil)
        let expected = [
            MemorySupply(name: "the machine", availableBytes: 4096, totalBytes: 8192),
            MemorySupply(name: "the cgroup /a", availableBytes: 300, totalBytes: 1000),
        ]
        for layout in [legacy, .unified(root: "/v2")] {
            let probe = MemoryProbe(cgroup: Cgroup(layout: layout, path: "/a/b"), read: { files[$0] })
            #expect(probe.supplies() == expected)
        }
    }

    @Test func `A hung disk does not block its caller, and becomes a condition`() throws {
        let pipe = try LinuxSystem.Pipe()
        let reading = SharedDescriptor(try pipe.reading.duplicate())
        let probe = DiskProbe(folder: "/d") { _ in
            _ = try? reading.descriptor.read(upTo: 1)
            return [:]
        }
        let course = (0...ConditionLimits.hungDiskSamples).map { _ in probe.sample()[.readOnly]?.isSick == true }
        #expect(course.firstIndex(of: true) == ConditionLimits.hungDiskSamples)
        try pipe.writing.write(all: [0])
    }
}
