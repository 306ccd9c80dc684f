import AgentCore
import ClusterModel
import ContainerFiles
import Dockerfile
import EnginePorts
import ImageStore
import LinuxSystem
import LocalContainers
import Logging
import Primitives
import TaskLogs
import VolumeStore
import WorkerNode

/// Removes ended tasks' containers, unneeded images, build cache and kept logs when the disk fills up, and enforces
/// `--image-limit`. ``ImageSweep`` decides which images may go.
actor DiskCollector {
    private static let checkInterval = Duration.seconds(5)
    /// The pause between passes, unless the disk or the images have grown.
    private static let passInterval = Duration.seconds(30)
    /// The cache of recent builds stays for this long, unless a write has found no room.
    private static let cacheGracePeriod = Duration.seconds(600)
    /// An ended task's container with less files and log stays: the kept end of its log would take much of that again.
    private static let smallContainerBytes: Int64 = 2 << 20

    private let machine: Machine
    private var images: ImageAdapter { machine.images }
    private var builds: BuildAdapter { machine.builds }
    /// The ended containers that were measured and stay.
    private var smallContainers: Set<String> = []
    private let folder: String
    /// Containers and logs are here, which may be another disk than that of the images.
    private let stateFolder: String
    private let isOn: Bool
    private let limitBytes: Int64?
    private let log: Logger
    private var pass: Task<Void, Never>?
    private var lastPass: (time: Instant, usedBytes: UInt64)?
    private var lastLimiting: (time: Instant, bytes: Int64)?

    init(machine: Machine, settings: DaemonSettings, log: Logger) {
        self.machine = machine
        self.log = log
        folder = "\(settings.state)/images"
        stateFolder = settings.state
        isOn = settings.collects
        limitBytes = settings.imageLimitBytes
    }

    /// Runs until it is cancelled.
    func run() async throws {
        while true {
            do { try await enforceLimit() } catch {
                if !Task.isCancelled { log.warning("images may exceed --image-limit: \(error)") }
            }
            machine.keptLogs.trim()
            await machine.nodeVolumes.relieveDisk()
            await check()
            try await PollTimer.wait(Self.checkInterval)
        }
    }

    /// Makes a pass if one is due, and waits for it.
    ///
    /// - Parameter isFull: a write has failed for lack of room, and how much it needs is unknown.
    func check(isFull: Bool = false) async {
        guard isOn else { return }
        while let running = pass { await running.value }
        guard let room = try? DiskRoom(at: folder), !room.isReadOnly, isFull || isDue(DiskPressure(room)) else {
            return
        }
        let task = Task {
            do { try await collect(isFull: isFull || room.usableBytes == 0) } catch {
                log.warning("the collector cannot make room in \(folder): \(error)")
            }
            lastPass = (Clock.now, (try? DiskRoom(at: folder))?.usedBytes ?? room.usedBytes)
            pass = nil
        }
        pass = task
        await task.value
    }

    private func isDue(_ disk: DiskPressure) -> Bool {
        guard disk.isHigh else { return false }
        guard let lastPass else { return true }
        let growth = disk.usedBytes - min(disk.usedBytes, lastPass.usedBytes)
        return Clock.now - lastPass.time >= Self.passInterval || growth > disk.percentBytes
    }

    private func excessBytes() throws -> Int64 { DiskPressure(try DiskRoom(at: folder)).excessBytes }

    private func collect(isFull: Bool) async throws {
        // The containers' files are deleted in the background, so only the next pass sees the room.
        let excess = try excessBytes()
        if await removeEndedTasks(bytes: DiskPressure(try DiskRoom(at: stateFolder)).excessBytes) > excess, !isFull {
            return
        }
        try await collectImages(isFull: isFull)
        let room = try DiskRoom(at: stateFolder)
        guard DiskPressure(room).isHigh else { return }
        machine.keptLogs.trim(
            toBytes: room.usableBytes == 0 ? KeptLogLimits.fullDiskBytes : KeptLogLimits.tightDiskBytes)
    }

    /// Removes the oldest first.
    ///
    /// - Returns: the size of the removed containers.
    private func removeEndedTasks(bytes wanted: Int64) async -> Int64 {
        let ended = machine.taskContainers.filter { $0.record.phase == .ended }
        smallContainers.formIntersection(ended.map(\.id))
        var freed: Int64 = 0
        for container in ended.sorted(by: { $0.record.status.timestamp < $1.record.status.timestamp })
        where freed < wanted && !smallContainers.contains(container.id) {
            let name = container.record.task.name
            do {
                let folder = container.tasks.folder(of: container.record.task.id)
                let size = try await OwnThread.run("task-size") { try TreeSize.bytes(below: folder) }
                guard size > Self.smallContainerBytes else {
                    smallContainers.insert(container.id)
                    continue
                }
                try await container.remove(isForced: false)
                freed += size
                log.info("the container of ended task \(name) was removed: the disk is nearly full")
            } catch { log.warning("the collector cannot remove the container of ended task \(name): \(error)") }
        }
        return freed
    }

    private func collectImages(isFull: Bool) async throws {
        let store = try images.store()
        // The files of removed images stay until the pulls and builds under way have ended, so the disk looks too full.
        if !isFull, await store.isGarbagePending { return }
        let ofImages = Set(try await builds.cacheRecords().filter(\.isShared).map(\.id))
        let sweep: ImageSweep = isFull ? .collectAll : .collect(bytes: try excessBytes())
        if try await remove(sweep, because: "the disk is nearly full") {
            // The cache holds the layers of the images that were built here.
            try await pruneCache { !$0.isShared && ofImages.contains($0.id) }
        }
        if !isFull, await store.isGarbagePending { return }
        var rest = isFull ? Int64.max : try excessBytes()
        guard rest > 0 else { return }
        var chosen: Set<String> = []
        for record in try await builds.cacheRecords().sorted(by: { $0.lastUsed < $1.lastUsed }) where rest > 0 {
            let isIdle = Clock.wallTime - record.lastUsed > Self.cacheGracePeriod
            guard !record.isShared, !record.isInUse, isFull || isIdle else { continue }
            chosen.insert(record.id)
            rest -= record.sizeBytes
        }
        if !chosen.isEmpty { try await pruneCache { [chosen] in chosen.contains($0.id) } }
    }

    private func pruneCache(_ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool) async throws {
        let bytes = try await builds.pruneCache(isWanted).bytes
        if bytes > 0 { log.info("\(bytes) bytes of the build cache were removed: the disk is nearly full") }
    }

    private func enforceLimit() async throws {
        guard let limitBytes else { return }
        let bytes = try await images.store().totalBytes()
        guard bytes > limitBytes else { return }
        if let last = lastLimiting, bytes == last.bytes, Clock.now - last.time < Self.passInterval { return }
        lastLimiting = (Clock.now, bytes)
        _ = try await remove(
            .limit(bytes: limitBytes), because: "images took more than the limit of \(limitBytes) bytes")
    }

    /// - Returns: whether any image was removed.
    private func remove(_ sweep: ImageSweep, because reason: String) async throws -> Bool {
        let swept = try await images.sweep(sweep)
        for image in swept {
            let name = image.names.first.map { " (\($0.familiarName))" } ?? ""
            log.info("image \(image.id.short)\(name) was removed: it was unused, and \(reason)")
            images.publish("delete", of: image.id.description, as: image.id.description, labels: [:])
        }
        return !swept.isEmpty
    }
}
