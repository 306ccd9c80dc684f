import ClusterModel
import Primitives
import Testing

@testable import NodeDaemon

@Suite struct RemoteContainersTests {
    /// An old node would mistake the tunnel request for the start of HTTP/2, and answer in HTTP/2.
    @Test func aNodeTooOldForTunnelsIsReportedWithItsVersion() throws {
        func refusal(_ version: String?) -> String? {
            var node = Node(id: NodeID(value: 1), spec: NodeSpec(role: .worker))
            node.description = version.map {
                NodeDescription(hostname: "n3", resources: Resources(), engineVersion: $0)
            }
            return node.refusalOfTunnels?.message
        }
        #expect(try #require(refusal("0.1.0")).hasPrefix("node n3 runs 0.1.0, "))
        #expect(refusal("0.2.0") == nil && refusal("1.0.0") == nil)
        // With an unknown version, the tunnel is attempted.
        #expect(refusal(nil) == nil && refusal("next") == nil)
    }
}
