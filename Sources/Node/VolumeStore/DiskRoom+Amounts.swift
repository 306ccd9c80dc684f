public import AgentCore
public import LinuxSystem

extension DiskRoom {
    public var free: DiskAmount { DiskAmount(bytes: freeBytes, inodes: freeInodes) }
    public var total: DiskAmount { DiskAmount(bytes: totalBytes, inodes: totalInodes) }
}
