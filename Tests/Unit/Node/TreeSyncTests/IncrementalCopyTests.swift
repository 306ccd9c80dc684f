import CLinux
import Glibc
import LinuxSystem
import Primitives
import Testing
import TreeSync

/// Serialized, because the syncfs of another test would clean the pages that a test of mappings needs dirty.
@Suite(.serialized) struct IncrementalCopyTests {
    @Test func onlyChangedBlocksAreSentAndPatchedInPlace() async throws {
        let scratch = try Scratch()
        try put(filled(80 * block), scratch.source + "/hot")
        try put(filled(80 * block), scratch.source + "/cold")
        try await settle()
        let sender = try scratch.sender()
        let batches = try sender.batches()
        #expect(batches.count > 5 && batches.allSatisfy { $0.count <= 2 << 20 })
        try scratch.apply(batches)
        let patched = try File.open(scratch.target + "/hot", O_RDONLY)
        let unchanged = try scratch.copy(with: sender)
        #expect(unchanged.readBytes == 0 && unchanged.sentBytes == 0)

        try put([1], scratch.source + "/hot", at: 5 * block)
        let progress = try scratch.copy(with: sender)
        #expect(progress.readBytes == 80 * block)
        #expect((block..<block + 500).contains(Int(progress.sentBytes)))
        #expect(try progress.visitedBytes == TreeSurvey(of: [scratch.source]).bytes)
        #expect(try patched.read(upTo: 1, at: 5 * block) == [1])
        try scratch.expectEqual()
    }

    /// The second write finds its page dirty unless the pass has written it back, and then sets no time.
    @Test(arguments: [false, true])
    func writesThroughAMappingAreFound(isFrozen: Bool) async throws {
        let scratch = try Scratch()
        try put(filled(block), scratch.source + "/db")
        let file = try File.open(scratch.source + "/db", O_RDWR)
        let memory = try #require(mmap(nil, block, PROT_READ | PROT_WRITE, MAP_SHARED, file.number, 0))
        defer { munmap(memory, block) }
        memory.storeBytes(of: 1, as: UInt8.self)
        try await settle()
        let sender = try scratch.sender()
        try scratch.copy(with: sender, isFrozen: isFrozen)
        memory.storeBytes(of: 2, as: UInt8.self)
        try scratch.copy(with: sender)
        try scratch.expectEqual()
    }

    @Test func aSparseFileThatShrinksWhileItIsReadGainsNoZeros() throws {
        let scratch = try Scratch()
        let path = scratch.source + "/sparse"
        try put(filled(block), path)
        try put(filled(block), path, at: 100 * block)
        try put([9], path, at: 200 * block)
        let receiver = TreeReceiver(roots: [scratch.target])
        try scratch.sender().pass(
            progress: { if $0.readBytes > 0 { _ = truncate(path, 150 * block) } }, emit: { try receiver.apply($0) })
        #expect(status(scratch.target + "/sparse").st_size == 150 * block)
    }

    @Test func holesCostNothingAndWrittenZerosStay() throws {
        let scratch = try Scratch()
        let far = 15 << 40
        try put(filled(3 * block), scratch.source + "/sparse")
        try put([9], scratch.source + "/sparse", at: far)
        let sender = try scratch.sender()
        #expect(try scratch.copy(with: sender).readBytes == 3 * block + 1)
        try put(filled(block, 0), scratch.source + "/sparse", at: block)
        #expect(try scratch.copy(with: sender).sentBytes < block + 500)
        let copy = try File.open(scratch.target + "/sparse", O_RDONLY)
        let seekData: Int32 = 3
        #expect(lseek(copy.number, block, seekData) == block)
        #expect(lseek(copy.number, 3 * block, seekData) == far)
        #expect(try copy.read(upTo: 2, at: far) == [9])
    }

    @Test func reservedSpaceStaysReservedUntilItIsFreed() throws {
        let scratch = try Scratch()
        try put([1], scratch.source + "/log")
        let file = try File.open(scratch.source + "/log", O_WRONLY)
        let size = 40 * block + 7
        let result = posix_fallocate(file.number, 0, size)
        try #require(result == 0)
        func allocated() -> Int {
            var status = stat()
            return stat(scratch.target + "/log", &status) == 0 ? status.st_blocks * 512 : -1
        }
        let sender = try scratch.sender()
        try scratch.copy(with: sender)
        #expect(allocated() >= size)
        #expect(try scratch.copy(with: scratch.sender()).sentBytes == 0)
        try #require(truncate(scratch.source + "/log", 1) == 0 && truncate(scratch.source + "/log", size) == 0)
        try scratch.copy(with: sender)
        #expect((1..<2 * block).contains(allocated()))
        try scratch.expectEqual()
    }

    @Test func rootsCorrespondByPositionAndShareNoInode() throws {
        let (first, second) = (try Scratch(), try Scratch())
        try put([1], first.source + "/a")
        try put([2], second.source + "/a")
        try put([3], first.target + "/a")
        try #require(link(first.target + "/a", second.target + "/a") == 0)
        let targets = [first.target, second.target]
        let sender = TreeSender(roots: [first.source, second.source], key: try TreeKey(bytes: first.key.bytes))
        try TreeInventory.list(
            roots: targets, key: first.key, progress: { _ in }, emit: { try sender.take(inventory: $0) })
        let batches = try sender.batches()
        #expect(throws: Failure.self) { try first.apply(batches) }
        let receiver = TreeReceiver(roots: targets)
        for batch in batches { try receiver.apply(batch) }
        try receiver.endPass()
        try first.expectEqual()
        try second.expectEqual()
    }

