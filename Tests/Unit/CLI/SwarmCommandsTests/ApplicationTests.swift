import ClusterModel
import Compose
import DockerSchema
import Foundation
import Primitives
import SwarmClient
import TestSupport
import Testing

@testable import Applications

/// Templates in Dokploy's format become stacks.
@Suite struct ApplicationTests {
    private static let web = "services:\n  web:\n    image: web\n"
    private static let route = "\n[[config.domains]]\nserviceName = 'web'\nport = 80\n"

    private func application(
        _ settings: String, _ compose: String = web, host: String = "a.test", set values: [String: String] = [:]
    ) async throws -> Application {
        let root = FileManager.default.temporaryDirectory.path + "/catalogue-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: root + "/app", withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: root) }
        try Data(settings.utf8).write(to: URL(fileURLWithPath: root + "/app/template.toml"))
        try Data(compose.utf8).write(to: URL(fileURLWithPath: root + "/app/docker-compose.yml"))
        return try Application("app", in: try await Catalogue.open(root), .init(host: host, values: values))
    }

    private func refusal(_ settings: String, _ compose: String = web, set: [String: String] = [:]) async -> String {
        do { return "accepted " + (try await application(settings, compose, set: set).name) } catch {
            return "\(error)"
        }
    }

    @Test(arguments: [
        ("password", "[a-z0-9]{16}"), ("password:40", "[a-z0-9]{40}"), ("base64", "[A-Za-z0-9+/]{43}="),
        ("base64:3", "[A-Za-z0-9+/]{4}"), ("hash", "[0-9a-f]{8}"), ("hash:3", "[0-9a-f]{3}"), ("jwt:4", "[0-9a-f]{8}"),
        ("uuid", "[0-9a-f-]{36}"), ("randomPort", "[0-9]{4,5}"), ("timestamp", "[0-9]{13}"),
        ("timestampms", "[0-9]{13}"), ("timestamps", "[0-9]{10}"), ("timestamps:2030-01-01T00:00:00Z", "1893456000"),
        ("timestampms:2030-01-01", "1893456000000"), ("username", "user[a-z0-9]{6}"), ("domain", "a.test"),
        ("email", "[a-z0-9]+@example.com"), ("jwt", #"[\w-]+\.[\w-]+\.[\w-]{43}"#), ("APP_NAME", "app"),
    ])
    func `A helper gives a value of its form`(call: String, form: String) async throws {
        let app = try await application("[variables]\nv = '${\(call)}'\n[config.env]\nV = '${v}'")
        let value = try #require(app.variables["V"] ?? app.values["V"])
        #expect(value.wholeMatch(of: try Regex(form)) != nil, "\(value)")
    }

    @Test func `An installation is known by its stored ID, and without one by its first comment`() async throws {
        let app: Application = try await application("")
        var edited: KeptProject = app.project
        edited.files[edited.path(of: "compose.yml")] = Array(Self.web.utf8)
        #expect(app.isOrigin(of: edited))
        edited.notes.template = nil
        #expect(!app.isOrigin(of: edited))

        var former: KeptProject = KeptProject(text: "# The template app of a catalogue\n" + Self.web, hidden: [:])
        #expect(app.isOrigin(of: former))
        former.notes.template = "other"
        #expect(!app.isOrigin(of: former))
    }

    @Test func `A JWT has its claims, and the signature of a key that the user sets`() async throws {
        let app = try await application(
            """
            [variables]
            key = "${password:32}"
            claims = '{"iss":"a","iat":1,"exp":${timestamps:2030-01-01T00:00:00Z}}'
            [config]
            env = ["KEY=${key}", "TOKEN=${jwt:key:claims}"]
            """, set: ["KEY": "sesame"])
        #expect(
            app.variables["TOKEN"]
                == "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJhIiwiaWF0IjoxLCJleHAiOjE4OTM0NTYwMDB9."
                + "xXG5FGnelu4_cDjT_36vWwLVc8X7xSDbBoKXKxTrREw")
    }

