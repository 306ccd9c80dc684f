import Glibc
import Testing

@testable import LinuxSystem

/// Uses ordinary directories as fake cgroup trees, so that the written values can be read back.
@Suite final class CgroupTests {
    private let folder: String

    init() throws {
        var template = Array("/tmp/cgroup-test-XXXXXX\0".utf8CString)
        let made = try #require(mkdtemp(&template))
        folder = String(cString: made)
    }

    deinit { try? File.removeTree(folder) }

    private func makeFiles(_ path: String, _ files: [String: String]) throws {
        try File.createFolders(folder + "/" + path)
        for (name, text) in files {
            try File.open(folder + "/\(path)/\(name)", O_CREAT | O_WRONLY | O_TRUNC).write(all: Array(text.utf8))
        }
    }

    private func text(_ path: String) throws -> String { try File.readText(folder + "/" + path) }

    private let limits = CgroupLimits(
        cpuNanos: 1_500_000_000, cpuShares: 512, memoryBytes: 64 << 20, memoryReservationBytes: 32 << 20, pids: 100)

    @Test func unifiedLimitsAndControllersAreWritten() throws {
        let controllers = ["cgroup.controllers": "cpuset cpu io memory pids rdma\n", "cgroup.subtree_control": ""]
        try makeFiles("", controllers)
        try makeFiles("swarm", controllers)
        try makeFiles(
            "swarm/a",
            [
                "cpu.max": "", "cpu.weight": "", "memory.max": "", "memory.low": "", "memory.swap.max": "",
                "pids.max": "",
                "cgroup.procs": "",
            ])
        let cgroup = Cgroup(layout: .unified(root: folder), path: "/swarm/a/")
        try cgroup.create()
        try cgroup.apply(limits)
        try cgroup.add(process: 42)
        // In a plain file, each write overwrites the start of the previous one.
        #expect(try text("cgroup.subtree_control").hasPrefix("+pids"))
        #expect(try text("swarm/cgroup.subtree_control").hasPrefix("+pids"))
        #expect(try text("swarm/a/cpu.max") == "150000 100000")
        #expect(try text("swarm/a/cpu.weight") == "59")
        #expect(try text("swarm/a/memory.max") == "67108864")
        #expect(try text("swarm/a/memory.low") == "33554432")
        #expect(try text("swarm/a/memory.swap.max") == "67108864")
        #expect(try text("swarm/a/pids.max") == "100")
        #expect(try text("swarm/a/cgroup.procs") == "42")
    }

    @Test func legacyLimitsAreWrittenAndTheCpusetIsFilledFirst() throws {
        try makeFiles("cpuset", ["cpuset.cpus": "0-3\n", "cpuset.mems": "0\n"])
        try makeFiles("cpuset/swarm", ["cpuset.cpus": "\n", "cpuset.mems": "\n"])
        try makeFiles("cpu,cpuacct/swarm", ["cpu.cfs_quota_us": "", "cpu.cfs_period_us": "", "cpu.shares": ""])
        try makeFiles(
            "memory/swarm",
            ["memory.limit_in_bytes": "", "memory.soft_limit_in_bytes": "", "memory.memsw.limit_in_bytes": ""])
        try makeFiles("pids/swarm", ["pids.max": ""])
        try makeFiles("devices/swarm", ["devices.deny": "", "devices.allow": ""])
        let hierarchies = [["cpuset"], ["cpu", "cpuacct"], ["memory"], ["pids"], ["devices"]].map {
            CgroupLayout.Hierarchy(controllers: $0, root: folder + "/" + $0.joined(separator: ","))
        }
        let cgroup = Cgroup(layout: .legacy(hierarchies: hierarchies, unified: nil), path: "swarm")
        try cgroup.create()
        try cgroup.apply(limits)
        try cgroup.restrictDevices(to: [DeviceRule(.character, 1, 3, .all)])
        #expect(try text("cpuset/swarm/cpuset.cpus").hasPrefix("0-3"))
        #expect(try text("cpuset/swarm/cpuset.mems").hasPrefix("0"))
        #expect(try text("cpu,cpuacct/swarm/cpu.cfs_quota_us") == "150000")
        #expect(try text("cpu,cpuacct/swarm/cpu.cfs_period_us") == "100000")
        #expect(try text("cpu,cpuacct/swarm/cpu.shares") == "512")
        #expect(try text("memory/swarm/memory.limit_in_bytes") == "67108864")
        #expect(try text("memory/swarm/memory.memsw.limit_in_bytes") == "134217728")
        #expect(try text("memory/swarm/memory.soft_limit_in_bytes") == "33554432")
        #expect(try text("pids/swarm/pids.max") == "100")
        #expect(try text("devices/swarm/devices.deny") == "a")
        #expect(try text("devices/swarm/devices.allow") == "c 1:3 rwm")
    }

