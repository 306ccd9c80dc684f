import AgentCore
import CLinux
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
        let writes = known.latest[.readOnly] != .well
        let mayWrite = known.probes % ConditionLimits.samplesPerWrite == 0
        do {
            try SystemThread.start(name: "disk-probe") { [self] in
                let samples = measure(writes || mayWrite && isDeviceBusy)
                state.withLock { $0 = State(latest: samples, probes: known.probes + 1) }
            }
        } catch {
            // The next call tries again.
            state.withLock { $0.overdue = nil }
        }
        return known.latest
    }

    /// Whether the folder's device has requests in flight. A write then wakes no disk, and blocks if the device hangs.
    private var isDeviceBusy: Bool {
        guard let number = FileIdentity(path: folder)?.device else { return false }
        let device = "\(clinux_major(number)):\(clinux_minor(number))"
        // Some file systems have no single device.
        return (try? File.readText("/sys/dev/block/\(device)/inflight"))?.contains { $0.isNumber && $0 != "0" } == true
    }

    /// Finds file systems that are frozen or shut down, which their flags do not show, without any I/O.
    private static func requestWriteAccess(to folder: String) throws(Errno) {
        let file = "\(folder)/\(StateFolder.lockName)"
        // This fails for a file, but first waits for a frozen file system.
        _ = rmdir(file)
        do throws(Errno) { _ = try File.open(file, O_WRONLY) } catch {
            // A lack of descriptors is not the disk's fault.
            if error == .readOnlyFileSystem || error == Errno(EIO) { throw error }
        }
    }

    /// - Parameter writes: whether to set the folder's times, which needs no room. Otherwise the disk may sleep on.
    static func measure(_ folder: String, writes: Bool) -> Samples {
        var samples: Samples = [.readOnly: .well]
        do throws(Errno) {
            let room = try DiskRoom(at: folder)
            samples[.disk] = .disk(folder, usedBytes: room.usedBytes, freeBytes: room.freeBytes)
            samples[.inodes] = .inodes(folder, free: room.freeInodes, total: room.totalInodes)
            if room.isReadOnly { throw Errno.readOnlyFileSystem }
            try requestWriteAccess(to: folder)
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
