import ClusterModel
import Primitives
import Testing

@Suite struct VolumeIdentityTests {
    private func identity(_ handovers: [Int], lineage: Int = 1) -> VolumeIdentity {
        handovers.reduce(VolumeIdentity(lineage: LineageID(value: UInt128(lineage)))) {
            $0.after(HandoverID(value: UInt128($1)))
        }
    }

    @Test func historiesTellHowVolumesAreRelated() {
        let rows: [([Int], [Int], VolumeIdentity.Relation)] = [
            ([], [], .same), ([1], [1, 1], .same), ([], [1], .ancestor), ([1], [1, 2, 3], .ancestor),
            ([1], [2], .branch), ([1, 2], [1, 3, 4], .branch), (Array(1...90), Array(1...99), .ancestor),
            ([1], Array(1...99), .branch),
        ]
        for (first, second, relation) in rows {
            let (a, b) = (identity(first), identity(second))
            #expect(a.relation(to: b) == relation, "\(first), \(second)")
            #expect(b.relation(to: a) == (relation == .ancestor ? .descendant : relation))
            #expect(a.continues(b) == (relation == .same) && b.continues(a) == (relation != .branch))
            #expect(a.relation(to: identity(second, lineage: 2)) == .unrelated)
        }
    }
}
