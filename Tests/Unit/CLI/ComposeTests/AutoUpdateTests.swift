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

    @Test(arguments: ["{cron: '0 4 * * 0'}", "['@daily']"])
    func `A map or list is not taken for an empty schedule`(value: String) throws {
        let plan = try load("services:\n  a: {image: web, x-auto-update: \(value)}\n")
        let expected = "services.a.x-auto-update is ignored: it takes one schedule, such as \"0 4 * * 0\", or false"
        #expect(plan.warnings.map(\.message) == [expected])
    }

    @Test(arguments: [
        ("enable=false", true), ("enable=0", true), ("enable=F", true), ("monitor-only=True", true),
        ("monitor-only=1", true), ("enable=true", false), ("enable=no", false), ("monitor-only=false", false),
    ])
    func `The key at the top skips a service that opts out of Watchtower`(setting: String, isSkipped: Bool) throws {
        let label = "com.centurylinklabs.watchtower.\(setting)"
        let plan = try load(
            """
            x-auto-update: "@weekly"
            services:
              a: {image: web, labels: ["\(label)"]}
              b: {image: web, deploy: {labels: ["\(label)"]}}
              c: {image: web, labels: ["\(label)"], x-auto-update: "@daily"}
            """)
        let common: String? = isSkipped ? nil : "@weekly"
        #expect(plan.services.map { $0.spec.labels[ImageUpdates.label] } == [common, common, "@daily"])
        let hints = ["a", "b"].map { "services.\($0): x-auto-update skips it, because it has the label \(label)" }
        #expect(plan.warnings.map(\.message) == (isSkipped ? hints : []))
        #expect(plan.warnings.allSatisfy { $0.cause == .hint })
    }

    @Test func `Only a service's own false is recorded, and it ends a schedule in a label`() throws {
        let plan = try load(
            """
            x-auto-update: false
            services:
              a: {image: web}
              b: {image: web, x-auto-update: false, deploy: {labels: {swarm.auto-update: "@weekly"}}}
            """)
        #expect(plan.services.map(\.spec.optsOutOfUpdates) == [false, true])
        #expect(plan.services.allSatisfy { $0.spec.labels[ImageUpdates.label] == nil })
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
