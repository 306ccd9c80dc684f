import AgentCore
import ClusterModel
import LinuxSystem
import Primitives
import Testing

@testable import WorkerNode

@Suite struct LeaseClockTests {
    private let lease = WriterLease(
        id: LeaseID(value: 1), node: NodeID(value: 2),
        slot: VolumeTransfer.Slot(service: ServiceID(value: 3), number: 1),
        volumes: ["data"], grantor: nil, duration: .seconds(17))

    private func holder(renewedAt time: Instant) -> LeaseHolder {
        var holder = LeaseHolder()
        holder.onAnswer([LeaseOrder(lease: lease)], on: lease.node, sentAt: time)
        return holder
    }

    @Test(arguments: [(0, 117), (5, 112), (60, 57), (3600, 0)])
    func aSuspensionBringsTheAgentsDeadlineForward(suspended: Int, deadline: Int) {
        let boot = Instant(nanoseconds: 0)
        let standings = LeaseClock.standings(of: holder(renewedAt: boot + .seconds(100)), lag: .seconds(-suspended))
        #expect(standings[lease.slot]?.deadline == boot + .seconds(deadline))
    }

    @Test func aRenewalLastsForTheLeasesDurationOnTheAgentsClock() throws {
        let before = Clock.now
        let deadline = try #require(LeaseClock.standings(of: holder(renewedAt: LeaseClock.now))[lease.slot]).deadline
        let after = Clock.now
        // The two clocks are not read at one moment.
        #expect(deadline >= before + (lease.duration - (after - before)) && deadline <= after + lease.duration)
    }
}
