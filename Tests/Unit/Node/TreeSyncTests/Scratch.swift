import CLinux
import Glibc
import LinuxSystem
import Primitives
import Testing
import TreeSync

let isRoot = geteuid() == 0
let block = 64 << 10

/// A temporary directory with a source and a target. /var/tmp is on a disk also where /tmp is in memory.
final class Scratch {
    let path = "/var/tmp/tree-sync-\(UInt64.random(in: .min ... .max))"
    let key = TreeKey()
    var source: String { path + "/source" }
    var target: String { path + "/target" }

    init() throws {
        try File.createFolders(source)
        try File.createFolders(target)
    }

    deinit { try? File.removeTree(path) }

    /// A sender that has taken the target's inventory.
    func sender() throws -> TreeSender {
        let sender = TreeSender(roots: [source], key: key)
        for batch in try inventory() { try sender.take(inventory: batch) }
        return sender
    }

    func inventory() throws -> [[UInt8]] {
        var batches: [[UInt8]] = []
        try TreeInventory.list(roots: [target], key: key, progress: { _ in }, emit: { batches.append($0) })
        return batches
    }

    func apply(_ batches: [[UInt8]]) throws {
        let receiver = TreeReceiver(roots: [target])
        for batch in batches { try receiver.apply(batch) }
        try receiver.endPass()
    }

    /// Applies batches without the syncfs of `endPass`, which waits for the writes of all other tests.
    @discardableResult
    func copy(with sender: TreeSender, isFrozen: Bool = false) throws -> PassProgress {
        let receiver = TreeReceiver(roots: [target])
        return try sender.pass(isFrozen: isFrozen, progress: { _ in }, emit: { try receiver.apply($0) })
    }

    func expectEqual(_ comment: Comment? = nil, sourceLocation: SourceLocation = #_sourceLocation) throws {
        let differences = Set(try listing(of: source)).symmetricDifference(try listing(of: target))
        #expect(differences.sorted() == [], comment, sourceLocation: sourceLocation)
    }
}

extension TreeSender {
    func batches() throws -> [[UInt8]] {
        var batches: [[UInt8]] = []
        try pass(progress: { _ in }, emit: { batches.append($0) })
        return batches
    }
}

func put(_ bytes: [UInt8], _ path: String, at offset: Int = 0) throws {
    let file = try File.open(path, O_WRONLY | O_CREAT)
    try #require(pwrite(file.number, bytes, bytes.count, offset) == bytes.count)
}

func filled(_ count: Int, _ byte: UInt8 = 7) -> [UInt8] { Array(repeating: byte, count: count) }

func status(_ path: String) -> stat {
    var status = stat()
    lstat(path, &status)
    return status
}

/// Waits until the sender trusts the ctimes of all earlier changes.
func settle() async throws { try await Task.sleep(for: .milliseconds(2100)) }

/// A path as bytes, without a terminator.
struct RawPath {
    var bytes: [CChar]
    var c: [CChar] { bytes + [0] }

    init(_ text: String) { bytes = Array(text.utf8CString.dropLast()) }

    func appending(_ name: [CChar]) -> RawPath {
        var path = self
        path.bytes += [47] + name
        return path
    }

    var status: stat {
        var status = stat()
        lstat(c, &status)
        return status
    }

    var type: mode_t { status.st_mode & S_IFMT }

    /// This path and all below it, sorted.
    var tree: [RawPath] {
        guard type == S_IFDIR, let stream = opendir(c) else { return [self] }
        defer { closedir(stream) }
        var names: [[CChar]] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) {
                $0.prefix { $0 != 0 }.map(CChar.init(truncatingIfNeeded:))
            }
            if name != [46], name != [46, 46] { names.append(name) }
        }
        return [self] + names.sorted { $0.lexicographicallyPrecedes($1) }.flatMap { appending($0).tree }
    }
}

/// One line for each entry, with all that a copy must keep. Shares no code with the module.
func listing(of root: String) throws -> [String] {
    var firstNames: [ino_t: String] = [:]
    var buffer = [CChar](repeating: 0, count: 4096)
    return try RawPath(root).tree.filter { $0.type != S_IFSOCK }.map { path in
        let status = path.status
        let name = "\(Array(path.bytes.dropFirst(root.utf8.count)))"
        let first = firstNames[status.st_ino] ?? name
        firstNames[status.st_ino] = first
        var line = "\(name) = \(first) \(String(status.st_mode, radix: 8)) \(status.st_uid):\(status.st_gid)"
        line += " \(status.st_mtim.tv_sec).\(status.st_mtim.tv_nsec) \(status.st_rdev)"
        if path.type == S_IFLNK {
            let count = try checked(readlink(path.c, &buffer, 4096))
            line += " -> \(buffer[..<count])"
        }
        if path.type == S_IFREG {
            let content = try OwnedDescriptor(adopting: checked(open(path.c, O_RDONLY))).read(
                upTo: min(status.st_size, 16 << 20))
            var hasher = Hasher()
            content.withUnsafeBytes { hasher.combine(bytes: $0) }
            line += " \(status.st_size) \(hasher.finalize())"
        }
        let count = try checked(llistxattr(path.c, &buffer, 4096))
        for name in buffer[..<count].split(separator: 0).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            let size = try checked(lgetxattr(path.c, name + [0], &buffer, 4096))
            line += " \(name)=\(buffer[..<size])"
        }
        return line
    }
}

