import ClusterModel
import ManagerCore
import Primitives
import Testing

@Suite struct RegistrationQueueTests {
    @Test func urgentNodesGoFirstAndEveryWaiterGetsOneTurn() {
        var queue = RegistrationQueue<String>()
        for (waiter, node): (String, UInt128) in [("a", 1), ("b", 2), ("c", 3), ("a again", 1)] {
            queue.add(waiter, of: NodeID(value: node))
        }
        var turns: [String] = []
        while let waiter = queue.next(preferring: [NodeID(value: 3), NodeID(value: 9)]) { turns.append(waiter) }
        #expect(turns == ["c", "a", "b", "a again"])
    }
}
