import AgentCore
import ClusterModel
import Glibc
import LinuxSystem
import Synchronization

/// Measures a disk on another thread, so that the caller never waits for it. A hung disk holds one thread.
final class DiskProbe: Sendable {
    typealias Samples = [NodeCondition.Kind: ConditionSample]

    private struct State {
        var latest: Samples = [:]
        var probes = 0
        /// The calls of ``DiskProbe/sample()`` since the running probe began; nil if none runs.
        var overdue: Int?
    }

    private let folder: String
    private let measure: @Sendable (_ writes: Bool) -> Samples
    private let state = Mutex(State())

    init(folder: String, measure: @escaping @Sendable (_ writes: Bool) -> Samples) {
        self.folder = folder
        self.measure = measure
    }

    /// Returns the result of the previous probe, and begins the next one.
    func sample() -> Samples {
        let known = state.withLock { state in
            state.overdue = state.overdue.map { $0 + 1 } ?? 0
            return state
        }
        if let overdue = known.overdue, overdue > 0 {
            let hangs = overdue >= ConditionLimits.hungDiskSamples
            return [.readOnly: hangs ? .sick("the disk of \(folder) does not answer") : .undecided]
        }
        let writes = known.probes % ConditionLimits.samplesPerWrite == 0 || known.latest[.readOnly] != .well
        do {
            try SystemThread.start(name: "disk-probe") { [self] in
                let samples = measure(writes)
                state.withLock { $0 = State(latest: samples, probes: known.probes + 1) }
            }
        } catch {
            // The next call tries again.
            state.withLock { $0.overdue = nil }
        }
        return known.latest
    }

    /// - Parameter writes: whether to set the folder's times. That needs no room, and finds file systems that are frozen
    ///   or shut down, which their flags do not show.
    static func measure(_ folder: String, writes: Bool) -> Samples {
        var samples: Samples = [.readOnly: .well]
        do throws(Errno) {
            let room = try DiskRoom(at: folder)
            samples[.disk] = .disk(folder, usedBytes: room.usedBytes, freeBytes: room.freeBytes)
            samples[.inodes] = .inodes(folder, free: room.freeInodes, total: room.totalInodes)
            if room.isReadOnly { throw Errno.readOnlyFileSystem }
            if writes, utimensat(AT_FDCWD, folder, nil, 0) != 0 { throw Errno.current }
        } catch {
            let isFull = error == .noSpace || error == Errno(EDQUOT)
            // An undecided sample makes the next probe write again.
            samples[.readOnly] = .undecided
            samples[isFull ? .disk : .readOnly] = .sick("cannot write to \(folder): \(error)")
        }
        return samples
    }
}