    @Test func `Lines of env are read as dotenv and Compose read them`() async throws {
        let app = try await application(
            #"""
            [config]
            env = ["# note", "", "A=one # note", "B='a # b'", 'C="x\ny"', "D=$2a$10$x", "E=${A}-${NONE:-two}${NONE}",
              {F = 3}, "no pair", "G=${{H}}", "H=\"first\nsecond\"", "I=", "COMPOSE_FILE=/etc/passwd"]
            """#)
        let expected = [
            "APP_NAME": "app", "A": "one", "B": "a # b", "C": "x\ny", "D": "$2a$10$x", "E": "one-two", "F": "3",
            "G": "first\nsecond", "H": "first\nsecond", "I": "",
        ]
        #expect(app.values == expected)
        #expect(ComposeLoader.settings(inEnvironmentFile: Array((app.files[".env"] ?? "").utf8)) == expected)
    }

    @Test func `A password that the user sets stays text, wherever it is used`() async throws {
        let settings = "[variables]\np = '${password}'\n[config.env]\nA = '${p}'\nURL = 'db://u:${p}@db'"
        let text = "a'\"#${p}\n$x"
        for name in ["p", "A"] {
            let stored = try await application(settings, set: [name: text]).variables
            #expect(stored == ["A": text, "URL": "db://u:\(text)@db"].merging([name: text]) { $1 })
        }
        #expect(await refusal(settings, set: ["B": "1"]).contains("has no variable B"))
    }

    private static let analytics: String = """
        services:
          web:
            image: umami
            environment:
              DATABASE_URL: postgresql://umami:umami@db:5432/umami
              APP_SECRET: ${APP_SECRET:-change_me}
          db:
            image: postgres
            healthcheck: {test: [CMD-SHELL, pg_isready -U umami -d umami]}
            environment: [POSTGRES_USER=umami, POSTGRES_PASSWORD=umami]

        """

    private func environment(of app: Application) -> [String: String] {
        let lines: [String] = app.plan.services.flatMap(\.spec.task.container.environment)
        return Dictionary(lines.map { (String($0.prefix { $0 != "=" }), String($0.drop { $0 != "=" }.dropFirst())) }) {
            $1
        }
    }

    @Test(arguments: [nil, "mine"])
    func `A known password is replaced in variables and URLs, and stays as a name`(given: String?) async throws {
        let app = try await application("", Self.analytics, set: given.map { ["POSTGRES_PASSWORD": $0] } ?? [:])
        let values: [String: String] = environment(of: app)
        let password: String = try #require(app.variables["POSTGRES_PASSWORD"])
        #expect(password == given || given == nil && password.count == 32)
        #expect(values["POSTGRES_PASSWORD"] == password && values["POSTGRES_USER"] == "umami")
        #expect(values["DATABASE_URL"] == "postgresql://umami:\(password)@db:5432/umami")
        #expect(values["APP_SECRET"]?.count == 32 && !app.compose.contains(password))
        #expect(app.compose.contains("image: umami") && !app.lines.joined().contains("spells out"))
    }

    @Test func `A known password of the settings changes in its URL too`() async throws {
        let settings: String = "[config.env]\nDB_PASS = 'known'\nURL = 'db://u:known@db'"
        let app = try await application(settings, Self.web + "    env_file: .env\n", set: ["DB_PASS": "mine"])
        #expect(app.variables == ["DB_PASS": "mine", "URL": "db://u:mine@db"])
    }

    @Test func `A known password that a command has too stays, and is listed`() async throws {
        let compose: String =
            Self.web + "    command: serve --requirepass known\n    environment: {REDIS_PASSWORD: known}\n"
        let app = try await application("", compose)
        #expect(environment(of: app)["REDIS_PASSWORD"] == "known" && app.lines.last == "  REDIS_PASSWORD")
        #expect(await refusal("", compose, set: ["REDIS_PASSWORD": "mine"]).contains("in a command or a file"))
    }

    @Test func `A required variable is listed, and stops only the installation`() async throws {
        let compose: String = Self.web + "    environment:\n      TOKEN: ${TUNNEL:?set it}\n"
        let app = try await application("[config.env]\nTUNNEL = ''", compose)
        #expect(app.required == ["TUNNEL"] && app.variables.isEmpty)
        #expect(throws: CommandFailure.self) { try app.checkRequiredVariables() }
        try await application("", compose, set: ["TUNNEL": "a"]).checkRequiredVariables()
    }

    @Test func `A file without ro is copied into a volume`() async throws {
        let settings: String = ["a.ini", "b.ini", "conf/c.ini"].map {
            "[[config.mounts]]\nfilePath = '\($0)'\ncontent = '1'\n"
        }
        .joined()
        let mounts: String =
            "    volumes: ['../files/a.ini:/a.ini', '../files/b.ini:/b.ini:ro', '../files/conf:/conf']\n"
        let container: ContainerSpec = try await application(settings, Self.web + mounts).plan.services[0].spec.task
            .container
        #expect(container.labels[OwnLabel.copiedFiles.name] == "/a.ini:/conf/c.ini")
        let file: Mount = try #require(container.mounts.first { $0.target == "/a.ini" })
        #expect(file.folderName == "app_files.web" && file.subpath == "files/a.ini" && !file.readOnly)
    }

    @Test func `A known key that has signed a token stays`() async throws {
        let token: String =
            "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJhIiwiaWF0IjoxLCJleHAiOjE4OTM0NTYwMDB9."
            + "xXG5FGnelu4_cDjT_36vWwLVc8X7xSDbBoKXKxTrREw"
        let compose: String = Self.web + "    environment: [JWT_SECRET=sesame, ANON=\(token), DB_PASS=known]\n"
        let values: [String: String] = environment(of: try await application("", compose))
        #expect(values["JWT_SECRET"] == "sesame" && values["DB_PASS"] != "known")
    }

    @Test func `A new host name replaces only those of the routes`() {
        let others: String = "me@a.test, smtp.a.test, data.test, a.test.org"
        let names: [String: String] = ["a.test": "b.com", "api.a.test": "api.b.com"]
        let moved: String = Reinstallation.moving("host: a.test, http://api.a.test/x, " + others, names, isSecure: true)
        #expect(moved == "host: b.com, https://api.b.com/x, " + others)
    }

    @Test func `Tags give categories`() {
        #expect(AppCategory.names(for: ["self-hosted", "Object-Storage", "llm"]) == ["AI", "Files and backups"])
        #expect(AppCategory.names(for: ["self-hosted"]) == ["Other"])
    }

    @Test func `All addresses are below the user's host name, and public ones use HTTPS`() async throws {
        let settings =
            "[variables]\napi_domain = '${domain}'\nmain_domain = '${domain}'\n"
            + "[config.env]\nURL = 'http://${main_domain}/x http://${main_domain}:81'"
            + ["host = '${api_domain}'", "host = '${main_domain}'", "host = 'bank.com'", "path = '/v1/'"]
            .map { Self.route + $0 }.joined()
        let app = try await application(settings, host: "a.com")
        #expect(app.plan.addresses == ["https://api.a.com", "https://a.com", "https://web.a.com", "https://a.com/v1"])
        #expect(app.values["URL"] == "https://a.com/x http://a.com:81")
        #expect(app.hostAccess.isEmpty)
    }

    @Test(arguments: [
        "services:\n  web:\n    image: web\n    ports:\n    - 80\n    - '81:81'\n    command: |\n      a\n  job:\n    image: web",
        "services: {web: {image: web, ports: [80, '81:81']}, job: {image: web}}",
        "services:\n  web: &all\n    image: web\n    ports: [80, '81:81']\n  job:\n    <<: *all\n    ports: []\n",
        "x-all: &all\n  image: web\n  ports: [80]\nservices:\n  job:\n    <<: *all\n  web:\n    <<: *all\n    ports: ['81:81']\n",
        "services:\r\n  web:\r\n    image: web\r\n    ports:\r\n      - target: 80\r\n      - {target: 81, published: 81}\r\n  job: {image: web}\r\n",
    ])
    func `Any layout gets its route, and keeps only its numbered ports`(compose: String) async throws {
        let services = try await application(Self.route, compose).plan.services
        #expect(services.map { $0.spec.ports.map(\.publishedPort) } == [[], [81]])
        #expect(services.map(\.spec.httpRoutes.count) == [0, 1])
    }

    @Test(arguments: [
        "volumes: [/var/run/docker.sock:/s]", "use_api_socket: true", "volumes: [/srv:/srv]", "privileged: true",
        "cap_add: [NET_ADMIN]", "volumes:\n    - ~/x:/x", "devices: [/dev/sda]", "network_mode: host", "pid: host",
        "x-http: bank.com",
        "volumes: [v:/v]\nvolumes: {v: {external: true, name: shop_data}}",
        "volumes: [v:/v]\nvolumes: {v: {driver_opts: {type: none, o: bind, device: /etc}}}",
        "networks: [n]\nnetworks: {n: {external: true}}", "secrets: [s]\nsecrets: {s: {external: true}}",
    ])
    func `Reaching beyond the stack is listed`(setting: String) async throws {
        #expect(try await !application("", Self.web + "    \(setting)\n").hostAccess.isEmpty)
    }

    @Test func `A service that ends stays complete, and gets a password that env forgets`() async throws {
        let compose = "services:\n  web:\n    image: registry.example.com/web\n    command: run $key\n"
        let app = try await application("[variables]\nkey = '${password}'", compose)
        #expect(app.compose.contains("restart: on-failure") && app.hostAccess.isEmpty)
        #expect(app.plan.services[0].spec.task.container.arguments == ["run", app.variables["key"]])
    }

    @Test func `Fixed names become the stack's, and need no consent`() async throws {
        let app = try await application(
            "",
            Self.web + "    volumes: [v:/v, ./a:/a, /etc/localtime:/t:ro]\n    networks: [dokploy-network]\n"
                + "volumes:\n  v:\n    name: shop_data\nnetworks:\n  dokploy-network:\n    external: true\n")
        #expect(app.hostAccess == [])
        #expect(app.plan.services[0].spec.task.container.mounts.compactMap(\.folderName) == ["app_v"])
    }

    @Test func `A template that cannot be used is named with the reason`() async {
        #expect(await refusal("a = ").hasPrefix("the template app cannot be used: template.toml: line 1"))
        #expect(await refusal("", "services: [").contains("docker-compose.yml:"))
        #expect(await refusal(Self.route, "services: {db: {image: db}}").contains("the service web"))
        #expect(await refusal("", "services:\n").contains("has no services"))
        let aliases = (1...40).map { "x-\($0): &a\($0) [*a\($0 - 1), *a\($0 - 1)]\n" }.joined()
        #expect(await refusal("", Self.web + "x-0: &a0 1\n" + aliases).contains("too long"))
        let doubling = (1...40).map { "v\($0) = '${v\($0 - 1)}${v\($0 - 1)}'\n" }.joined()
        #expect(await refusal("[variables]\nv0 = 'xx'\n" + doubling).contains("too long"))
    }

    @Test func `The front door's hash is that of crypt`() {
        #expect(
            DoorPassword.hash("Hello world!", salt: "saltstring")
                == "$5$saltstring$5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5")
        #expect(
            DoorPassword.hash("abcdefghijklmnopqrstuvwx", salt: "abcdefgh01234567")
                == "$5$abcdefgh01234567$chYK8AFjmKzMcWQg78hbsvLPAia7yJ2oonvJsk3dE57")
    }

    @Test func `A damaged template is read or refused, and never chooses a host name`() throws {
        let settings =
            "[variables]\nd = '${domain}'\nk = '${jwt:k:d}'\n[config]\nenv = ['A=\"${k}\"', 'B=${{A}}\\$']"
            + Self.route + "host = 'x.${d}'\n[[config.mounts]]\nfilePath = 'a/b'\ncontent = '${hash:9}'"
        let compose = "name: a\n" + Self.web + "    ports: # note\n      - 80\n    command: >\n      a\nsecrets: {}\n"
        try Fuzzing.play(rounds: 300) { random, seed in
            let texts = [settings, compose].map {
                Bool.random(using: &random) ? $0 : String(decoding: random.damaged(Array($0.utf8)), as: UTF8.self)
            }
            guard let read = try? TemplateSettings(texts[0], stack: "app", host: "a.test", given: [:]) else { return }
            #expect(read.routes.allSatisfy { $0.host.description.hasSuffix("a.test") }, "seed \(seed)")
            #expect(read.files.keys.allSatisfy { !$0.split(separator: "/").contains("..") }, "seed \(seed)")
            let file = ComposeFile(name: "file", bytes: Array(texts[1].utf8))
            guard (try? ComposeOutline(file, dotEnv: [])) != nil else { return }
            _ = try? Translation.text(of: texts[1], read, login: nil)
        }
    }
}
