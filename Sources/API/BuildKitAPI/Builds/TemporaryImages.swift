import Dockerfile
import EnginePorts
import LinuxSystem
import Primitives
import Synchronization

/// Tracks untagged images that were built only for their files. They are removed shortly after the last build, because
/// until then the client may use one in another build.
final class TemporaryImages: Sendable {
    private struct State {
        var builds = 0
        /// The creation time of each temporary image, by id.
        var made: [String: Instant] = [:]
        /// Images that must stay because a concurrent build wants to keep them.
        var kept: Set<String> = []
        /// Set during a removal. New builds wait for it, or they could reuse an image that is about to be deleted.
        var removal: Announcement<Void>?
    }

    private let state = Mutex(State())
    private let wait: Duration
    private let all: @Sendable () async throws -> Set<String>
    private let remove: @Sendable (String) async -> Void

    /// - Parameters:
    ///   - all: the ids of the node's images.
    ///   - remove: removes an image, unless it has been tagged or a container uses it.
    init(
        wait: Duration = BuildKitLimits.nextBuildWait, all: @escaping @Sendable () async throws -> Set<String>,
        remove: @escaping @Sendable (String) async -> Void
    ) {
        self.wait = wait
        self.all = all
        self.remove = remove
    }

    /// Runs `build` after any removal in progress, and blocks further removals until it ends.
    func during<Result>(_ build: () async throws -> Result) async throws -> Result {
        while let removal = begin() { try await removal.value() }
        defer { end() }
        return try await build()
    }

    private func begin() -> Announcement<Void>? {
        state.withLock { state in
            if state.removal == nil { state.builds += 1 }
            return state.removal
        }
    }

    private func end() {
        let isLast = state.withLock { state in
            state.builds -= 1
            if state.builds == 0 { state.kept = [] }
            return state.builds == 0 && !state.made.isEmpty
        }
        guard isLast else { return }
        Task {
            try? await Clock.sleep(for: wait)
            await removeOld()
        }
    }

    private func removeOld() async {
        let now = Clock.now
        let removal = Announcement<Void>()
        let old = state.withLock { state -> [String] in
            // A running build triggers this again when it ends.
            guard state.builds == 0, state.removal == nil else { return [] }
            let old = state.made.filter { now - $0.value >= wait }.keys.sorted()
            for id in old { state.made[id] = nil }
            if !old.isEmpty { state.removal = removal }
            return old
        }
        guard !old.isEmpty else { return }
        for id in old { await remove(id) }
        state.withLock { $0.removal = nil }
        removal.announce(())
    }

    // MARK: Tracking built images

    private struct NotedBuild: ReadyBuild {
        let build: any ReadyBuild
        let isKept: Bool
        let images: TemporaryImages

        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String]) {
            // The build may yield an image that already exists on the node. That one must not be removed.
            let others = isKept ? [] : try await images.others()
            let image = try await build.run(report)
            images.note(image.id, isKept: isKept || others.contains(image.id))
            return image
        }
    }

    /// Wraps a build so that its image is tracked here.
    func noting(_ build: any ReadyBuild, isKept: Bool) -> any ReadyBuild {
        NotedBuild(build: build, isKept: isKept, images: self)
    }

    private func others() async throws -> Set<String> {
        let ids = try await all()
        return state.withLock { ids.subtracting($0.made.keys) }
    }

    private func note(_ id: String, isKept: Bool) {
        state.withLock { state in
            if isKept { state.kept.insert(id) }
            state.made[id] = state.kept.contains(id) ? nil : Clock.now
        }
    }
}
