import Primitives
import Testing

@Suite struct SortingTests {
    @Test(arguments: [0, 1, 2, 3, 64, 65, 500]) func theOrderIsThatOfTheStandardSortAlsoForEqualKeys(count: Int) {
        var random = SeededRandom(seed: UInt64(count))
        let rows = (0..<count).map { [Int.random(in: 0...count / 4, using: &random), $0] }
        var expected = rows
        expected.sort { $0[0] < $1[0] }
        #expect(rows.sorted { $0[0] < $1[0] } == expected)
        #expect(rows.map { $0[0] }.sorted() == expected.map { $0[0] })
    }

    @Test func aSliceIsSortedWhereverItBegins() {
        #expect([9, 3, 1, 2].dropFirst().sorted() == [1, 2, 3])
    }
}