    @Test func aRefusedValueIsNamedInTheError() throws {
        // Not even root can write to a directory.
        try File.createFolders(folder + "/pids/swarm/pids.max")
        let layout = CgroupLayout.legacy(
            hierarchies: [CgroupLayout.Hierarchy(controllers: ["pids"], root: folder + "/pids")], unified: nil)
        let failure = #expect(throws: Cgroup.Failure.self) {
            try Cgroup(layout: layout, path: "swarm").apply(CgroupLimits(pids: 5))
        }
        #expect(failure?.description == "cgroup \(folder)/pids/swarm/pids.max = 5: is a directory")
    }

    private var blockLimits: CgroupLimits {
        var limits = CgroupLimits()
        limits.blockWeight = 500
        limits.blockDeviceWeights = [BlockDeviceValue(major: 8, minor: 0, value: 1000)]
        limits.blockDeviceRates = [
            BlockDeviceRate(.readBytes, BlockDeviceValue(major: 8, minor: 0, value: 1 << 20)),
            BlockDeviceRate(.writes, BlockDeviceValue(major: 8, minor: 0, value: 0)),
        ]
        limits.memorySwappiness = 10
        limits.survivesOutOfMemory = true
        return limits
    }

    @Test func limitsTheKernelLacksAreReported() throws {
        try makeFiles("two/a", ["io.weight": "", "io.max": "", "memory.max": ""])
        var limits = blockLimits
        limits.memoryBytes = 1 << 20
        let unified = Cgroup(layout: .unified(root: folder + "/two"), path: "a")
        #expect(try unified.apply(limits) == ["memory-swap", "memory-swappiness", "oom-kill-disable"])
        #expect(unified.missing(limits) == ["memory-swap", "memory-swappiness", "oom-kill-disable"])
        // The last write to each file.
        #expect(try text("two/a/io.weight").hasPrefix("8:0 10000"))
        #expect(try text("two/a/io.max").hasPrefix("8:0 wiops=max"))

        try makeFiles(
            "one/blkio/a",
            [
                "blkio.bfq.weight": "", "blkio.throttle.read_bps_device": "", "blkio.throttle.write_iops_device": "",
            ])
        let hierarchies = [CgroupLayout.Hierarchy(controllers: ["blkio"], root: folder + "/one/blkio")]
        let legacy = Cgroup(layout: .legacy(hierarchies: hierarchies, unified: nil), path: "a")
        #expect(
            try legacy.apply(limits)
                == ["memory", "memory-swap", "memory-swappiness", "oom-kill-disable", "blkio-weight-device"])
        #expect(try text("one/blkio/a/blkio.bfq.weight") == "500")
        #expect(try text("one/blkio/a/blkio.throttle.read_bps_device") == "8:0 1048576")
        #expect(try text("one/blkio/a/blkio.throttle.write_iops_device") == "8:0 0")
    }

    /// A new cgroup has no real-time budget, so it could not give any to its children.
    @Test func theRealtimeBudgetIsAlsoGrantedToParentCgroups() throws {
        let none = ["cpu.rt_runtime_us": "0\n", "cpu.rt_period_us": "1000000\n"]
        try makeFiles("cpu", ["cpu.rt_runtime_us": "950000\n"])
        try makeFiles("cpu/swarm", none)
        try makeFiles("cpu/swarm/a", none)
        var limits = CgroupLimits()
        (limits.realtimeRuntimeMicroseconds, limits.realtimePeriodMicroseconds) = (95_000, 1_000_000)
        let hierarchies = [CgroupLayout.Hierarchy(controllers: ["cpu"], root: folder + "/cpu")]
        let legacy = Cgroup(layout: .legacy(hierarchies: hierarchies, unified: nil), path: "swarm/a")
        #expect(try legacy.apply(limits) == [])
        #expect(try text("cpu/swarm/cpu.rt_runtime_us") == "950000")
        #expect(try text("cpu/swarm/a/cpu.rt_runtime_us") == "95000")
        let unified = Cgroup(layout: .unified(root: folder + "/cpu"), path: "swarm/a")
        #expect(try unified.apply(limits) == ["cpu-rt-period", "cpu-rt-runtime"])
    }

    /// The bounds and the defaults of both ranges.
    @Test(arguments: [(Int64(2), Int64(1)), (1024, 100), (262_144, 10_000), (0, 1), (1 << 40, 10_000)])
    func sharesBecomeWeights(shares: Int64, weight: Int64) {
        #expect(CgroupLimits.weight(ofShares: shares) == weight)
    }

    @Test func statisticsOfBothVersionsMeanTheSame() throws {
        try makeFiles(
            "two/a",
            [
                "cpu.stat": "usage_usec 5000\nuser_usec 3000\nsystem_usec 2000\nnr_periods 9\nnr_throttled 7\n"
                    + "throttled_usec 9\n",
                "memory.current": "1000\n", "memory.max": "max\n", "memory.stat": "anon 1\ninactive_file 300\n",
                "pids.current": "3\n", "pids.max": "20\n",
                "io.stat": "254:0 rbytes=10 wbytes=20 rios=1 wios=4\n254:1 rbytes=1 wbytes=2 rios=1\n",
                "memory.peak": "2000\n", "memory.events": "low 0\nhigh 1\nmax 6\noom 2\noom_kill 1\n",
            ])
        let gauge = CgroupGauge(Cgroup(layout: .unified(root: folder + "/two"), path: "a"))
        let unified = gauge.read()
        try makeFiles(
            "one/cpu/a", ["cpu.stat": "nr_periods 9\nnr_throttled 7\nthrottled_time 9000\n"])
        try makeFiles(
            "one/cpuacct/a",
            [
                "cpuacct.usage": "5000000\n",
                "cpuacct.usage_all": "cpu user system\n0 2000000 500000\n1 1000000 1500000\n",
            ])
        try makeFiles(
            "one/memory/a",
            [
                "memory.usage_in_bytes": "1000\n",
                "memory.stat":
                    "hierarchical_memory_limit 9223372036854771712\ninactive_file 1\ntotal_inactive_file 300\n",
                "memory.max_usage_in_bytes": "2000\n", "memory.failcnt": "6\n",
                "memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n",
            ])
        try makeFiles("one/pids/a", ["pids.current": "3\n", "pids.max": "20\n"])
        try makeFiles(
            "one/blkio/a",
            [
                "blkio.throttle.io_service_bytes":
                    "254:0 Read 10\n254:0 Write 20\n254:0 Total 30\n254:1 Read 1\n254:1 Write 2\nTotal 33\n",
                "blkio.throttle.io_serviced": "254:0 Read 1\n254:0 Write 4\n254:1 Read 1\nTotal 6\n",
            ])
        let hierarchies = ["cpu", "cpuacct", "memory", "pids", "blkio"].map {
            CgroupLayout.Hierarchy(controllers: [$0], root: folder + "/one/" + $0)
        }
        var legacy = CgroupGauge(Cgroup(layout: .legacy(hierarchies: hierarchies, unified: nil), path: "a")).read()
        #expect(unified.memoryDetails == ["anon": 1, "inactive_file": 300])
        #expect(legacy.memoryDetails["inactive_file"] == 1 && legacy.memoryDetails["total_inactive_file"] == 300)
        // The only part whose names differ between v1 and v2.
        legacy.memoryDetails = unified.memoryDetails
        #expect(unified == legacy)
        #expect(unified.cpuNanoseconds == 5_000_000)
        #expect(unified.memoryLimitBytes == nil)
        #expect(unified.blockDevices.map(\.minor) == [0, 1])
        #expect(unified.blockDevices.map(\.readBytes) == [10, 1])
        #expect(unified.blockDevices.map(\.writtenBytes) == [20, 2])
        #expect(unified.blockDevices.map(\.reads) == [1, 1] && unified.blockDevices.map(\.writes) == [4, 0])
        #expect(unified.extras.memoryPeakBytes == 2000 && unified.extras.memoryLimitHits == 6)
        #expect(unified.extras.outOfMemoryKills == 1)
        // The files are already open, and are read again from the start.
        try makeFiles("two/a", ["memory.stat": "anon 20\ninactive_file 0\n", "pids.current": "12\n"])
        let later = gauge.read(like: unified.memoryDetails.names)
        #expect(later.pids == 12 && later.memoryDetails == ["anon": 20, "inactive_file": 0])
        #expect(later.memoryDetails.names === unified.memoryDetails.names)
    }

    @Test func swapAndPressureAreReadOnV2AndNilOnV1() throws {
        try makeFiles(
            "two/b",
            [
                "memory.swap.current": "4096\n", "cgroup.procs": "\(getpid())\n",
                "cpu.pressure": "some avg10=0.00 avg60=1.25 avg300=0.00 total=12\n"
                    + "full avg10=0.00 avg60=0.00 avg300=0.00 total=7\n",
                "io.pressure": "",
            ])
        let extras = CgroupGauge(Cgroup(layout: .unified(root: folder + "/two"), path: "b")).read().extras
        #expect(extras.swapBytes == 4096 && extras.processes == 1)
        #expect(extras.pressure.cpu?.waitingNanoseconds == 12_000 && extras.pressure.cpu?.stalledNanoseconds == 7_000)
        #expect(extras.pressure.memory == nil && extras.pressure.io == nil && extras.memoryPeakBytes == nil)
        #expect(CgroupGauge(legacy("b")).read().extras == CgroupExtras())
    }

    /// A kernel file normally has the same names in every read. If they differ, the cached names must not be reused.
    @Test(
        arguments: [
            ("a 1\nbc 2\n", true), ("a 1\nbc 2", true), ("a 1\nbd 2\n", false), ("a 1\n", false), ("", false),
            ("a 1\nbc 2\nd 3\n", false), ("a 1\nbc \n", false), ("a 1 2\nbc 2\n", false), ("bc 2\na 1\n", false),
        ])
    func cachedCounterNamesAreReusedOnlyIfUnchanged(text: String, isSame: Bool) {
        let former: NamedCounts = ["a": 7, "bc": 8]
        let counts = NamedCounts(CgroupText(Array(text.utf8)), like: former.names)
        #expect((counts.names === former.names) == isSame)
        #expect(counts == NamedCounts(CgroupText(Array(text.utf8)), like: nil))
        #expect(counts["bc"] == (text.contains("bc 2") ? 2 : nil))
    }

    private func legacy(_ path: String) -> Cgroup {
        let hierarchies = [CgroupLayout.Hierarchy(controllers: ["pids"], root: folder)]
        return Cgroup(layout: .legacy(hierarchies: hierarchies, unified: nil), path: path)
    }

    @Test func aTemporaryCgroupIsRemovedUnlessItHasChildrenOrExisted() throws {
        let cgroup = legacy("swarm/a")
        #expect(try cgroup.visit { cgroup.exists })
        #expect(!File.exists(folder + "/swarm"))
        // A child cgroup is created during the visit.
        try cgroup.visit { try? cgroup.child("b").create() }
        #expect(cgroup.child("b").exists)
        try cgroup.child("b").visit {}
        #expect(cgroup.child("b").exists)
    }

    @Test func emptyCgroupsAreRemovedAtExit() throws {
        for path in ["swarm/containers/a", "swarm/network", "other/network"] { try legacy(path).create() }
        EmptyCgroups.removeAtEnd(
            ["swarm/containers", "swarm/network", "swarm", "other/network", "other"].map(legacy))
        EmptyCgroups.remove()
        #expect(legacy("swarm/containers/a").exists && !legacy("swarm/network").exists && !legacy("other").exists)
    }

    @Test func removalIsRecursiveAndIdempotent() throws {
        try File.createFolders(folder + "/swarm/a/b/c")
        let cgroup = Cgroup(layout: .unified(root: folder), path: "swarm/a")
        try cgroup.remove()
        #expect(!cgroup.exists)
        try cgroup.remove()
        #expect(File.exists(folder + "/swarm"))
    }
}

