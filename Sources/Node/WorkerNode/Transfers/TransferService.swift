import ClusterMessages
import ClusterModel
import ClusterWire
public import GRPCCore
import LinuxSystem
import NodeExchange
import Primitives
import Synchronization
import TreeSync
import VolumeStore

/// Receives volumes from other nodes, and tells managers about this node's.
struct TransferService: RegistrableRPCService {
    let transfers: VolumeTransfers
    private let sizes = VolumeSizes()

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.exchange(NodeCalls.copyVolumes) { messages, answers, caller in
            try await copy(messages, answers, from: try caller.member())
        }
        router.answer(NodeCalls.surveyVolumes) { measures, _ in ListMessage(try await survey(measures.value)) }
        router.answer(NodeCalls.surveyPaths) { inquiry, _ in try await transfers.paths.answer(inquiry) }
    }

    private func copy(
        _ messages: RPCAsyncSequence<CopyMessage, any Error>, _ answers: RPCWriter<CopyAnswer>, from caller: NodeID
    ) async throws {
        // Only one task at a time reads the messages: this one, and then the session's.
        nonisolated(unsafe) var rest = messages.makeAsyncIterator()
        guard case .begin(let start) = try await rest.next(isolation: #isolation) else {
            throw Failure(.invalidArgument, "a session starts with the names of its volumes")
        }
        try await transfers.receive(start.transfer, from: caller) { [volumes = transfers.volumes] transfer in
            let reception = CopyReception(volumes: volumes, transfer: transfer, answers: answers)
            do {
                try await reception.receive(&rest, after: try await reception.begin(start))
            } catch let newer as NewerCopy { try await answers.write(.newer(newer.mark)) }
        }
    }

    private func survey(_ measures: Bool) async throws -> [VolumeReading] {
        let volumes = transfers.volumes
        let all = volumes.reported
        let folders = all.filter { !$0.isMounted }.map { volumes.folders.data($0.name) }
        let bytes = measures ? try await sizes.measure(folders) : [:]
        var found: [VolumeReading] = []
        for volume in all {
            let progress = await transfers.progress(of: volume.name)
            found.append(
                VolumeReading(
                    name: volume.name, bytes: bytes[volumes.folders.data(volume.name)],
                    users: volumes.claims.activeUsers(of: volume.name).map(\.name), copiedBytes: progress?.copied ?? 0,
                    totalBytes: progress?.total ?? 0))
        }
        return found
    }
}

/// Measures directories in the background, because millions of files take longer than a manager waits.
private final class VolumeSizes: Sendable {
    private let state = Mutex<(bytes: [String: UInt64], isMeasuring: Bool)>(([:], false))

    /// - Returns: the sizes by path; for directories that were not measured in time, those of an earlier call.
    func measure(_ folders: [String]) async throws -> [String: UInt64] {
        let begins = state.withLock { state in
            defer { state.isMeasuring = true }
            state.bytes = state.bytes.filter { folders.contains($0.key) }
            return !state.isMeasuring
        }
        if begins {
            Task {
                try? await OwnThread.run("volume-size") { [self] in
                    for folder in folders {
                        let bytes = try? TreeSurvey(of: [folder]).bytes
                        state.withLock { $0.bytes[folder] = bytes }
                    }
                }
                state.withLock { $0.isMeasuring = false }
            }
        }
        let end = Clock.now + VolumeLimits.measuringTimeout
        while Clock.now < end, state.withLock({ $0.isMeasuring }) {
            try await Clock.sleep(for: VolumeLimits.measuringInterval)
        }
        return state.withLock { $0.bytes }
    }
}

extension VolumeTransfers {
    public nonisolated var service: any RegistrableRPCService { TransferService(transfers: self) }
}