/// A POSIX ACL that gives one more user access.
func acl(user: UInt8) -> [UInt8] {
    let none: [UInt8] = [255, 255, 255, 255]
    let entries: [(tag: UInt8, id: [UInt8])] = [(1, none), (2, [user, 0, 0, 0]), (4, none), (16, none), (32, none)]
    return [2, 0, 0, 0] + entries.flatMap { [$0.tag, 0, 7, 0] + $0.id }
}

/// Makes random changes to a tree. Few names are used, so that entries often replace each other. A change that does not
/// fit its entry fails, and is ignored.
struct TreeMutator {
    private static let names: [[CChar]] = [
        [97], [98], [99], [100], [46, 46, 46], [CChar(truncatingIfNeeded: 255), 10],
    ]
    private static let sizes = [0, 1, 100, block - 1, block, block + 1, 3 * block, 9 * block + 5]

    var random: SeededRandom

    private mutating func pick<Element>(_ elements: [Element]) -> Element {
        elements[Int.random(in: elements.indices, using: &random)]
    }

    mutating func mutate(_ root: String, times: Int) {
        for _ in 0..<times {
            let all = RawPath(root).tree
            let files = all.filter { $0.type == S_IFREG }
            let fresh = pick(all.filter { $0.type == S_IFDIR }).appending(pick(Self.names))
            let old = pick(all)
            switch Int.random(in: 0..<15, using: &random) {
            case 0, 1: mkdir(fresh.c, 0o755)
            case 2, 3:
                unlink(fresh.c)
                write(fresh, flags: O_CREAT | O_EXCL)
            case 4, 5: if !files.isEmpty { write(pick(files), flags: 0) }
            case 6: if !files.isEmpty { truncate(pick(files).c, pick(Self.sizes)) }
            case 7, 8:
                unlink(fresh.c)
                linkat(AT_FDCWD, pick(files + [old]).c, AT_FDCWD, fresh.c, 0)
            case 9: rename(old.c, fresh.c)
            case 10: for path in fresh.tree.reversed() { remove(path.c) }
            case 11: createSpecial(fresh)
            default: changeMetadata(old)
            }
        }
    }

    private mutating func write(_ path: RawPath, flags: Int32) {
        let file = open(path.c, O_WRONLY | O_NOFOLLOW | flags, 0o644)
        guard file != -1 else { return }
        let bytes = filled(pick(Self.sizes), pick([0, 1, 2, 3]))
        pwrite(file, bytes, bytes.count, pick(Self.sizes))
        close(file)
    }

    private mutating func createSpecial(_ path: RawPath) {
        unlink(path.c)
        switch pick([0, 1, 2, 3]) {
        case 0: symlink(pick(["a", "../b", "missing"]), path.c)
        case 1: mkfifo(path.c, 0o640)
        case 2: mknod(path.c, S_IFSOCK | 0o600, 0)
        // Major number 60 is for local use, and has no driver.
        default: mknod(path.c, pick([S_IFCHR, S_IFBLK]) | 0o600, dev_t(clinux_makedev(60, pick([1, 2]))))
        }
    }

    private mutating func changeMetadata(_ path: RawPath) {
        let capabilities: [UInt8] = [1, 0, 0, 2, 0, 4] + filled(14, 0)
        let (name, value) = pick([
            ("user.a", filled(pick([0, 9]))), ("trusted.b", [1]), ("security.capability", capabilities),
            ("system.posix_acl_access", acl(user: pick([5, 6]))), ("system.posix_acl_default", acl(user: 9)),
        ])
        switch pick([0, 1, 2, 3, 3, 4]) {
        case 0: if path.type != S_IFLNK { chmod(path.c, pick([0o700, 0o4755, 0o2770, 0o1777])) }
        case 1: lchown(path.c, pick([0, 70]), pick([0, 71]))
        case 2:
            let time = timespec(tv_sec: pick([-5, 1_000_000]), tv_nsec: pick([0, 123_456_789]))
            utimensat(AT_FDCWD, path.c, [time, time], AT_SYMLINK_NOFOLLOW)
        case 3: lsetxattr(path.c, name, value, value.count, 0)
        default: lremovexattr(path.c, name)
        }
    }
}
