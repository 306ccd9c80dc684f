import ClusterModel
import Primitives
import Testing

@testable import ClusterState

@Suite struct SortedTaskIDsTests {
    @Test(arguments: 0..<4 as Range<UInt64>) func behavesLikeASortedSetAndLeavesCopiesAlone(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let all = (0..<6 * SortedTaskIDs.idsPerPage).map { TaskID(value: UInt128($0)) }
        var (ids, expected) = (SortedTaskIDs(), Set<TaskID>())
        // Ascending ids fill pages, random ones split them, and the removals empty them.
        let rounds = [
            (true, all.filter { $0.value.isMultiple(of: 3) }), (true, all.shuffled(using: &random)),
            (false, Array(all.shuffled(using: &random).dropFirst(5))), (true, all.shuffled(using: &random)),
            (false, all.reversed() + all),
        ]
        for (inserts, changed) in rounds {
            let (copy, before) = (ids, expected.sorted())
            for id in changed {
                #expect(ids.contains(id) == expected.contains(id))
                if inserts {
                    ids.insert(id)
                    expected.insert(id)
                } else {
                    ids.remove(id)
                    expected.remove(id)
                }
            }
            #expect(ids.sorted == expected.sorted())
            #expect(ids.count == expected.count && ids.isEmpty == expected.isEmpty)
            #expect(copy.sorted == before)
        }
    }
}
