import EnginePorts
import LinuxSystem
import Testing

@testable import NodeDaemon

@Suite struct MachineFiguresTests {
    @Test func `Idle CPU time is excluded and reclaimable memory is reported as inactive`() {
        let usage = MachineFigures.usage(
            processors: "cpu  100 10 50 9000 300 5 5 30 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n",
            memory: """
                MemTotal:        1000 kB
                MemFree:          200 kB
                MemAvailable:     700 kB
                Cached:           450 kB
                """, interfaces: [])
        #expect(usage.userNanoseconds == 1_100_000_000)
        #expect(usage.systemNanoseconds == 600_000_000)
        #expect(usage.cpuNanoseconds == 2_000_000_000)
        #expect(usage.memoryBytes == 800 << 10)
        #expect(usage.memoryDetails["inactive_file"] == 500 << 10)
        #expect(usage.memoryDetails["file"] == 450 << 10)
    }

    @Test func `Empty proc files give zero usage`() {
        let usage = MachineFigures.usage(processors: "", memory: "", interfaces: [])
        #expect(usage.cpuNanoseconds == 0 && usage.memoryBytes == 0)
    }

    @Test func `Device numbers map to disk names`() {
        let partitions = "major minor  #blocks  name\n\n   8        0  104857600 sda\n 254        1    9 dm-1\n"
        #expect(MachineFigures.deviceNames(in: partitions) == ["8:0": "/dev/sda", "254:1": "/dev/dm-1"])
    }

    @Test func `Disk traffic is counted once, without partitions and virtual devices`() {
        let text = """
               7       0 loop0 5 0 8 0 0 0 0 0 0 0 0
               8       0 sda 100 7 2000 30 40 9 600 80 0 70 110
               8       1 sda1 99 7 1999 30 40 9 600 80 0 70 110
             254       0 dm-0 106 0 2000 30 49 0 600 80 0 70 110
            """
        let disks = MachineFigures.disks(in: text, whole: ["loop0", "sda", "dm-0"])
        #expect(disks.map(\.major) == [8] && disks.map(\.minor) == [0])
        #expect(disks.map(\.reads) == [100] && disks.map(\.writes) == [40])
        #expect(disks.map(\.readBytes) == [1_024_000] && disks.map(\.writtenBytes) == [307_200])
        #expect(MachineFigures.disks(in: "8 0 sda", whole: ["sda"]).isEmpty)
    }
}
