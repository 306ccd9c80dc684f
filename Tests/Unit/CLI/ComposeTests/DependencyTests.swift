import Compose
import Testing

/// `depends_on`.
@Suite struct DependencyTests {
    private func place(_ line: Int, _ column: Int, _ file: String = "compose.yml") -> Place {
        Place(file: file, line: line, column: column)
    }

    @Test func bothFormsAreRead() throws {
        let plan = try load(
            """
            services:
              web: {image: a, depends_on: [db, cache]}
              api:
                image: a
                depends_on:
                  db: {condition: service_healthy, restart: true}
                  init: {condition: service_completed_successfully, required: false}
              db: {image: a}
              cache: {image: a}
              init: {image: b}
            """)
        #expect(plan.warnings.isEmpty)
        #expect(plan.services.map(\.key) == ["api", "cache", "db", "init", "web"])
        #expect(
            plan.services.first?.dependencies == [
                ServiceDependency(service: "db", condition: .healthy, restarts: true, place: place(6, 7)),
                ServiceDependency(service: "init", condition: .completed, isRequired: false, place: place(7, 7)),
            ])
        #expect(
            plan.services.last?.dependencies == [
                ServiceDependency(service: "cache", place: place(2, 36)),
                ServiceDependency(service: "db", place: place(2, 32)),
            ])
        #expect(
            plan.services.flatMap(\.dependencies).map(\.place) == [
                place(6, 7), place(7, 7), place(2, 36), place(2, 32),
            ])
    }

    @Test func bothFormsAreMerged() throws {
        let first = "services:\n  web: {image: a, depends_on: [db]}\n  db: {image: a}\n  init: {image: a}\n"
        let second = """
            services:
              web:
                depends_on:
                  db: {condition: service_healthy}
                  init:
            """
        let web = try #require(try load(first, second).services.last)
        #expect(web.dependencies.map(\.condition) == [.healthy, .started])
        #expect(web.dependencies.map(\.place) == [place(4, 7, "second.yml"), place(5, 7, "second.yml")])
        let reversed = try #require(
            try load(second.replacing("web:\n", with: "web:\n    image: a\n"), first).services.last)
        #expect(reversed.dependencies.map(\.condition) == [.started, .started])
    }

    @Test func unknownAndCircularDependenciesAreIgnoredWithAWarning() throws {
        let plan = try load(
            """
            services:
              a: {image: a, depends_on: [b, gone]}
              b: {image: a, depends_on: [c]}
              c: {image: a, depends_on: {a: {}, c: {}, gone: {required: false}}}
            """)
        #expect(plan.services.map { $0.dependencies.map(\.service) } == [["b"], ["c"], []])
        #expect(
            plan.warnings.map(\.description) == [
                "compose.yml:2: services.a.depends_on names gone, which is not a service in the files, and is ignored",
                "compose.yml:4: services.c.depends_on a is circular, and is ignored",
                "compose.yml:4: services.c.depends_on c is circular, and is ignored",
            ])
        #expect(
            fault("services: {a: {image: a, depends_on: {b: {condition: up}}}, b: {image: a}}").contains(
                "services.a.depends_on.b.condition must be one of service_started, service_healthy, "))
    }
}
