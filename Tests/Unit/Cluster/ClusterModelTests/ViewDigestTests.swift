import ClusterModel
import NodeExchange
import Testing

@Suite struct ViewDigestTests {
    /// Nodes of different versions compare digests.
    @Test func theHashIsStable() {
        #expect(AssignmentItem.digest(ofEncoding: Array(1...11)) == 0xaf6bb07ea0a6db86)
    }

    @Test func everyByteAndTheLengthCount() {
        let zeros = [UInt8](repeating: 0, count: 19)
        let changed = zeros.indices.map { index in zeros.indices.map { UInt8($0 == index ? 1 : 0) } }
        let all = changed + (0...zeros.count).map { Array(zeros.prefix($0)) }
        #expect(Set(all.map(AssignmentItem.digest(ofEncoding:))).count == all.count)
    }
}
