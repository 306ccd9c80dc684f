import ClusterModel
import Compose
import Testing

/// The Compose Specification's rules for files as a whole.
@Suite struct SpecificationTests {
    @Test func `The stack's name is a variable`() throws {
        let lines = "hostname: h-$COMPOSE_PROJECT_NAME\nenvironment: [COMPOSE_PROJECT_NAME]"
        let other = ["COMPOSE_PROJECT_NAME": "other", "NAME": "own"]
        let given = try load(webFile(lines), environment: other)
        let written = try load(webFile(lines), "name: $NAME", stack: nil, environment: other)
        for (plan, name) in [(given, "app"), (written, "own")] {
            let container = try #require(plan.services.first).spec.task.container
            #expect(plan.name == name && container.hostname == "h-\(name)" && plan.warnings.isEmpty)
            #expect(container.environment == ["COMPOSE_PROJECT_NAME=\(name)"])
        }
    }

    @Test func `YAML documents of one file are merged in order`() throws {
        let plan = try load(
            "---\nservices: {web: {image: a, ports: [80]}}\n---\nservices: {web: {ports: !reset [], tty: true}}\n---\n")
        let spec = try #require(plan.services.first).spec
        #expect(spec.task.container.image == "a" && spec.task.container.terminal && spec.ports.isEmpty)
    }

    /// Docker and Compose also deploy a service whose name begins with `x-`.
    @Test func `A service whose name begins with x- is deployed`() throws {
        let text = """
            services:
              x-ui: {image: ui}
              x-base: &base {image: base}
              x-more: {tty: true}
              web: {<<: *base}
            """
        #expect(try load(text).services.map(\.key) == ["web", "x-ui"])
        #expect(try load(loader().merge(composeFiles([text])).text).services.map(\.key) == ["web", "x-ui"])
    }

    @Test(arguments: [
        ("command: ''", "services.web.command is empty: the image's own command stays"),
        ("command: []\nentrypoint: /run", ""), ("ports: [{target: 80, app_protocol: http}]", ""),
        (
            "labels: {\"a.${B}\": c}",
            "services.web.labels: variables in keys are not replaced: write a list of KEY=VALUE"
        ),
        ("labels: [\"a.${B}=c\"]", ""),
    ])
    func `An empty command and variables in keys cause warnings`(lines: String, warning: String) throws {
        let found = try warnings(webFile(lines), environment: ["B": "b"])
        #expect(found == (warning.isEmpty ? [] : ["compose.yml:4: " + warning]))
    }
}