@Suite struct CgroupLayoutTests {
    @Test func readsVersionTwo() {
        let text = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
        #expect(CgroupLayout(mountInfo: text) == .unified(root: "/sys/fs/cgroup"))
    }

    /// Without device rules, a container could read the host's disks.
    @Test(arguments: ["name=systemd", "net_cls,net_prio"])
    func aV1HierarchyWithoutLimitControllersDoesNotHideV2(options: String) {
        let text = """
            30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate
            31 30 0:27 / /sys/fs/cgroup/old rw - cgroup cgroup rw,\(options)
            """
        #expect(CgroupLayout(mountInfo: text) == .unified(root: "/sys/fs/cgroup"))
    }

    @Test func restrictingDevicesFailsWithoutADeviceController() throws {
        let hierarchy = CgroupLayout.Hierarchy(controllers: ["name=systemd"], root: "/nowhere")
        let cgroup = Cgroup(layout: .legacy(hierarchies: [hierarchy], unified: nil), path: "a")
        #expect(throws: Cgroup.Failure.self) { try cgroup.restrictDevices(to: []) }
    }

    @Test func readsVersionOneAndHybrid() {
        let text = """
            25 30 0:22 / /sys/fs/cgroup ro - tmpfs tmpfs ro,mode=755
            26 25 0:23 / /sys/fs/cgroup/unified rw shared:9 - cgroup2 cgroup2 rw
            27 25 0:24 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,xattr,name=systemd
            28 25 0:25 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct
            29 25 0:25 / /mnt/with\\040blank rw - cgroup cgroup rw,cpu,cpuacct
            """
        #expect(
            CgroupLayout(mountInfo: text)
                == .legacy(
                    hierarchies: [
                        CgroupLayout.Hierarchy(controllers: ["name=systemd"], root: "/sys/fs/cgroup/systemd"),
                        CgroupLayout.Hierarchy(controllers: ["cpu", "cpuacct"], root: "/sys/fs/cgroup/cpu,cpuacct"),
                    ], unified: "/sys/fs/cgroup/unified"))
        #expect(MountInfo.parse(text).last?.mountPoint == "/mnt/with blank")
        #expect(CgroupLayout(mountInfo: "25 30 0:22 / /proc rw - proc proc rw\n") == nil)
    }
}
