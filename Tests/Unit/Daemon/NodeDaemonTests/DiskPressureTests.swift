import Testing

@testable import NodeDaemon

@Suite struct DiskPressureTests {
    @Test func theCollectorBeginsAbove85PercentAndFreesDownTo80() {
        var disk = DiskPressure(usedBytes: 8_500, freeBytes: 1_500, totalInodes: 0, freeInodes: 0)
        #expect(!disk.isHigh)
        (disk.usedBytes, disk.freeBytes) = (8_600, 1_400)
        #expect(disk.isHigh && disk.excessBytes == 600)
    }

    @Test func inodesCountToo() {
        var disk = DiskPressure(usedBytes: 100, freeBytes: 9_900, totalInodes: 1_000, freeInodes: 150)
        #expect(!disk.isHigh && disk.excessBytes == 0)
        disk.freeInodes = 149
        #expect(disk.isHigh && disk.excessBytes == .max)
    }
}
