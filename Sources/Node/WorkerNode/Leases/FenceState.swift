import AgentCore
import ClusterModel
import LinuxSystem
import Primitives

enum FenceLimits {
    /// Interval at which the fence process checks the deadlines; well below ``LeaseLimits/killTime``.
    static let checkInterval = Duration.milliseconds(250)
    /// The fence process renews the leases once swarmd has not written its state for this long.
    static let daemonTimeout = Duration.seconds(2)
    /// swarmd replaces a fence process that has not written its state for this long.
    static let processTimeout = Duration.seconds(10)
    /// ``GrantorProgram`` frees the node's port after this time without a renewal or a carried connection.
    static let grantorIdleTimeout = Duration.seconds(30)
    /// How long, and at which interval, swarmd waits for the port of a killed ``GrantorProgram``.
    static let portTimeout = Duration.seconds(5)
    static let portInterval = Duration.milliseconds(10)
    static let fileBytes = 4 << 20
    static let outOfMemoryScore = -999
}

/// The file through which swarmd or the fence process tells the other about leases. It is valid for one boot.
struct FenceState: StructMessage {
    enum Author: String {
        case daemon = "leases", fence = "fence"
    }

    private static let version: UInt8 = 1
    static let thisBoot = (try? File.readText("/proc/sys/kernel/random/boot_id")) ?? ""

    private var boot = ""
    /// This and the deadlines are on ``LeaseClock``.
    private var writtenAt: UInt64 = 0
    private var orders: [LeaseOrder] = []
    private var deadlines: [LeaseID: UInt64] = [:]
    /// The slots of started containers, by cgroup.
    var containers: [String: VolumeTransfer.Slot] = [:]
    var managers: [String] = []
    var listener = ""
    /// When the fence process started. An older one yields to a newer one.
    var generation: UInt64 = 0

    static let blank = FenceState()

    private init() {}

    init(_ holder: LeaseHolder) {
        boot = Self.thisBoot
        writtenAt = LeaseClock.now.nanoseconds
        orders = holder.orders
        deadlines = holder.deadlines.mapValues(\.nanoseconds)
    }

    /// - Returns: nil if there is no readable state of this boot, so that no deadline is extended.
    static func read(of author: Author, in folder: String) -> FenceState? {
        guard let bytes = try? File.read("\(folder)/\(author.rawValue)", maximumBytes: FenceLimits.fileBytes),
            bytes.first == version, let state = try? FenceState(serialized: Array(bytes.dropFirst()))
        else { return nil }
        return state.boot == thisBoot ? state : nil
    }

    func write(as author: Author, in folder: String) throws(Errno) {
        try File.replace("\(folder)/\(author.rawValue)", with: serialized(after: [Self.version]), isDurable: false)
    }

    var age: Duration { LeaseClock.now - Instant(nanoseconds: writtenAt) }

    var holder: LeaseHolder {
        var holder = LeaseHolder(orders: orders)
        holder.merge(deadlines.mapValues { Instant(nanoseconds: $0) })
        return holder
    }

    /// The request of a process that stands in for swarmd, whose last state is in the folder.
    static func request(in folder: String, _ layout: CgroupLayout) -> LeaseRequest {
        guard let plan = read(of: .daemon, in: folder) else { return LeaseRequest() }
        let busy = plan.containers.filter { !Cgroup(layout: layout, path: $0.key).processes.isEmpty }.values
        return LeaseRequest(idle: plan.orders.map(\.lease).filter { !busy.contains($0.slot) }.map(\.id))
    }

    /// Kills the containers whose leases have expired, frozen or not.
    func killExpired(_ layout: CgroupLayout) {
        let expired = holder.expired(at: Instant(nanoseconds: writtenAt))
        for (path, slot) in containers where expired.contains(slot) {
            let group = Cgroup(layout: layout, path: path)
            group.killAll()
            // A hybrid system may use the v1 freezer, whose processes die only when thawed. The next check tries again.
            try? group.thaw()
        }
    }

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "boot", &boot)
        try coder.field(2, "written_at", &writtenAt)
        try coder.list(3, "orders", &orders)
        try coder.map(4, "deadlines", &deadlines)
        try coder.map(5, "containers", &containers)
        try coder.list(6, "managers", &managers)
        try coder.field(7, "generation", &generation)
        try coder.field(8, "listener", &listener)
    }
}
