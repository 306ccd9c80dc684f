import DockerSchema
import Primitives
import StackClient
package import SwarmClient

extension EngineClient {
    /// Waits until visitors get the change, because a script's next step may rely on that.
    package func awaitEntryNodes() async throws {
        let deadline = ContinuousClock.now + .seconds(CommandLimits.doorWaitSeconds)
        while true {
            let entries = try await doorReport().status.Nodes.filter(\.Entry)
            let late = entries.filter { $0.Outdated == true }.map(\.Hostname)
            if late.isEmpty {
                // A node that is cut off, or whose proxy refuses its configuration, goes on as it was.
                for node in entries where node.Fault != nil {
                    output.warning(
                        "node \(node.Hostname) has a fault, and may answer as before: see `swarmctl http ls`")
                }
                return
            }
            guard ContinuousClock.now < deadline else {
                throw CommandFailure(
                    "the change is stored, but \(late.joined(separator: ", ")) may still answer as before: "
                        + "see `swarmctl status`", status: .timedOut)
            }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}
