import ClusterModel
import Compose
import Foundation
import Testing

/// Real-world stack files written for Docker Swarm.
@Suite struct CorpusTests {
    /// The expected errors of files that cannot be deployed, by file number.
    private static let faults = [
        "056": ":3:3: services.couchbase.image is missing; every service needs one",
        "058": ":2:2: services.server.image is missing; every service needs one",
        "078": ":6:3: services.graylog.image is missing; every service needs one",
        "088": ":429:3: configs.config4 has no content: write file, environment, content or external: true",
        "090": ":7:15: services.web.volumes[0] \"volume1\" is not an absolute path in the container",
        "110": ":30:23: services.letsencrypt-companion.deploy.placement.constraints[0]: constraint \"node.id == \" has",
    ]

    private static var folder: URL? {
        let root = URL(fileURLWithPath: FileManager.default.currentDirectoryPath)
        let named = ProcessInfo.processInfo.environment["COMPOSE_CORPUS"].map { URL(fileURLWithPath: $0) }
        let folder = named ?? root.appendingPathComponent("../shared/compose-corpus").standardizedFileURL
        return FileManager.default.fileExists(atPath: folder.path) ? folder : nil
    }

    @Test(.enabled(if: folder != nil, "set COMPOSE_CORPUS to a folder of compose files"))
    func everyFileLoadsOrFailsAsExpected() async throws {
        let folder = try #require(Self.folder)
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
            .filter { $0.hasSuffix(".yml") || $0.hasSuffix(".yaml") }
        #expect(!names.isEmpty)
        for name in names {
            // The pool has only one thread per processor, and other tests are waiting.
            await Task.yield()
            let bytes = [UInt8](try Data(contentsOf: folder.appendingPathComponent(name)))
            let number = String(name.prefix(3))
            let loader = ComposeLoader(stack: "corpus", environment: Self.environment, folder: "/srv") { path in
                path.hasSuffix("missing") ? [] : Array("KEY=value\n".utf8)
            }
            do throws(ComposeError) {
                let plan = try loader.load([ComposeFile(name: name, bytes: bytes)])
                #expect(Self.faults[number] == nil, "\(name) loads")
                #expect(!plan.services.isEmpty, "\(name)")
                let again = try loader.load([ComposeFile(name: name, bytes: bytes)])
                #expect(plan == again, "\(name)")
                let text = try loader.mergedText([ComposeFile(name: name, bytes: bytes)])
                var merged = try loader.load([ComposeFile(name: name, bytes: Array(text.utf8))]).services
                // Line numbers differ in the merged file.
                for (index, service) in plan.services.enumerated() where index < merged.count {
                    if let place = service.build?.place { merged[index].build?.place = place }
                    if let place = service.containerName?.place { merged[index].containerName?.place = place }
                    // Its paths are absolute.
                    #expect(merged[index].relativeBinds.isEmpty, "\(name)")
                    merged[index].relativeBinds = service.relativeBinds
                }
                #expect(merged == plan.services, "\(name)")
            } catch {
                let expected = Self.faults[number] ?? "no error"
                #expect(error.description.dropFirst(name.count).hasPrefix(expected), "\(error)")
            }
        }
    }

    /// The files without hosts have a guard that routes lack, Traefik's dashboard, or no `traefik.enable`.
    @Test(
        .enabled(if: folder != nil, "there is no corpus of compose files"),
        arguments: [
            ("010", ""), ("012", ""),
            ("014", "alertmanager.d.example grafana.d.example prometheus.d.example unsee.d.example"),
            ("020", "whoami.example.com"), ("024", ""), ("060", "d.example"), ("062", "d.example"), ("070", ""),
            ("072", "s.example m.example/minio"), ("076", "sonarr.specterrealm.com"), ("080", ""), ("102", ""),
        ])
    func settingsForOtherProxiesBecomeRoutes(number: String, claims: String) throws {
        let folder = try #require(Self.folder)
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path)
        let name = try #require(names.first { $0.hasPrefix(number + "-") })
        let variables = [
            "HASHED_PASSWORD": "$5$salt$hash", "STORAGE_DOMAIN": "s.example", "MONITORING_DOMAIN": "m.example",
        ]
        let loader = ComposeLoader(
            stack: "corpus", environment: Self.environment.merging(variables) { $1 }, folder: "/srv"
        ) { _ in Array("KEY=value\n".utf8) }
        let plan = try loader.load([
            ComposeFile(name: name, bytes: [UInt8](try Data(contentsOf: folder.appendingPathComponent(name)))),
            ComposeFile(name: "proxy.yml", bytes: Array("x-http: \(number == "010" ? "nginx-proxy" : "traefik")".utf8)),
        ])
        #expect(plan.services.flatMap(\.spec.httpClaims).map(\.description).joined(separator: " ") == claims)
        if claims.isEmpty { #expect(plan.warnings.contains { $0.message.contains("is not published") }) }
    }

    /// The variables that the files require with `${NAME?…}`.
    private static let environment = [
        "HOME": "/root", "USERNAME": "u", "HASHED_PASSWORD": "p", "DOMAIN": "d.example", "EMAIL": "e",
        "ADMIN_USER": "a",
    ]
}
