import Glibc
import LinuxSystem
import Primitives
import Synchronization
import Testing

@testable import TreeSync

/// Without root, the trees have no devices, other owners, capabilities or trusted attributes.
@Suite(.serialized) struct RandomTreeTests {
    private struct Abort: Error {}

    private func changes(in batches: [[UInt8]]) throws -> [TreeChange] {
        var decoder = BatchDecoder<TreeChange>(rootCount: 1)
        return try batches.flatMap { try decoder.decode($0).records }
    }

    private func apply(_ changes: some Sequence<TreeChange>, to root: String) throws {
        let patcher = TreePatcher(roots: [root])
        for change in changes { try patcher.apply(change) }
    }

    @Test(arguments: UInt64(0)..<12)
    func passMakesAnyTargetEqual(seed: UInt64) throws {
        let scratch = try Scratch()
        var mutator = TreeMutator(random: SeededRandom(seed: seed))
        mutator.mutate(scratch.target, times: 40)
        var sender = seed % 4 == 0 ? TreeSender(roots: [scratch.source], key: scratch.key) : try scratch.sender()
        for round in 0..<12 {
            mutator.mutate(scratch.source, times: round == 0 ? 40 : 8)
            if round % 5 == 4 {
                mutator.mutate(scratch.target, times: 5)
                sender = try scratch.sender()
            }
            try scratch.copy(with: sender)
            try scratch.expectEqual("round \(round)")
            #expect(!RawPath(scratch.target).tree.contains { $0.type == S_IFSOCK })
        }
        #expect(try changes(in: sender.batches()).isEmpty)
        #expect(try changes(in: scratch.sender().batches()).isEmpty)
    }

    @Test func changesAreFoundOnceSignaturesAreTrusted() async throws {
        var cases = try (UInt64(0)..<12).map { seed in
            let scratch = try Scratch()
            return (
                scratch: scratch, sender: try scratch.sender(), mutator: TreeMutator(random: SeededRandom(seed: seed))
            )
        }
        for index in cases.indices { cases[index].mutator.mutate(cases[index].scratch.source, times: 60) }
        try await settle()
        for (scratch, sender, start) in cases {
            var mutator = start
            for _ in 0..<8 {
                try scratch.copy(with: sender)
                try scratch.expectEqual()
                mutator.mutate(scratch.source, times: 4)
            }
        }
    }

    @Test(arguments: UInt64(100)..<112)
    func passCanBeReplayedOverAnyPartOfItself(seed: UInt64) throws {
        let scratch = try Scratch()
        var mutator = TreeMutator(random: SeededRandom(seed: seed))
        let sender = try scratch.sender()
        for round in 0..<10 {
            mutator.mutate(scratch.source, times: 20)
            let changes = try changes(in: sender.batches())
            for _ in 0..<3 {
                let count = Int.random(in: 0...changes.count, using: &mutator.random)
                try apply(changes.prefix(count), to: scratch.target)
            }
            for _ in 0..<2 {
                try apply(changes, to: scratch.target)
                try scratch.expectEqual("round \(round)")
            }
        }
    }

    @Test(arguments: UInt64(200)..<212)
    func passRepairsWhatAFailedOneLeft(seed: UInt64) throws {
        let scratch = try Scratch()
        var mutator = TreeMutator(random: SeededRandom(seed: seed))
        let sender = TreeSender(roots: [scratch.source], key: scratch.key)
        for round in 0..<10 {
            mutator.mutate(scratch.source, times: 15)
            var emitted: [[UInt8]] = []
            var isOver = false
            var callsLeft = round % 3 == 2 ? Int.random(in: 0..<10, using: &mutator.random) : .max
            #expect(throws: Abort.self) {
                try sender.pass { _ in
                    callsLeft -= 1
                    if callsLeft < 0 || isOver { throw Abort() }
                } emit: {
                    emitted.append($0)
                    isOver = $0.count < TreeSyncLimits.batchBytes
                }
            }
            let changes = try changes(in: emitted)
            try apply(changes.prefix(.random(in: 0...changes.count, using: &mutator.random)), to: scratch.target)
            mutator.mutate(scratch.source, times: 5)
            try scratch.copy(with: sender)
            try scratch.expectEqual("round \(round)")
        }
    }

    @Test(arguments: UInt64(300)..<303)
    func treeMayChangeDuringAPass(seed: UInt64) async throws {
        let scratch = try Scratch()
        let sender = try scratch.sender()
        let source = scratch.source
        let isDone = Atomic(false)
        try SystemThread.start(name: "mutator") {
            var mutator = TreeMutator(random: SeededRandom(seed: seed))
            mutator.mutate(source, times: 600)
            isDone.store(true, ordering: .releasing)
        }
        while !isDone.load(ordering: .acquiring) { try scratch.copy(with: sender, isFrozen: true) }
        try scratch.copy(with: sender)
        try scratch.expectEqual()
    }

    @Test(arguments: UInt64(400)..<406)
    func snapshotFollowsItsSource(seed: UInt64) throws {
        let scratch = try Scratch()
        try File.removeTree(scratch.target)
        var mutator = TreeMutator(random: SeededRandom(seed: seed))
        let snapshot = try TreeSnapshot(of: scratch.source, at: scratch.target)
        for round in 0..<8 {
            mutator.mutate(scratch.source, times: 15)
            var callsLeft = round * 2
            try? snapshot.refresh { _ in
                callsLeft -= 1
                if callsLeft < 0 { throw Abort() }
            }
            mutator.mutate(scratch.source, times: 5)
            try snapshot.refresh { _ in }
            try scratch.expectEqual("round \(round)")
        }
    }

    @Test(arguments: UInt64(500)..<504)
    func damagedBatchesNeitherCrashNorEscape(seed: UInt64) throws {
        let scratch = try Scratch()
        var mutator = TreeMutator(random: SeededRandom(seed: seed))
        let outside = scratch.path + "/b"
        try File.createFolders(outside)
        try put([1], outside + "/a")
        mutator.mutate(scratch.source, times: 60)
        for path in RawPath(scratch.source).tree where path.type == S_IFREG { truncate(path.c, 3) }
        let sender = try scratch.sender()
        let pass = try #require(try sender.batches().first)
        try TreeReceiver(roots: [scratch.target]).apply(pass)
        let inventory = try #require(try scratch.inventory().first)
        let before = try listing(of: outside)
        func damaged(_ batch: [UInt8]) -> [UInt8] {
            var batch = batch
            for byte: UInt8 in [255, 0, .random(in: 0...255, using: &mutator.random)]
            where .random(using: &mutator.random) {
                batch[.random(in: batch.indices, using: &mutator.random)] = byte
            }
            return batch
        }
        var refusals = 0
        for _ in 0..<150 {
            if (try? TreeReceiver(roots: [scratch.target]).apply(damaged(pass))) == nil { refusals += 1 }
            if (try? sender.take(inventory: damaged(inventory))) != nil { _ = try? sender.batches() }
        }
        #expect(refusals > 0)
        #expect(try listing(of: outside) == before)
        #expect(try File.names(in: scratch.path) == ["b", "source", "target"])
    }
}
