import Glibc
import LinuxSystem
public import Primitives
import Synchronization

/// A local copy of a tree, by reflinks where the file system has them. It is not synced to disk, and the caller removes
/// it.
public final class TreeSnapshot: Sendable {
    private let source: String
    private let target: String
    private let key = TreeKey()
    /// Protects the index.
    private let lock = Mutex(())
    nonisolated(unsafe) private let index = TreeIndex(roots: [IndexedInode(.directory)])

    /// Whether files in this directory can have reflinks.
    public static func canClone(in folder: String) -> Bool {
        do {
            let original = try OpenEntry.unnamed(in: folder)
            try original.write([1], at: 0)
            return try OpenEntry.unnamed(in: folder).clone(original)
        } catch { return false }
    }

    /// Creates `target`, which must not exist. It stays empty until the first refresh.
    public init(of source: String, at target: String) throws(Failure) {
        _ = try OpenEntry.root(source)
        _ = try attempt(to: "create", target) { try checked(mkdir(target, 0o700)) }
        self.source = source
        self.target = target
    }

    /// Copies what has changed since the last call, and blocks meanwhile. May be called again after an error.
    ///
    /// - Parameter isFrozen: see ``TreeSender/pass(isFrozen:progress:emit:)``.
    public func refresh(isFrozen: Bool = false, progress: (PassProgress) throws -> Void) throws {
        try lock.withLock { _ in
            _ = try TreePass.run(
                roots: [source], index: index, key: key, isFrozen: isFrozen, to: LocalTarget(target), progress: progress
            )
        }
    }
}

private final class LocalTarget: ChangeTarget {
    private let patcher: TreePatcher
    private(set) var sentBytes: UInt64 = 0
    let isLocal = true

    init(_ root: String) { patcher = TreePatcher(roots: [root]) }

    func send(_ change: TreeChange) throws {
        try patcher.apply(change)
        if case .data(_, let bytes) = change { sentBytes += UInt64(bytes.count) }
    }

    func clone(_ source: OpenEntry) throws -> Bool { try patcher.clone(source) }

    func finish() {}
}
