import Glibc
import LinuxSystem
import Primitives
import Testing

@testable import TreeSync

@Suite struct RefusalTests {
    private func name(_ text: String) -> EntryName { EntryName(listed: Array(text.utf8CString)) }

    private func batch<Record: BatchRecord>(_ records: [Record]) -> [UInt8] {
        var encoder = BatchEncoder<Record>(rootCount: 1, id: 1)
        for record in records { _ = encoder.add(record) }
        return encoder.finish()
    }

    @Test func changesCannotLeaveTheRoot() throws {
        let scratch = try Scratch()
        try put([1], scratch.source + "/file")
        try #require(symlink(scratch.source, scratch.target + "/out") == 0)
        try #require(symlink(scratch.source + "/file", scratch.target + "/alias") == 0)
        try #require(mkfifo(scratch.target + "/fifo", 0o600) == 0)
        let before = try listing(of: scratch.source)
        let refused: [[TreeChange]] = [
            [.enter(name(".."), isNew: false)], [.enter(name("."), isNew: false)], [.remove(name("../source"))],
            [.remove(name(""))], [.remove(name("a\0b"))], [.enter(name("out"), isNew: false)],
            [.openFile(name("alias"), isNew: false)], [.openFile(name("fifo"), isNew: false)],
            [.link(name("x"), to: [name("out"), name("file")])], [.link(name("x"), to: [name(".."), name("source")])],
            [.link(name("x"), to: [])], [.data(offset: 0, [1])], [.enterRoot(0, isNew: false)],
            [.openFile(name("x"), isNew: true), .data(offset: .max, [1])],
            [.openFile(name("x"), isNew: true), .hole(offset: 1, count: .max)],
            Array(repeating: .enter(name("d"), isNew: true), count: TreeSyncLimits.depthMax + 1),
        ]
        for changes in refused {
            #expect(throws: Failure.self, "\(changes.prefix(2))") {
                try TreeReceiver(roots: [scratch.target]).apply(batch([.enterRoot(0, isNew: false)] + changes))
            }
        }
        let replacing: [TreeChange] = [
            .enterRoot(0, isNew: false), .link(name("x"), to: [name("alias")]), .enter(name("out"), isNew: true),
            .remove(name("file")), .leave(EntryMetadata(status(scratch.target))), .openFile(name("alias"), isNew: true),
            .data(offset: 0, [2]),
        ]
        try TreeReceiver(roots: [scratch.target]).apply(batch(replacing))
        #expect(status(scratch.target + "/x").st_mode & S_IFMT == S_IFLNK)
        #expect(try listing(of: scratch.source) == before)
    }

    @Test func passWithAGapOrWithoutItsEndIsRefused() throws {
        let scratch = try Scratch()
        try put(filled(3 << 20), scratch.source + "/a")
        let batches = try scratch.sender().batches()
        let others = try scratch.sender().batches()
        try #require(batches.count > 2)
        for broken in [
            [], batches.dropLast(), batches.dropFirst(), [batches[0]] + batches[2...], [batches[0]] + others[1...],
        ] as [ArraySlice<[UInt8]>] {
            #expect(throws: Failure.self) { try scratch.apply(Array(broken)) }
        }
        var newer = batches[0]
        newer[1] = 2
        let failure = #expect(throws: Failure.self) { try scratch.apply([newer]) }
        #expect(failure?.description.contains("version 2, but this node reads version 1") == true)
        try scratch.apply([batches[0]] + batches)
        try scratch.expectEqual()
    }

    @Test func malformedInventoryIsRefusedAndAllowsNoPass() throws {
        let scratch = try Scratch()
        let root = InventoryRecord.enterRoot(.unknown)
        let file = InventoryRecord.entry(name("a"), .file, .unknown, hasLinks: false)
        let first = InventoryRecord.block(IndexedBlock(number: 0, hash: .unknown))
        let refused: [[InventoryRecord]] = [
            [], [root], [file], [root, .leave, .leave], [root, .leave, root, .leave], [root, file, file, .leave],
            [root, first, .leave], [root, file, first, first, .leave], [root, .link(name("b"), number: 0), .leave],
            [root, file, .block(IndexedBlock(number: .max, hash: .unknown)), .leave],
            [root] + Array(repeating: .enter(name("d"), .unknown), count: 257) + Array(repeating: .leave, count: 258),
        ]
        for records in refused {
            let sender = try scratch.sender()
            #expect(throws: Failure.self) { try sender.take(inventory: batch(records)) }
            #expect(throws: Failure.self) { try sender.batches() }
        }
        #expect(throws: Failure.self) { try TreeKey(bytes: [1]) }
    }

    @Test func batchFileIsReadOnlyIfFinishedAndIntact() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/journal"
        var read: [[UInt8]] = []
        func failure() -> Failure.Code? {
            read = []
            do { try BatchFile.read(path) { read.append($0) } } catch { return (error as? Failure)?.code ?? .internal }
            return nil
        }
        #expect(failure() == .notFound)
        let batches = [[1, 2], [], filled(2 << 20)]
        let file = try BatchFile(creating: path)
        for batch in batches { try file.append(batch) }
        #expect(failure() == .dataLoss && read.isEmpty)
        try file.finish(isDurable: true)
        #expect(throws: Failure.self) { try file.append([3]) }
        #expect(failure() == nil && read == batches)
        try put([0], path, at: 1000)
        #expect(failure() == .dataLoss && read.count == 2)
        try #require(truncate(path, 36) == 0)
        #expect(failure() == .dataLoss && read.isEmpty)
    }
}
