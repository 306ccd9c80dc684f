public import Primitives

/// Two clocks of one machine, read together. They advance equally unless the machine is suspended; then only `boottime`
/// advances.
public struct ClockReading: Hashable, Sendable {
    /// `CLOCK_MONOTONIC`
    public var monotonic: Instant
    /// `CLOCK_BOOTTIME`
    public var boottime: Instant

    public init(monotonic: Instant, boottime: Instant) {
        self.monotonic = monotonic
        self.boottime = boottime
    }
}

/// The time during which a leader knows that there is no other leader. A majority that answered a heartbeat round
/// grants no vote for an election timeout after receiving it, which was after it was sent (thesis §6.4.1).
struct Lease {
    private var rounds: [(number: UInt64, begun: ClockReading)] = []
    /// The start of the last round that a majority answered.
    private var start: ClockReading?

    mutating func begin(round: UInt64, at clock: ClockReading) {
        rounds.append((round, clock))
        if rounds.count > RaftLimits.maximumLeaseRounds { rounds.removeFirst() }
    }

    mutating func confirm(round confirmed: UInt64) {
        if let last = rounds.takeFirst(while: { $0.number <= confirmed }).last { start = last.begun }
    }

    mutating func drop() {
        start = nil
        rounds.removeAll()
    }

    /// Whether the lease is valid now. Clocks that diverged or went backwards since `start` void it until the next
    /// round is answered.
    mutating func holds(at now: ClockReading, for duration: Duration) -> Bool {
        guard let start else { return false }
        let monotonic = now.monotonic - start.monotonic
        if isMutant("LEASE_AFTER_CLOCK_JUMP") { return monotonic < duration }
        let boottime = now.boottime - start.boottime
        let apart = monotonic < boottime ? boottime - monotonic : monotonic - boottime
        if monotonic < .zero || boottime < .zero || apart > RaftLimits.maximumClockDifference {
            drop()
            return false
        }
        return max(monotonic, boottime) < duration
    }
}

extension RaftNode {
    /// Like `tick()`, and records the current clock reading.
    public mutating func tick(_ clock: ClockReading) {
        self.clock = clock
        tick()
    }

    /// Whether this member may have promised a leader not to vote for others.
    var isBoundByLease: Bool {
        if isMutant("LEASE_BINDING_DROPPED") { return false }
        return configuration.usesLeases && quietTicks < configuration.electionTicks
    }

    /// The election timeout minus one tick, which may have almost elapsed when the heartbeat arrived, and minus a
    /// quarter for clock drift between members.
    private var leaseDuration: Duration {
        RaftLimits.tick * (configuration.electionTicks - 1) * 3 / 4
    }

    /// Like ``readIndex(context:)``, but a leader with a valid lease answers immediately, without a heartbeat round.
    ///
    /// - Parameter clock: must be read after the request arrived.
    /// - Returns: whether the read was served from the lease.
    @discardableResult
    public mutating func readByLease(context: UInt64, clock: ClockReading) throws(ProposalRefused) -> Bool {
        let duration = leaseDuration
        guard configuration.usesLeases, hasCommittedInTerm, leadership?.transferee == nil,
            leadership?.lease?.holds(at: clock, for: duration) == true
        else {
            try readIndex(context: context)
            return false
        }
        servableReads.append(ReadState(index: log.committed, context: context))
        return true
    }
}
