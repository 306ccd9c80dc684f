import ClusterModel
import Compose
import Foundation
import Testing

/// The stacks that come with the project.
@Suite struct DeployedStackTests {
    private static let folder = URL(fileURLWithPath: "deploy/examples").absoluteURL

    @Test func `Prometheus and Grafana can be deployed as they are`() throws {
        let file = Self.folder.appendingPathComponent("observe/compose.yml")
        let loader = ComposeLoader(
            stack: "observe", environment: ["GRAFANA_PASSWORD": "secret"], folder: file.deletingLastPathComponent().path
        ) { path in
            guard let data = FileManager.default.contents(atPath: path) else { throw UnreadableFile.isMissing }
            return Array(data)
        }
        let plan = try loader.load([ComposeFile(name: "compose.yml", bytes: Array(try Data(contentsOf: file)))])
        #expect(plan.warnings.isEmpty, "\(plan.warnings)")
        #expect(plan.services.map(\.spec.name).sorted() == ["observe_grafana", "observe_prometheus"])
        #expect(plan.configs.count == 5 && plan.secrets.count == 1)
    }
}
