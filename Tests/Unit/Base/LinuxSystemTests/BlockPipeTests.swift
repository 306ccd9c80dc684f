import Primitives
import Testing

@testable import LinuxSystem

/// Blocks of bytes from one thread to another.
@Suite struct BlockPipeTests {
    private struct Interruption: Error {}

    /// Starts a producer thread. Block n, counting from 1, has n bytes with the value n.
    private func numbered(_ pipe: BlockPipe, _ count: Int, ending error: (any Error)? = nil) throws(Errno) {
        try SystemThread.start(name: "filling") {
            var number = 0
            pipe.fill { block in
                guard number < count else {
                    if let error { throw error }
                    return 0
                }
                number += 1
                for index in 0..<number { block[index] = UInt8(truncatingIfNeeded: number) }
                return number
            }
        }
    }

    @Test func blocksComeInOrder() throws {
        let pipe = try BlockPipe(blocks: 3, ofBytes: 100)
        try numbered(pipe, 100)
        for number in 1...100 {
            let block = try #require(try pipe.next())
            #expect(Array(block) == [UInt8](repeating: UInt8(number), count: number))
        }
        #expect(try pipe.next() == nil)
        #expect(try pipe.next() == nil)
    }

    @Test func anErrorIsDeliveredAfterEarlierBlocks() throws {
        let pipe = try BlockPipe(blocks: 3, ofBytes: 100)
        try numbered(pipe, 2, ending: Interruption())
        #expect(try pipe.next()?.count == 1)
        #expect(try pipe.next()?.count == 2)
        #expect(throws: Interruption.self) { try pipe.next() }
        #expect(throws: Interruption.self) { try pipe.next() }
    }

    /// Otherwise the producer thread would block forever.
    @Test func closingThePipeUnblocksTheProducer() throws {
        let pipe = try BlockPipe(blocks: 2, ofBytes: 10)
        let hasEnded = try Semaphore()
        let ended = Ended(hasEnded)
        try SystemThread.start(name: "filling") {
            pipe.fill { _ in 1 }
            ended.semaphore.signal()
        }
        #expect(try pipe.next()?.count == 1)
        pipe.close()
        try ended.semaphore.wait()
    }

    private final class Ended: Sendable {
        let semaphore: Semaphore
        init(_ semaphore: consuming Semaphore) { self.semaphore = semaphore }
    }
}
