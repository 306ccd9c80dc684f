public import LinuxSystem
import Primitives

/// Operations on the container's cgroup.
extension Container {
    /// Freezes all its processes, transparently to them.
    public func pause() async throws {
        try await runtime.pool.run { [paths] in
            do throws(Cgroup.Failure) {
                try paths.cgroup.freeze()
            } catch {
                throw ContainerRuntime.failure("pause container \(paths.id)", error)
            }
        }
    }

    public func unpause() async throws {
        try await runtime.pool.run { [paths] in
            do throws(Cgroup.Failure) {
                try paths.cgroup.thaw()
            } catch {
                throw ContainerRuntime.failure("unpause container \(paths.id)", error)
            }
        }
    }

    public func isPaused() async throws -> Bool {
        try await runtime.pool.run { [paths] in paths.cgroup.isFrozen }
    }

    /// Changes the limits of a running container. Nil limits stay unchanged, negative ones are removed.
    ///
    /// - Returns: the limits that this node's kernel does not support, named as `docker run` options.
    @discardableResult
    public func update(_ limits: CgroupLimits) async throws -> [String] {
        try await runtime.pool.run { [paths] in
            do throws(Cgroup.Failure) {
                return try paths.cgroup.apply(limits)
            } catch {
                throw ContainerRuntime.failure("limit container \(paths.id)", error)
            }
        }
    }

    /// Whether the OOM killer has killed one of its processes since it started.
    public var hasRunOutOfMemory: Bool {
        get async {
            let kills = try? await runtime.pool.run { [paths] in paths.cgroup.outOfMemoryKills }
            return kills ?? 0 > 0
        }
    }

    /// Its processes' pids in the node's namespace, sorted.
    public func processes() async throws -> [Int32] {
        try await runtime.pool.run { [paths] in paths.cgroup.processes }
    }
}
