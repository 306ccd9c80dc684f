import ClusterModel
import LinuxSystem
import Logging
import Primitives
import TreeSync
import VolumeStore

extension ContainerTasks {
    /// Measures volumes and folders. A freeze lasts for one walk through the tree, and for reading the files that have
    /// just changed, unless reflinks spare that.
    func estimates(of names: [String]) async -> [BackupEstimate] {
        let (folders, deadline) = (volumes.folders, Clock.now + BackupLimits.estimateTimeout)
        var found: [BackupEstimate] = []
        for name in names where Clock.now < deadline {
            let isUsed = await !freezer.runningContainers(of: [name]).isEmpty
            let files = name.hasPrefix("/") ? name + "/." : folders.data(name)
            do {
                let estimate = try await OwnThread.run("backup") {
                    let start = Clock.now
                    let survey = try TreeSurvey(of: [files], busySince: Clock.wallTime - BackupLimits.busyInterval)
                    var pause = Clock.now - start + BackupLimits.leastPause
                    if !folders.canClone([files]) {
                        pause += .milliseconds(survey.busyBytes / BackupLimits.readBytesPerMillisecond)
                        if try !folders.hasRoom(forCopies: [survey.bytes]) { pause += BackupLimits.resticPause }
                    }
                    var estimate = BackupEstimate(name: name)
                    estimate.bytes = survey.fileBytes
                    estimate.pauseMilliseconds = isUsed ? UInt64(clamping: pause.wholeMilliseconds) : 0
                    return estimate
                }
                found.append(estimate)
            } catch { log.warning("cannot measure \(name): \(error)") }
        }
        return found
    }
}

extension TreeSurvey {
    /// Whether a backup tries to do without a copy. A large volume is not tried, because a write makes it read twice.
    func isQuiet(at time: Timestamp) -> Bool {
        showsWrites && files >= BackupLimits.quietFiles && bytes <= BackupLimits.copiedBytes
            && lastChange + BackupLimits.quietInterval < time
    }
}

extension VolumeFolders {
    /// Whether copies of these directories among the volumes are made of reflinks.
    func canClone(_ trees: [String]) -> Bool {
        trees.allSatisfy { $0.hasPrefix(path + "/") || BackupFolder.sharesFileSystem($0, path) }
            && TreeSnapshot.canClone(in: path)
    }

    func hasRoom(forCopies sizes: [UInt64]) throws -> Bool {
        try sizes.allSatisfy { $0 <= BackupLimits.copiedBytes }
            && sizes.reduce(0, +) * 2 < DiskRoom(at: path).usableBytes
    }
}
