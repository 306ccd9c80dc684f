import ClusterModel
import Compose
import Testing

/// `include`.
@Suite struct IncludeTests {
    private let files = [
        "/srv/stack/db/compose.yml": """
        services:
          db:
            image: "db:${TAG}"
            environment: [PASSWORD, "HOST=${HOST}"]
            env_file: [db.env]
            volumes: ["./data:/data"]
            networks: [shared]
          web: {image: "other", tty: true}
        networks: {shared: {internal: true}}
        """,
        "/srv/stack/db/.env": "TAG=7\nPASSWORD=inner\nHOST=inner\n", "/srv/stack/db/db.env": "FROM=file\n",
        "/srv/stack/own.env": "TAG=8\n", "/srv/stack/other/db.env": "FROM=other\n",
    ]

    private func container(_ key: String, of plan: StackPlan) throws -> ContainerSpec {
        try #require(plan.services.first { $0.key == key }).spec.task.container
    }

    /// An included file uses the paths and variables of its directory. The caller's variables and the including file's
    /// definitions win.
    @Test func aFileIsIncludedAsAProjectOfItsOwn() throws {
        let text = "include: [db/compose.yml]\nservices: {web: {image: \"web:${TAG:-none}\", networks: [shared]}}"
        let plan = try load(text, environment: ["HOST": "outer"], files: files)
        #expect(plan.services.map(\.key) == ["db", "web"] && plan.warnings.isEmpty)
        let db = try container("db", of: plan)
        #expect(db.image == "db:7" && db.environment == ["FROM=file", "HOST=outer", "PASSWORD=inner"])
        #expect(
            db.mounts.first?.source
                == .bind(path: "/srv/stack/db/data", propagation: .rprivate, createsSource: false))
        let web = try container("web", of: plan)
        #expect(web.image == "web:none" && web.terminal)
        #expect(plan.networks.map(\.name) == ["app_shared"])
    }

    @Test func theLongFormNamesFolderAndVariables() throws {
        let text = """
            include:
            - path: [db/compose.yml, over.yml]
              project_directory: other
              env_file: own.env
            """
        let all = files.merging(["/srv/stack/over.yml": "services: {web: !reset null, db: {tty: true}}"]) { $1 }
        let plan = try load(text, environment: ["HOST": "outer"], files: all)
        #expect(plan.services.map(\.key) == ["db"])
        let db = try container("db", of: plan)
        #expect(db.image == "db:8" && db.terminal)
        #expect(db.environment == ["FROM=other", "HOST=outer", "PASSWORD"])
    }

    @Test func hooksAndSeccompProfilesAreOfTheIncludedProject() throws {
        let all = [
            "/srv/stack/a/compose.yml": """
            services:
              a: {image: a, security_opt: ["seccomp:p.json"], post_start: [{command: a, environment: [KEY]}]}
            """, "/srv/stack/a/.env": "KEY=inner\n", "/srv/stack/a/p.json": "{}",
        ]
        let plan = try load("include: [a/compose.yml]", files: all)
        let included = try container("a", of: plan)
        #expect(included.startHooks.first?.environment == ["KEY=inner"] && plan.warnings.isEmpty)
        #expect(included.host.systemCalls == .profile("{}"))
    }

    /// A file that two others include is loaded once.
    @Test func aFileMayBeIncludedTwice() throws {
        let all = [
            "/srv/stack/a.yml": "include: [c.yml]\nservices: {a: {image: a}}",
            "/srv/stack/b.yml": "include: [c.yml]\nservices: {b: {image: b}}",
            "/srv/stack/c.yml":
                "services: {c: {image: c, deploy: {placement: {preferences: [{spread: node.labels.a}]}}}}",
        ]
        let plan = try load("include: [a.yml, b.yml]", files: all)
        #expect(plan.services.map(\.key) == ["a", "b", "c"])
        #expect(plan.services.last?.spec.task.placement.spread == ["node.labels.a"])
    }

    @Test(arguments: [
        ("include: [a.yml]", "b.yml:1:11: include[0] is circular: a.yml → b.yml → a.yml"),
        ("include: [none.yml]", "compose.yml:1:11: include[0] names none.yml, which cannot be read: no such file"),
        ("include: [{env_file: a.env}]", "compose.yml:1:11: include[0] has no path"),
        (
            "include: [{path: c.yml, env_file: a.env}]",
            "compose.yml:1:35: include[0].env_file names a.env, which cannot be read: no such file"
        ),
        ("include: a.yml", "compose.yml:1:10: include must be a list, not text"),
        ("include: [c.yml]", "c.yml:1:21: services.c.tty must be true or false, not \"maybe\""),
    ])
    func invalidIncludesAreRejectedWithTheirPosition(text: String, message: String) {
        let all = [
            "/srv/stack/a.yml": "include: [b.yml]", "/srv/stack/b.yml": "include: [a.yml]",
            "/srv/stack/c.yml": "services: {c: {tty: maybe, image: c}}",
        ]
        #expect(fault(text, files: all) == message)
    }

    @Test func theNumberOfFilesIsBounded() {
        let all = Dictionary(
            uniqueKeysWithValues: (0..<100).map { ("/srv/stack/\($0).yml", "include: [\($0 + 1).yml]") })
        #expect(
            fault("include: [0.yml]", files: all) == "62.yml:1:11: include[0] exceeds the limit of 64 compose files")
    }
}
