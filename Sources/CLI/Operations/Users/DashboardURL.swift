import DockerSchema
import StackClient
package import SwarmClient

extension EngineClient {
    /// Where browsers find the dashboard, without a path; nil unless it is enabled.
    package func dashboardURL() async throws -> String? { try await doorReport().status.Settings.Dashboard?.URL }
}
