import LinuxSystem
import Logging
import Primitives
import TreeSync

/// Seals prove that a volume has not changed since before the last refresh of a daemon's run. They compare ctimes for
/// equality, because the clock may be wrong after a reboot.
extension NodeVolumes {
    /// Call once, before that refresh is asked for.
    package func seal(_ names: [String], inRun run: UInt64) async {
        let deadline = Clock.now + VolumeLimits.sealTimeout
        for name in names {
            do {
                let sealed = try await digest(of: name, inRun: run, deadline: deadline)
                try VolumeMarker.write(ListMessage([sealed]), to: sealFile(name))
            } catch { log.notice("the volume \(name) will be kept aside if its copy takes over: \(error)") }
        }
    }

    /// False also if that cannot be told.
    func isSealed(_ name: String, inRun run: UInt64) async -> Bool {
        do {
            let seal: ListMessage<String>? = try VolumeMarker.read(sealFile(name))
            guard let sealed = seal?.elements.first else { return false }
            return try await digest(of: name, inRun: run, deadline: nil) == sealed
        } catch {
            log.warning("cannot tell whether the volume \(name) has changed since its last refresh: \(error)")
            return false
        }
    }

    private func sealFile(_ name: String) -> String { "\(folders.path)/\(name)/seal" }

    /// Leaves out `_data` itself, whose ctime changes with the count of refreshes.
    private func digest(of name: String, inRun run: UInt64, deadline: Instant?) async throws -> String {
        let folder = folders.data(name)
        return try await OwnThread.run("volume-seal") { () throws -> String in
            var sum: UInt64 = 0
            let isWhole = TreeTimes.allEntries(below: folder) { inode, time in
                var first = SeededRandom(seed: inode)
                var second = SeededRandom(seed: first.next() ^ UInt64(truncatingIfNeeded: time.nanoseconds))
                sum &+= second.next()
                return deadline.map { Clock.now < $0 } ?? true
            }
            guard isWhole else { throw Failure(.unavailable, "not all of \(folder) could be listed in time") }
            return "\(run) \(sum)"
        }
    }
}
