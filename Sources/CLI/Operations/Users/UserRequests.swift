package import AccessSchema
import Primitives
package import SwarmClient

extension EngineClient {
    /// - Parameter verb: `create` or `update`.
    package func changeUser(_ name: String, _ change: AccessJSON.UserChange, _ verb: String) async throws
        -> AccessJSON.UserAnswer
    {
        guard !name.contains("/") else { throw CommandFailure("\"\(name)\" is not a name for a user: it has a slash") }
        return try await post(["users", name, verb], [], change)
    }
}

extension AccessJSON.UserChange {
    /// The validity of invitations and links.
    package static let usualSeconds: Int64 = 86_400
}
