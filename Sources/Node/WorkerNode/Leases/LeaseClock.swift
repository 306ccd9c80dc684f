import AgentCore
import ClusterModel
import Glibc
import LinuxSystem
import Primitives

/// The clock of a lease's holder. Unlike ``Clock/now`` it runs on while the machine is suspended, as the lease does on
/// the nodes that have granted it.
enum LeaseClock {
    /// CLOCK_BOOTTIME.
    static var now: Instant {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Instant(nanoseconds: UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec))
    }

    /// The holder's leases with their deadlines on the agent's clock.
    ///
    /// - Parameter lag: the agent's time minus this clock's; each suspension lowers it.
    static func standings(of holder: LeaseHolder, lag: Duration = Clock.now - LeaseClock.now)
        -> [VolumeTransfer.Slot: LeaseHolder.Standing]
    {
        holder.standings.mapValues { standing in
            var shifted = standing
            shifted.deadline = standing.deadline + lag
            return shifted
        }
    }
}
