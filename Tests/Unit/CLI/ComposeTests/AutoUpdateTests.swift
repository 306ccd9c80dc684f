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

    @Test func `A misplaced key is named, and its false holds`() throws {
        let plan = try load(
            """
            x-swarm-edition: 2027
            x-auto-update: "@weekly"
            services:
              x-auto-update: "@hourly"
              a: {image: web, deploy: {update_config: {x-auto-update: false}}}
              b: {image: web, deploy: {x-auto-update: false}}
              c: {image: web, deploy: {update_config: {x-auto-update: "@daily"}}}
            """)
        #expect(plan.services.map { $0.spec.labels[ImageUpdates.label] } == [nil, nil, "@weekly"])
        let named = plan.warnings.map(\.description).filter { $0.contains("x-auto-update") }
        let place = "it belongs directly below the service"
        let expected: Set<String> = [
            "compose.yml:4: services.x-auto-update is ignored: it belongs at the file's top, or directly below a service",
            "compose.yml:5: services.a.deploy.update_config.x-auto-update applies, but \(place)",
            "compose.yml:6: services.b.deploy.x-auto-update applies, but \(place)",
            "compose.yml:7: services.c.deploy.update_config.x-auto-update is ignored: \(place)",
        ]
        #expect(Set(named) == expected)
    }
}