    @Test func inheritedACLsDoNotLeakIn() throws {
        let scratch = try Scratch()
        try File.createFolders(scratch.source + "/folder")
        try put([1], scratch.source + "/folder/file")
        try #require(mkfifo(scratch.source + "/fifo", 0o644) == 0)
        let value = acl(user: 9)
        try #require(setxattr(scratch.target, "system.posix_acl_default", value, value.count, 0) == 0)
        try scratch.copy(with: scratch.sender())
        try scratch.expectEqual()
    }

    @Test func treeThatIsTooDeepIsRefusedWithTheLimit() throws {
        let scratch = try Scratch()
        let deepest = scratch.source + String(repeating: "/d", count: 256)
        try File.createFolders(deepest)
        try put([1], deepest + "/a")
        try #require(link(deepest + "/a", scratch.source + "/z") == 0)
        try scratch.copy(with: scratch.sender())
        #expect(status(scratch.target + "/z").st_nlink == 2)
        try File.createFolders(deepest + "/d")
        let failure = #expect(throws: Failure.self) { try scratch.copy(with: scratch.sender()) }
        #expect(failure?.message.contains("256 nested directories") == true)
    }

    @Test func surveyCountsHardLinksOnce() throws {
        let scratch = try Scratch()
        try put(filled(block), scratch.source + "/a")
        try #require(link(scratch.source + "/a", scratch.source + "/b") == 0)
        try put([1], scratch.target + "/c")
        let survey = try TreeSurvey(of: [scratch.source, scratch.target])
        let entries = [scratch.source, scratch.source + "/a", scratch.target, scratch.target + "/c"].map(status)
        #expect(survey.files == 2)
        #expect(survey.bytes == entries.reduce(0) { $0 + $1.st_blocks * 512 })
        let newest = entries.map { Int64($0.st_ctim.tv_sec * 1_000_000_000 + $0.st_ctim.tv_nsec) }.max()
        #expect(survey.lastChange.nanoseconds == newest)
    }

    @Test func surveyShowsAChangeThatKeepsSizeAndTime() async throws {
        let scratch = try Scratch()
        let path = scratch.source + "/a"
        try put([1], path)
        let old = status(path)
        let before = try TreeSurvey(of: [scratch.source]).digest
        try await settle()
        #expect(try TreeSurvey(of: [scratch.source]).digest == before)
        try put([2], path)
        try #require(utimensat(AT_FDCWD, path, [old.st_atim, old.st_mtim], 0) == 0)
        #expect(try TreeSurvey(of: [scratch.source]).digest != before)
    }

    @Test(.enabled(if: isRoot, "mounts a file system: needs root"))
    func mountPointsAreNotEntered() throws {
        let scratch = try Scratch()
        let inner = scratch.source + "/inner"
        try File.createFolders(inner)
        try #require(mount("tmpfs", inner, "tmpfs", 0, "size=1m") == 0)
        defer { umount2(inner, Int32(MNT_DETACH)) }
        try put([1], inner + "/file")
        try scratch.copy(with: scratch.sender())
        #expect(try File.names(in: scratch.target + "/inner") == [])
        #expect(try TreeSurvey(of: [scratch.source]).files == 0)
        #expect(try !TreeSurvey(of: [scratch.source]).showsWrites)
        #expect(try !TreeSurvey(of: [inner]).showsWrites)
        #expect(!TreeSnapshot.canClone(in: inner))
    }

    @Test(.enabled(if: isRoot, "mounts a small file system: needs root"))
    func writesLeaveTheDisksReserve() throws {
        let scratch = try Scratch()
        try #require(mount("tmpfs", scratch.target, "tmpfs", 0, "size=4m") == 0)
        defer { umount2(scratch.target, Int32(MNT_DETACH)) }
        try put(filled(4 << 20), scratch.source + "/large")
        let failure = #expect(throws: Failure.self) { try scratch.copy(with: scratch.sender()) }
        #expect(failure?.code == .resourceExhausted)
        #expect(failure?.message.contains("/target/large: the disk is full") == true)
        let room = try DiskRoom(at: scratch.target)
        #expect(room.freeBytes >= room.reservedBytes)
        let journal = try BatchFile(creating: scratch.target + "/journal")
        #expect(throws: Failure.self) { try journal.append(filled(Int(room.usableBytes) + 1)) }
        #expect(throws: Failure.self) { try journal.finish(isDurable: false) }
    }

    @Test(.enabled(if: isRoot, "mounts a file system without room for attributes: needs root"))
    func attributeThatTheTargetCannotStoreIsAnError() throws {
        let scratch = try Scratch()
        try put([1], scratch.source + "/a")
        try #require(setxattr(scratch.source + "/a", "user.x", "1", 1, 0) == 0)
        try #require(mount("tmpfs", scratch.target, "tmpfs", 0, "size=1m,nr_inodes=2") == 0)
        defer { umount2(scratch.target, Int32(MNT_DETACH)) }
        let failure = #expect(throws: Failure.self) { try scratch.copy(with: scratch.sender()) }
        #expect(failure?.message.contains("user.x of \(scratch.target)/a") == true)
    }
}
