import Synchronization
import Testing

@testable import ContainerAPI
@testable import EnginePorts

/// A container's exit event is held until its attached clients have read their output.
@Suite struct AttachedClientsTests {
    private final class Looks: Sendable {
        let counts = Mutex([0, 0])
    }

    @Test func attachedClientsAreAwaitedConcurrently() async {
        let (clients, looks) = (AttachedClients(), Looks())
        for number in 0...1 {
            // Each client finishes only after the other one has been polled.
            _ = clients.add(to: "box") {
                looks.counts.withLock { counts in
                    counts[number] += 1
                    return counts[1 - number] > 0 ? nil : 1
                }
            }
        }
        await clients.awaitOutput(of: "box")
        #expect(looks.counts.withLock { $0.reduce(0, +) } < EngineLimits.idleOutputPolls)
    }
}
