import Consensus
import ManagerCore

extension Simulation {
    func send(_ message: Message, after wait: Microseconds) {
        springLeaseTrap(by: message)
        network.transmit(
            from: message.from, to: message.to, after: wait,
            arrive: { [self] in
                guard let receiver = manager(message.to)?.process, receiver.suspendedUntil <= now else {
                    return report(unreachable: message)
                }
                receiver.push(.message(message))
            },
            lost: { [self] in report(unreachable: message) })
    }

    /// The sender's transport notices only some of the losses.
    private func report(unreachable message: Message) {
        guard chance.percent(30), let sender = manager(message.from)?.process else { return }
        coverage.note(.peerReportedUnreachable)
        sender.push(.unreachable(message.to))
    }

    func send(
        _ transfer: SnapshotTransfer, _ bytes: [UInt8], after wait: Microseconds, from sender: ManagerProcess
    ) {
        let message = transfer.message
        let fail = { [self] in
            coverage.note(.snapshotTransferFailed)
            sender.push(.snapshotSent(to: message.to, succeeded: false))
        }
        trace("manager \(message.from) sends the snapshot at \(transfer.metadata.index) to \(message.to)")
        var isAnswered = false
        network.transmit(
            from: message.from, to: message.to, after: wait, extra: bytes.count,
            arrive: { [self] in
                guard let receiver = manager(message.to)?.process else { return fail() }
                // A receiver that dies before it has stepped the message never answers: the connection breaks.
                scheduler.after(2_000_000) {
                    guard !isAnswered else { return }
                    isAnswered = true
                    fail()
                }
                var loader = Snapshot.Loader()
                try loader.append(bytes)
                receiver.push(
                    .snapshot(try loader.finish(), message) { [self] outcome in
                        network.transmit(
                            from: message.to, to: message.from, after: 0,
                            arrive: {
                                guard !isAnswered else { return }
                                isAnswered = true
                                guard case .success = outcome else { return fail() }
                                sender.push(.snapshotSent(to: message.to, succeeded: true))
                            }, lost: {})
                    })
            }, lost: fail)
    }
}
