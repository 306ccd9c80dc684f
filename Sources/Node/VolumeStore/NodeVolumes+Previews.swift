import ClusterModel
import LinuxSystem
import Logging
import Synchronization

/// Volumes of previews, which end with their branches.
extension NodeVolumes {
    /// Calls ``removeOfPreviews(sparing:)`` after each task of a removed service, and at intervals, until cancelled.
    public func expirePreviews(sparing wanted: @Sendable () async throws -> [String]) async {
        let bell = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
        serviceEnds.withLock { $0 = bell.continuation }
        let timer = Task {
            while (try? await Clock.sleep(for: VolumeLimits.previewInterval)) != nil { bell.continuation.yield() }
        }
        defer { timer.cancel() }
        for await _ in bell.stream {
            do { try await removeOfPreviews(sparing: wanted) } catch {
                log.info("the volumes of previews stay for now: \(error)")
            }
        }
    }

    /// Removes the volumes of previews that no container has and no service names.
    ///
    /// - Parameter wanted: asks the managers for the node's volumes that services name or wait for.
    /// - Throws: the error of `wanted`; nothing is removed then.
    func removeOfPreviews(sparing wanted: @Sendable () async throws -> [String]) async throws {
        // The managers can spare only the volumes that the node reports.
        let unused = catalog.list.map(\.name).filter { unusedOfPreview($0) != nil }
        if unused.isEmpty { return }
        let spared = Set(try await wanted())
        for name in unused where !spared.contains(name) {
            do {
                try await turns.take(name) { [self] in
                    guard let volume = unusedOfPreview(name), (try? checkData(of: name)) != nil else { return }
                    try await removeHere(volume, force: false)
                    log.info("removed the volume \(name), because its preview no longer has it")
                }
            } catch { log.error("the volume \(name) of a preview: \(error)") }
        }
        onChange()
    }

    /// Nil unless a preview has created the volume, and was the last to use it.
    private func unusedOfPreview(_ name: String) -> Volume? {
        // Each preview's name has two dashes, so other stacks' volumes cost no read of their record.
        guard let known = catalog[name], known.stack.contains("--"), known.copy == nil,
            name.hasPrefix(known.stack + "_"), known.usedBy.hasPrefix(known.stack + "_"), claims.holders(of: name) == 0,
            let volume = try? folders.find(name), volume.definition.driver.isEmpty,
            volume.definition.labels[VolumeName.previewLabel] == known.stack
        else { return nil }
        return volume
    }
}
