import ClusterModel
import Compose
import Testing

/// `extends`.
@Suite struct ExtendsTests {
    private func service(_ key: String, of plan: StackPlan) throws -> ServicePlan {
        try #require(plan.services.first { $0.key == key })
    }

    @Test func aServiceIsMergedOverTheOneThatItExtends() throws {
        let plan = try load(
            """
            services:
              base:
                image: base:1
                environment: {A: 1, B: 1}
                command: [a, b]
                volumes: ["./one:/data", "/logs"]
                ports: ["80:80", "81:81"]
                deploy: {resources: {limits: {memory: 64M}}}
              middle: {extends: {service: base}, environment: [B=2], tty: true}
              web:
                extends: middle
                image: web:1
                command: c
                environment: {C: 3}
                volumes: ["./two:/data"]
                ports: !override ["82:82"]
            """)
        #expect(plan.warnings.isEmpty)
        let spec = try service("web", of: plan).spec
        let container = spec.task.container
        #expect(container.image == "web:1" && container.terminal && container.arguments == ["c"])
        #expect(container.environment == ["A=1", "B=2", "C=3"])
        #expect(container.mounts.map(\.target) == ["/data", "/logs"])
        #expect(
            container.mounts.first?.source
                == .bind(path: "/srv/stack/two", propagation: .rprivate, createsSource: false))
        #expect(spec.ports == [PortConfig(targetPort: 82, publishedPort: 82)])
        #expect(spec.task.limits.memoryBytes == 64 << 20)
        #expect(try service("base", of: plan).spec.ports.count == 2)
    }

    /// Each file's paths are relative to its own directory.
    @Test func anotherFilesServiceIsExtended() throws {
        let files = [
            "/srv/stack/common/base.yml": """
            services:
              web: {extends: {file: ../core.yml, service: core}, env_file: web.env, environment: ["V=${V}"]}
              broken: {image: "a b"}
            """,
            "/srv/stack/core.yml": "services: {core: {image: core, volumes: [\"./core:/core\"]}}",
            "/srv/stack/common/web.env": "FILE=common\n",
        ]
        let text = "services: {web: {extends: {file: common/base.yml, service: web}}}"
        let plan = try load(text, environment: ["V": "v"], files: files)
        let container = try service("web", of: plan).spec.task.container
        #expect(plan.services.count == 1 && plan.warnings.isEmpty)
        #expect(container.image == "core" && container.environment == ["FILE=common", "V=v"])
        #expect(
            container.mounts.first?.source
                == .bind(path: "/srv/stack/core", propagation: .rprivate, createsSource: false))
    }

    @Test(arguments: [
        (
            "services:\n  a: {extends: b}\n  b: {extends: c}\n  c: {extends: {service: a}}",
            "compose.yml:4:16: services.c.extends is circular: a → b → c → a"
        ),
        ("services:\n  a: {extends: a}", "compose.yml:2:16: services.a.extends is circular: a → a"),
        (
            "services:\n  a: {extends: {file: other.yml, service: b}}",
            "other.yml:1:25: services.b.extends is circular: a → b → a"
        ),
        (
            "services:\n  a: {extends: gone}",
            "compose.yml:2:16: services.a.extends names the service \"gone\", which compose.yml does not have"
        ),
        (
            "services:\n  a: {extends: {file: other.yml, service: gone}}",
            "compose.yml:2:43: services.a.extends.service names the service \"gone\", which other.yml does not have"
        ),
        (
            "services:\n  a: {extends: {file: none.yml, service: a}}",
            "compose.yml:2:23: services.a.extends.file names none.yml, which cannot be read: no such file"
        ),
        (
            "services:\n  a: {extends: {file: \"https://x.example/a.yml\", service: a}}",
            "compose.yml:2:23: services.a.extends.file names https://x.example/a.yml, which is not a file on "
                + "this machine: other sources are not supported"
        ),
        ("services:\n  a: {extends: {file: other.yml}}", "compose.yml:2:16: services.a.extends has no service"),
    ])
    func invalidExtendsAreRejectedWithTheirPosition(text: String, message: String) {
        let files = [
            "/srv/stack/other.yml": "services: {b: {extends: {file: compose.yml, service: a}}}",
            "/srv/stack/compose.yml": text,
        ]
        #expect(fault(text, files: files) == message)
    }
}
