import ClusterMessages
import ClusterModel
import GRPCCore
import LinuxSystem
import Primitives
import TreeSync
import VolumeStore

/// The target's side of one session of a transfer.
struct CopyReception {
    let volumes: NodeVolumes
    let transfer: VolumeTransfer
    let answers: RPCWriter<CopyAnswer>

    private var roots: [String] { transfer.volumes.map(volumes.folders.data) }
    private var journal: CopyJournal { CopyJournal(of: transfer.id, in: volumes) }

    /// Prepares the copies, and tells the source what they have.
    func begin(_ start: CopyStart) async throws -> (VolumeCopy, [CopyJournal.Base]) {
        guard start.volumes.map(\.name) == transfer.volumes else {
            throw Failure(.invalidArgument, "the source offers other volumes than the managers have ordered")
        }
        for volume in start.volumes { try check(volume) }
        let key = try TreeKey(bytes: start.key)
        try await journal.recover()
        try await checkRoom(for: start.bytes)
        var states: [VolumeCopy] = []
        for volume in start.volumes { states.append(try await volumes.beginCopy(of: volume, for: transfer)) }
        let bases = zip(states, start.volumes).filter { $0.0.transfer != transfer.id }
            .map { CopyJournal.Base(transfer: $0.0.transfer, original: $0.1) }
        // A partial state with a time says that some copies are complete, and change only by whole rounds.
        var state = VolumeCopy(transfer: transfer.id, dataTime: states.compactMap(\.dataTime).min())
        if bases.isEmpty, let least = states.min(by: { $0.stage < $1.stage }), least.stage >= .consistent {
            state = least
            if states.contains(where: { $0 != least }) { try await volumes.note(least, of: transfer.volumes) }
        }
        try await BlockingStream.run { [roots] stream in
            try TreeInventory.list(roots: roots, key: key, progress: { _ in try stream.check() }, emit: stream.emit)
        } consume: {
            try await answers.write(.inventory($0))
        }
        try await answers.write(.state(state))
        return (state, bases)
    }

    /// The labels must not make the copy a volume of a slot that the managers have not named.
    private func check(_ volume: CopyStart.Volume) throws(Failure) {
        let slot = VolumeSlot(labels: volume.labels).map { VolumeTransfer.Slot(service: $0.service, number: $0.number) }
        // A transfer has no slots if a user moves volumes without tasks.
        guard volume.estimatedBytes <= VolumeLimits.copiedRecordBytes,
            transfer.slots.isEmpty || slot.map(transfer.slots.contains) ?? true
        else {
            throw Failure(.invalidArgument, "the labels of \(volume.name) are too large, or name another task's slot")
        }
    }

    private func checkRoom(for bytes: UInt64) async throws {
        let copies = transfer.volumes.filter { volumes.catalog.copy(of: $0) != nil }.map(volumes.folders.data)
        let present = try await OwnThread.run("volume-size") { try TreeSurvey(of: copies).bytes }
        try await volumes.makeRoom(forBytes: bytes - min(bytes, present))
        let room = try DiskRoom(at: volumes.folders.path).usableBytes
        guard bytes <= present || bytes - present <= room else {
            throw Failure(
                .resourceExhausted,
                "its disk has room for \(room >> 20) MiB, and the copy needs \((bytes - present) >> 20) MiB more: "
                    + "free some space there (\(Remedy.showDiskUsage)), or choose another node")
        }
    }

    /// Applies rounds until the source ends the session.
    func receive(
        _ messages: inout RPCAsyncSequence<CopyMessage, any Error>.AsyncIterator,
        after first: (VolumeCopy, [CopyJournal.Base])
    ) async throws {
        var (state, bases) = first
        var pass: Pass?
        var passes = 0
        var counts = try transfer.volumes.map(volumes.refreshes)
        while let message = try await messages.next(isolation: #isolation) {
            try Task.checkCancellation()
            switch message {
            case .begin: throw Failure(.invalidArgument, "the session has begun already")
            case .changes(let batch):
                let present = try pass ?? newPass(passes + 1, state)
                pass = present
                try await OwnThread.run("volume-copy") { try present.take(batch) }
            case .endOfPass:
                guard let present = pass else { continue }
                try await OwnThread.run("volume-copy") { try present.end() }
                (pass, passes) = (nil, passes + 1)
            case .commit(let next):
                guard pass == nil, next.transfer == transfer.id, next.stage >= state.stage,
                    (next.stage >= .consistent) == (next.dataTime != nil)
                else { throw Failure(.invalidArgument, "the source commits a state that the copy cannot have") }
                guard journal.hasCopies(transfer.volumes, of: transfer.id, bases: bases) else {
                    throw Failure(.conflict, "its copy was removed")
                }
                for name in transfer.volumes { try volumes.checkData(of: name) }
                // A round has only the differences to the files that the copy had.
                guard try transfer.volumes.map(volumes.refreshes) == counts else {
                    throw Failure(.conflict, "its copy was replaced")
                }
                if state.dataTime != nil, passes > 0 || !bases.isEmpty {
                    try await journal.commit(next, of: transfer.volumes, bases: bases)
                } else {
                    try await volumes.countRound(next, of: transfer.volumes)
                    try await volumes.note(next, of: transfer.volumes)
                }
                (state, passes, bases) = (next, 0, [])
                counts = try transfer.volumes.map(volumes.refreshes)
                try await answers.write(.state(state))
            }
        }
    }

    private func newPass(_ number: Int, _ state: VolumeCopy) throws -> Pass {
        state.dataTime != nil ? .journaled(try journal.file(ofPass: number)) : .direct(TreeReceiver(roots: roots))
    }

    private enum Pass: Sendable {
        case direct(TreeReceiver)
        case journaled(BatchFile)

        func take(_ batch: [UInt8]) throws(Failure) {
            switch self {
            case .direct(let receiver): try receiver.apply(batch)
            case .journaled(let file): try file.append(batch)
            }
        }

        func end() throws(Failure) {
            switch self {
            case .direct(let receiver): try receiver.endPass()
            case .journaled(let file): try file.finish(isDurable: true)
            }
        }
    }
}
