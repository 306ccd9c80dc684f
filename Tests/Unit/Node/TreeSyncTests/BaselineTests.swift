import CLinux
import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import TreeSync

@Suite struct ExtentTests {
    /// Each byte is a hole (0), has no known place (1), or has one of two places.
    @Test(arguments: UInt64(0)..<8) func differencesAreThoseOfSingleBytes(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        func file() -> (extents: [Extent], bytes: [UInt64]) {
            var (extents, bytes) = ([Extent](), [UInt64]())
            for _ in 0..<Int.random(in: 0...10, using: &random) {
                let (kind, start) = (UInt64.random(in: 0...3, using: &random), Int64(bytes.count))
                bytes += Array(repeating: kind, count: .random(in: 1...5, using: &random))
                let place = kind == 1 ? nil : Extent.Place(base: 0, shift: kind)
                if kind != 0 { extents.append(Extent(range: start..<Int64(bytes.count), place: place)) }
            }
            return (extents, bytes + Array(repeating: 0, count: 50 - bytes.count))
        }
        for _ in 0..<100 {
            let (a, b) = (file(), file())
            let expected = (0..<50).filter { a.bytes[$0] != b.bytes[$0] || a.bytes[$0] == 1 }
            #expect(a.extents.differences(from: b.extents).joined().map { Int($0) } == expected)
        }
    }
}

private let hasFileSystems = ["xfs", "btrfs"].allSatisfy { name in
    ((try? File.readText("/proc/filesystems")) ?? "").split(whereSeparator: \.isWhitespace).contains(name[...])
}

/// A source on a new file system, which a child process holds in a mount namespace of its own.
private final class ReflinkSource {
    static let kinds = [
        ("xfs", "loop"), ("btrfs", "loop"), ("btrfs", "loop,compress-force"), ("btrfs", "loop,nodatacow"),
    ]

    let scratch: Scratch
    let disk: String
    let baselines = TreeBaselines()
    let sender: TreeSender
    private let holder: UnsafeMutablePointer<FILE>
    var table: String { disk + "/data/table" }

    init(_ system: String, _ options: String) async throws {
        let scratch = try Scratch()
        let script = """
            cd \(scratch.path) && truncate -s 320M image && mkfs.\(system) -q image >/dev/null &&
            unshare --mount sh -c 'mount -o \(options) image source && echo $$ >pid && exec cat' || echo failed >pid
            """
        holder = try #require(popen(script, "we"))
        var answer = ""
        for _ in 0..<6000 where !answer.hasSuffix("\n") {
            try await Task.sleep(for: .milliseconds(20))
            answer = (try? File.readText(scratch.path + "/pid")) ?? ""
        }
        let pid = try #require(Int(answer.dropLast()), "cannot mount \(system): run `make test-deps`")
        self.scratch = scratch
        disk = "/proc/\(pid)/root\(scratch.source)"
        sender = TreeSender(roots: [disk + "/data"], key: scratch.key, baselines: baselines)
        try #require(mkdir(disk + "/data", 0o755) == 0)
        try put(filled(100 * block), table)
    }

    deinit { pclose(holder) }

    @discardableResult
    func copy(isFrozen: Bool = false, sourceLocation: SourceLocation = #_sourceLocation) throws -> PassProgress {
        let progress = try scratch.copy(with: sender, isFrozen: isFrozen)
        #expect(try listing(of: disk + "/data") == listing(of: scratch.target), sourceLocation: sourceLocation)
        return progress
    }
}

@Suite(.serialized, .enabled(if: isRoot && hasFileSystems, "mounts XFS and Btrfs: needs root, and both in the kernel"))
struct BaselineTests {
    private struct Abort: Error {}

    @Test(arguments: ReflinkSource.kinds)
    func onlyChangedBlocksAreRead(system: String, options: String) async throws {
        let source = try await ReflinkSource(system, options)
        #expect(try source.copy().trackedFiles == 1)
        try put([1], source.table, at: 50 * block + 9)
        for isFrozen in [true, false] {
            let read = try source.copy(isFrozen: isFrozen).readBytes
            // A file system may move the neighbours of a written page too.
            #expect(read > 0 && read <= 32 * block)
        }
        #expect(try source.copy(isFrozen: true).readBytes == 0)
        try File.remove(source.table)
        try source.copy()
        #expect(source.baselines.isEmpty)
    }

    @Test(arguments: ReflinkSource.kinds)
    func noChangeIsMissed(system: String, options: String) async throws {
        let source = try await ReflinkSource(system, options)
        var random = SeededRandom(seed: UInt64(system.count + options.count))
        func number(_ range: Range<Int>) -> Int { Int.random(in: range, using: &random) }
        let file = open(source.table, O_RDWR | O_CLOEXEC)
        defer { close(file) }
        let mapping = try #require(mmap(nil, 64 * block, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0))
        defer { munmap(mapping, 64 * block) }
        try source.copy()
        for round in 0..<30 {
            for _ in 0..<4 {
                let (offset, count) = (number(0..<110 * block), number(1..<4 * block))
                switch number(0..<6) {
                case 0: ftruncate(file, max(offset, 64 * block))
                case 1: _ = clinux_punch_hole(file, Int64(offset), Int64(count))
                case 2: posix_fallocate(file, offset, count)
                case 3: mapping.storeBytes(of: UInt8(round), toByteOffset: offset % 4 * block, as: UInt8.self)
                default: try put(filled(count, UInt8(number(0..<3))), source.table, at: offset)
                }
            }
            if round % 5 == 4 {
                // The receiver gets nothing of a pass that fails within the file, or after it.
                #expect(throws: Abort.self) {
                    try source.sender.pass(progress: { _ in if round % 2 == 0 { throw Abort() } }) { _ in throw Abort()
                    }
                }
            }
            #expect(try source.copy(isFrozen: number(0..<2) == 0).untrackedFiles == 0)
        }
    }

    @Test func baselinesGiveWayOnAFullDisk() async throws {
        let source = try await ReflinkSource("xfs", "loop")
        try source.copy()
        let filler = open(source.disk + "/filler", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        defer { close(filler) }
        let free = Int(try DiskRoom(at: source.disk).freeBytes)
        try #require(posix_fallocate(filler, 0, free - (8 << 20)) == 0)
        source.baselines.yieldRoom()
        try put([1], source.table)
        for isFrozen in [true, false] { #expect(try source.copy(isFrozen: isFrozen).untrackedFiles == 1) }
        ftruncate(filler, 0)
        try put([2], source.table)
        #expect(try source.copy().trackedFiles == 1)
    }
}
