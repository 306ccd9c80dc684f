import AgentCore
import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import LinuxSystem
import Logging
import NodeExchange
import Primitives
import Synchronization
import VolumeStore

/// The source's work on one transfer: opens session after session until it is cancelled.
final class Sending: Sendable {
    struct State {
        var order: TransferOrder
        var fault = ""
        var copiedBytes: UInt64 = 0
        var totalBytes: UInt64 = 0
        /// The volumes' identities at the start of the session.
        var originals: [VolumeIdentity?] = []
        var hasCommitted = false
        /// When a round was asked for, and when the last complete one began.
        var flushRequest: Instant?
        var lastRound: Instant?
        /// Outlasts sessions, because a freeze that reaches its limit ends one.
        var freezes = FreezeBudget()
        /// The target's last answer.
        var copy: VolumeCopy?
        /// The daemon's run once its tasks have ended for good, else 0.
        var endingRun: UInt64 = 0
        /// See ``SenderStatus``.
        var idleSince: Timestamp?
        var overdue: (time: Timestamp, noted: Instant)?

        /// Whether the copy has all that the tasks wrote before they ended.
        var isFlushed: Bool { copy?.stage == .final || endingRun != 0 && copy?.lastOfRun == endingRun }
    }

    let freezer: VolumeFreezer
    private let state: Mutex<State>
    private let onFault: @Sendable () -> Void

    /// - Parameter onFault: called when the fault has changed.
    init(_ order: TransferOrder, freezer: VolumeFreezer, onFault: @escaping @Sendable () -> Void) {
        state = Mutex(State(order: order))
        self.freezer = freezer
        self.onFault = onFault
    }

    var order: TransferOrder { read { $0.order } }
    func read<Value: Sendable>(_ body: (State) -> Value) -> Value { state.withLock { body($0) } }
    func change(_ body: (inout State) -> Void) { state.withLock { body(&$0) } }

    /// - Parameter fault: empty if nothing is wrong.
    func report(_ fault: String) {
        guard read({ $0.fault != fault }) else { return }
        change { $0.fault = fault }
        if !fault.isEmpty { freezer.volumes.log.warning("\(fault); trying again") }
        onFault()
    }

    /// Updates the status, and asks for a round when the volumes' last user has ended, as in a drain.
    func status(run: UInt64) -> SenderStatus {
        let isIdle = order.transfer.volumes.allSatisfy { freezer.volumes.claims.activeUsers(of: $0).isEmpty }
        let (time, now) = (Clock.wallTime, Clock.now)
        return state.withLock { state in
            if !isIdle {
                state.idleSince = nil
            } else if state.idleSince == nil {
                state.idleSince = time
                if state.order.transfer.phase == .standby { state.flushRequest = now }
            }
            if let last = state.lastRound, now < last + state.order.transfer.interval + VolumeLimits.overdueInterval {
                state.overdue = nil
            } else if state.overdue.map({ now >= $0.noted + VolumeLimits.overdueInterval }) ?? true {
                state.overdue = (time, now)
            }
            return SenderStatus(run: run, overdueAt: state.overdue?.time, idleSince: state.idleSince)
        }
    }

    private func originals() throws -> [VolumeIdentity?] {
        try order.transfer.volumes.map { try freezer.volumes.original($0).identity }
    }

    func checkOriginals() throws {
        guard try originals() == read({ $0.originals }) else {
            throw Failure(.conflict, "the volume was replaced while it was copied")
        }
        let transfer = order.transfer
        guard transfer.phase == .standby else { return }
        for name in transfer.volumes { freezer.volumes.identities.noteStandbyCopy(of: name) }
    }

    func run(_ connections: NodeConnections) async {
        var backoff = Backoff(first: VolumeLimits.sendPause, ceiling: VolumeLimits.sendCeiling)
        while !Task.isCancelled {
            let (order, flush) = read { ($0.order, $0.flushRequest) }
            do {
                let originals = try originals()
                change { ($0.originals, $0.hasCommitted) = (originals, false) }
                let client = try connections.client(to: order.contact(of: order.transfer.target))
                try await CopySession.run(self, client)
            } catch {
                if Task.isCancelled { return }
                let unreached = "it does not answer at \(order.peerAddress); check its swarmd and its firewall"
                let reason = (error as? RPCError).map { $0.isOfConnection ? unreached : $0.message } ?? "\(error)"
                report(
                    "cannot copy \(order.transfer.volumes.joined(separator: ", ")) to node \(order.peerName): \(reason)"
                )
            }
            if read({ $0.hasCommitted }) { backoff.reset() }
            let end = Clock.now + backoff.onFailure(now: Clock.now)
            // A new phase or address ends the pause, and so does the machine's shutdown.
            while Clock.now < end, self.order == order, read({ $0.flushRequest }) == flush, !Task.isCancelled {
                try? await Clock.sleep(for: VolumeLimits.idleInterval)
            }
        }
    }
}
