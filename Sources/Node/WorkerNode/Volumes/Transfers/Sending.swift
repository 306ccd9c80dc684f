import AgentCore
import ClusterMessages
import ClusterModel
import ClusterWire
import GRPCCore
import LinuxSystem
import Logging
import Primitives
import Synchronization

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

    private func originals() throws -> [VolumeIdentity?] {
        try order.transfer.volumes.map { try freezer.volumes.original($0).identity }
    }

    func checkOriginals() throws {
        guard try originals() == read({ $0.originals }) else {
            throw Failure(.conflict, "the volume was replaced while it was copied")
        }
    }

    func run(_ connections: NodeConnections) async {
        var backoff = Backoff(first: VolumeLimits.sendPause, ceiling: VolumeLimits.sendCeiling)
        while !Task.isCancelled {
            let (order, flush) = read { ($0.order, $0.flushRequest) }
            do {
                let originals = try originals()
                change { ($0.originals, $0.hasCommitted) = (originals, false) }
                let client = try connections.client(to: order.peerAddress, of: order.transfer.target)
                try await CopySession.run(self, client)
            } catch {
                if Task.isCancelled { return }
                let reason = (error as? RPCError)?.message ?? "\(error)"
                report(
                    "cannot copy \(order.transfer.volumes.joined(separator: ", ")) to node \(order.peerName): \(reason)"
                )
            }
            if read({ $0.hasCommitted }) { backoff.reset() }
            let end = Clock.now + backoff.onFailure(now: Clock.now)
            // A new phase or address ends the pause, and so does the machine's shutdown.
            while Clock.now < end, self.order == order, read({ $0.flushRequest }) == flush, !Task.isCancelled {
                try? await Task.sleep(for: VolumeLimits.idleInterval)
            }
        }
    }
}
