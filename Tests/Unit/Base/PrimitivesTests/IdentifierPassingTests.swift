import Primitives
import Testing

/// On x86-64, Swift 6.3 crashes after a call of an async function that gets a 128-bit integer on the stack: caller and
/// callee disagree about the size of the arguments. Ids are passed everywhere, so they must not contain one.
@Suite struct IdentifierPassingTests {
    private typealias ID = Identifier<Int>

    /// The first six arguments fill the registers.
    @inline(never) private static func echo(
        _ a: Int, _ b: Int, _ c: Int, _ d: Int, _ e: Int, _ f: Int, _ id: ID, _ last: Int
    ) async -> ID {
        await Task.yield()
        return ID(value: id.value + UInt128(a + b + c + d + e + f + last))
    }

    @Test func anIdSurvivesAnAsyncCallOnTheStack() async {
        #expect(MemoryLayout<ID>.alignment == 8)
        let found = await Self.echo(1, 1, 1, 1, 1, 1, ID(value: 1 << 100), 1)
        let wanted = ID(value: 1 << 100 + 7)
        #expect(found == wanted)
    }
}
