import ClusterModel
import Testing

@testable import Compose

@Suite struct AutoUpdateTests {
    @Test func `The key at the top applies to services without their own, and without a build`() throws {
        let plan = try load(
            """
            x-auto-update: "0 4 * * 0"
            services:
              a: {image: web}
              b: {image: web, x-auto-update: "@daily"}
              c: {image: web, x-auto-update: false}
              d: {image: web, build: .}
              e: {image: web, deploy: {labels: {swarm.auto-update: "@weekly"}}}
            """)
        let schedules = plan.services.map { $0.spec.labels[ImageUpdates.label] }
        #expect(schedules == ["0 4 * * 0", "@daily", nil, nil, "@weekly"])
    }

    @Test(arguments: ["true", "weekly", "{cron: '0 4 * * 0'}"])
    func `A value that is no schedule is named, and refuses no file`(value: String) throws {
        let plan = try load("x-auto-update: '@daily'\nservices:\n  a: {image: web, x-auto-update: \(value)}\n")
        #expect(plan.services.map { $0.spec.labels[ImageUpdates.label] } == [nil])
        #expect(plan.warnings.contains { $0.description.contains("services.a.x-auto-update is ignored: ") })
    }
}
