import ContainerFiles
import ContainerRuntime
import Dockerfile
import Glibc
import ImageStore
import LinuxSystem
import Primitives

/// The directories of `RUN --mount=type=cache`, which persist across builds.
actor CacheMounts {
    private let folder: String
    private let files: ContainerFiles
    private let pool: BlockingPool
    /// The number of current users, by directory name.
    private var users: [String: Int] = [:]
    /// Directories that are held exclusively.
    private var locked: Set<String> = []

    private static let aboutName = "about"

    init(folder: String, files: ContainerFiles, pool: BlockingPool) {
        self.folder = folder
        self.files = files
        self.pool = pool
    }

    /// A cache directory that a command holds.
    struct Held: Sendable {
        let name: String
        /// The directory to mount.
        let path: String
        /// The overlayfs work directory next to it.
        let work: String
        let isNew: Bool
    }

    /// Acquires the cache, waiting while it is locked by another command.
    func take(_ mount: CacheMount, in scope: String? = nil) async throws -> Held {
        // No id of an unconfined build begins with a byte that is not UTF-8.
        let mark: [UInt8] = scope.map { [0xff] + Array($0.utf8) + [0xff] } ?? []
        let base = ContentDigest(hashing: mark + Array(mount.id.utf8)).hex
        var name = base
        switch mount.sharing {
        case .shared: while locked.contains(name) { try await Clock.sleep(for: ImageBuildLimits.lockPollInterval) }
        case .locked:
            while users[name] != nil { try await Clock.sleep(for: ImageBuildLimits.lockPollInterval) }
            locked.insert(name)
        case .private:
            let free = (0..<ImageBuildLimits.privateCaches).lazy.map { $0 == 0 ? base : "\(base)-\($0)" }.first {
                self.users[$0] == nil
            }
            guard let free else {
                throw Failure(
                    .resourceExhausted,
                    "\(ImageBuildLimits.privateCaches) commands have a cache \(mount.id) of their own: try later")
            }
            name = free
        }
        users[name, default: 0] += 1
        do {
            let place = "\(folder)/\(name)"
            let isNew = try await pool.run { try CacheMounts.prepare(place, mount) }
            return Held(name: name, path: place + "/data", work: place + "/work", isNew: isNew)
        } catch {
            release(name)
            throw Failure(.internal, "cannot make the cache \(mount.id): \(error)")
        }
    }

    func release(_ held: Held) { release(held.name) }

    /// Deletes a new cache whose initial content could not be copied completely, so that the next command recreates it.
    func forget(_ held: Held) async { try? await pool.run { try File.removeTree(held.path) } }

    private func release(_ name: String) {
        let left = (users[name] ?? 1) - 1
        users[name] = left > 0 ? left : nil
        locked.remove(name)
    }

    /// - Returns: whether the cache was created.
    private static func prepare(_ place: String, _ mount: CacheMount) throws(Errno) -> Bool {
        let isNew = !File.exists(place + "/data")
        if isNew {
            try File.createFolders(place, mode: 0o700)
            try File.replace("\(place)/\(aboutName)", with: Array(mount.id.utf8), isDurable: false)
            try File.createFolders(place + "/data")
            let data = try File.open(place + "/data", O_RDONLY | O_DIRECTORY)
            try data.changeOwner(user: mount.user, group: mount.group)
            guard fchmod(data.number, mount.mode) == 0 else { throw Errno.current }
        }
        // Record the time of last use.
        _ = utimensat(AT_FDCWD, place, nil, 0)
        return isNew
    }

    // MARK: Disk usage

    func entries() async -> [BuildCacheRecord] {
        let names = (try? await pool.run { [folder] in try File.names(in: folder) }) ?? []
        var entries: [BuildCacheRecord] = []
        for name in names {
            guard let entry = await entry(name) else { continue }
            entries.append(entry)
        }
        return entries
    }

    private func entry(_ name: String) async -> BuildCacheRecord? {
        let place = "\(folder)/\(name)"
        let about = try? await pool.run {
            var times = (stat(), stat())
            guard stat(place, &times.0) == 0, stat("\(place)/\(CacheMounts.aboutName)", &times.1) == 0 else {
                throw Errno.current
            }
            let text = try File.readText("\(place)/\(CacheMounts.aboutName)")
            return (text: text, used: times.0.st_mtim.tv_sec, made: times.1.st_mtim.tv_sec)
        }
        guard let about else { return nil }
        let tree = ContainerTree(name: about.text, layers: [], upper: place + "/data", work: place + "/work")
        return BuildCacheRecord(
            id: name, kind: .mount, text: "cache mount \(about.text)",
            sizeBytes: (try? await files.sizes(of: tree).written) ?? 0,
            created: Timestamp(nanoseconds: Int64(about.made) * 1_000_000_000),
            lastUsed: Timestamp(nanoseconds: Int64(about.used) * 1_000_000_000), uses: 1, isInUse: users[name] != nil,
            isShared: false)
    }

    /// - Returns: whether the cache was removed; false if a command is using it.
    func remove(_ name: String) async throws -> Bool {
        guard users[name] == nil else { return false }
        // Lock the cache during the removal.
        users[name] = 1
        locked.insert(name)
        defer { release(name) }
        try await pool.run { [folder] in try File.removeTree("\(folder)/\(name)") }
        return true
    }
}
