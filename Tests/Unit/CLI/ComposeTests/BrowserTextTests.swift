import ClusterModel
import Testing

@testable import Compose

/// Compose texts and files that are written in a browser.
@Suite struct BrowserTextTests {
    private func file(_ text: String) -> ComposeFile { ComposeFile(name: "compose.yml", bytes: Array(text.utf8)) }

    private func plan(_ text: String, _ files: [String: String]) throws -> StackPlan {
        var project = KeptProject(text: text, hidden: [:])
        for (name, content) in files { project.files[project.path(of: name)] = Array(content.utf8) }
        return try project.load(stack: "app", stored: StoredVariables()).plan
    }

    @Test func `The outline has the variables and files that a text needs`() throws {
        let text = """
            x-unused: ${NEVER}
            services:
              web:
                image: web:${TAG:-1}
                command: echo $$SHELL $2y$05$hash ${COMPOSE_PROJECT_NAME} ${KNOWN}
                environment: [PASSED, "A=${PW:?set it}", "B=${OUTER:-${INNER}}", "C=${PW:-weak}"]
                env_file: [./web.env, {path: optional.env, required: false}]
                volumes: ["./data:/data", "../files/a.conf:/etc/a.conf:ro", "/etc/b.conf:/b.conf"]
              db: {image: db}
            secrets: {key: {environment: KEY}, cert: {file: cert.pem}}
            """
        let outline = try ComposeOutline(file(text), dotEnv: Array("KNOWN=1".utf8))
        let variables: [String] = outline.variables.map { "\($0.name)=\($0.fallback ?? "?")" }
        #expect(variables == ["TAG=1", "PW=?", "INNER=?", "OUTER=", "PASSED=", "KEY=?"])
        #expect(outline.services == ["web", "db"] && outline.files == ["../files/a.conf", "cert.pem", "web.env"])
        #expect(outline.binds == ["data"])
    }

    @Test(arguments: [
        ("services:\n  web: # ü\n    image: a", "services:\n  web: # ü\n    x-http: a.test\n    image: a"),
        ("services: {ü: {image: b}, web: {image: a}}", "services: {ü: {image: b}, web: {x-http: a.test, image: a}}"),
        (
            "x-a: &a {image: a}\nservices:\n web:\n  <<: *a\n  user: b",
            "x-a: &a {image: a}\nservices:\n web:\n  <<: *a\n  x-http: a.test\n  user: b"
        ),
    ])
    func aDomainChangesNothingElse(text: String, edited: String) throws {
        #expect(try file(text).addingRoute(to: "web", host: "a.test", port: nil).text == edited)
    }

    @Test(arguments: [
        ("services:\n  web: &a\n    image: a\n  other: *a", "a.test", "2:3: services.web shares its keys"),
        ("services:\n  web:\n    x-http: b.test", "a.test", "3:5: services.web has x-http already"),
        ("services: {web: {image: a}}", "a.test\nprivileged: true", "is not a host"),
    ])
    func aDomainThatCannotBeAddedIsRefused(text: String, host: String, fault: String) {
        let error = #expect(throws: ComposeError.self) { try file(text).addingRoute(to: "web", host: host, port: 80) }
        #expect(error?.description.contains(fault) == true, "\(String(describing: error))")
    }

    @Test(arguments: [
        ("services:\n  web: # a:1\n    image: 'a:1' # a:1\n", "services:\n  web: # a:1\n    image: 'b:2' # a:1\n"),
        ("services: {ü: {image: a}, web: {image: a}}", "services: {ü: {image: a}, web: {image: b:2}}"),
    ])
    func aNewImageChangesNothingElse(text: String, edited: String) throws {
        #expect(try file(text).settingImage(of: "web", to: "b:2").text == edited)
    }

    @Test(arguments: [
        ("services:\n  web: &a\n    image: a\n  other: *a", "b", "without changing something else"),
        ("services:\n  web:\n    image: a:${TAG}", "b", "3:5: services.web.image comes from a variable"),
        ("services:\n  web:\n    image: a", "b\n    privileged: true", "without changing something else"),
        ("services:\n  web:\n    build: .", "b", "gives service web no image"),
    ])
    func anImageThatCannotBeSetIsRefused(text: String, image: String, fault: String) {
        let error = #expect(throws: ComposeError.self) { try file(text).settingImage(of: "web", to: image) }
        #expect(error?.description.contains(fault) == true, "\(String(describing: error))")
    }

    @Test func `Bound files become configs, and only a writable folder keeps its bind`() throws {
        let mounts = #"["./run.sh:/run.sh", "./conf:/etc/conf:ro", "../files/state:/state", "./data:/data"]"#
        let files = ["run.sh": "#!/bin/sh", "conf/a/x.conf": "1", "../files/state/x.conf": "2", "conf.bak": "3"]
        let plan = try plan("services: {web: {image: a, volumes: \(mounts)}}", files)
        let service = try #require(plan.services.first)
        let uses: [String] = service.configs.map { "\($0.target) \(String($0.mode, radix: 8))" }
        #expect(uses.sorted() == ["/etc/conf/a/x.conf 444", "/run.sh 555", "/state/x.conf 444"])
        #expect(Set(plan.configs.map(\.name)).count == 3)
        #expect(service.relativeBinds.map(\.target).sorted() == ["/data", "/state"])
        #expect(service.spec.task.container.mounts.map(\.target) == ["/data", "/etc/conf", "/state"])
        #expect(plan.warnings.count { $0.message.contains("mounted read-only") } == 2)
        #expect(plan.kept?.files.count == files.count + 1)
    }
}
