import AgentCore
import ClusterModel
import LinuxSystem
import Primitives
import VolumeStore
import WorkerNode

/// Measures in the background what fills a disk, and only while that is short of space or inodes.
actor DiskSurvey {
    private let folder: String
    private let users: @Sendable () async -> [DiskUser]
    private var report: DiskReport?
    private var isMeasuring = false
    private var lastWalk: (end: Instant, duration: Duration)?

    init(folder: String, users: @escaping @Sendable () async -> [DiskUser]) {
        self.folder = folder
        self.users = users
    }

    /// Returns the latest report, and begins the next measurement.
    func follow(isShort: Bool) -> DiskReport? {
        if !isShort {
            (report, lastWalk) = (nil, nil)
        } else if !isMeasuring {
            isMeasuring = true
            Task { await measure() }
        }
        return report
    }

    private func measure() async {
        defer { isMeasuring = false }
        guard let room = try? await OwnThread.run("disk-room", { [folder] in try DiskRoom(at: folder) }) else { return }
        if let report, let lastWalk {
            let isOutdated = report.isOutdated(byFree: room.free)
            let pause = isOutdated ? ConditionLimits.sampleInterval : ConditionLimits.diskSurveyInterval
            if Clock.now < lastWalk.end + max(pause, lastWalk.duration * ConditionLimits.diskSurveyPauses) { return }
        }
        // The figures do not wait for the walk, which can take minutes.
        var next = DiskReport(free: room.free, total: room.total)
        next.users = report?.users ?? []
        report = next
        let start = Clock.now
        let found = await users()
        report?.users = found
        lastWalk = (Clock.now, Clock.now - start)
    }
}
