import ClusterModel
import Compose
import Deploying
import DockerSchema
import EngineFakes
import Foundation
import Primitives
import Testing

@testable import StackClient
@testable import SwarmCommands

/// Compose files must mean the same here as to Docker's client. Tests/peers/docker-stacks has its results and the intended
/// differences. The inputs are our own files and the real-world Docker Swarm files in ../shared.
@Suite struct DockerStackTests {
    private static let root = URL(fileURLWithPath: FileManager.default.currentDirectoryPath)

    private static func files(in folder: String) -> [URL] {
        let folder = root.appendingPathComponent(folder).standardizedFileURL
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
        return names.filter { $0.hasSuffix(".yml") }.sorted().map { folder.appendingPathComponent($0) }
    }

    private static let own = files(in: "Tests/peers/docker-stacks/files")
    private static let others = files(in: "../shared/compose-corpus")

    @Test func stackRequestsMatchThoseOfDockersClient() async throws {
        try await check("compare", Self.own)
    }

    /// Only with all files can the script tell that an intended difference is gone.
    @Test(.enabled(if: !others.isEmpty, "there are no other people's compose files in ../shared"))
    func requestsForRealFilesMatchThoseOfDockersClient() async throws {
        try await check("compare", Self.own + Self.others)
    }

    @Test(
        .enabled("needs the docker command that Tests/peers/docker-stacks/answers.txt names") { try await hasDocker() })
    func dockerReadsWhatStackConfigPrints() async throws {
        try await check("compare-config", Self.own + Self.others)
    }

    private static func hasDocker() async throws -> Bool {
        try await failure(of: ["has-docker"]) == nil
    }

    /// Runs stacks.py, and returns its output if it fails.
    private static func failure(of arguments: [String]) async throws -> String? {
        let script = root.appendingPathComponent("Tests/peers/docker-stacks/stacks.py").path
        let result = try await FakeEngine.serve { engine in
            try await CommandLineTool(path: "/usr/bin/python3").run(
                [script] + arguments, on: engine, environment: ["PATH": "/usr/local/bin:/usr/bin:/bin"])
        }
        return result.status == 0 ? nil : "\(result.stdout)\(result.stderr)"
    }

    private func check(_ command: String, _ files: [URL]) async throws {
        try #require(!files.isEmpty)
        var lines: [UInt8] = []
        for url in files {
            let file = ComposeFile(name: url.lastPathComponent, bytes: [UInt8](try Data(contentsOf: url)))
            for answer in try StackAnswers(file).all(updates: Self.own.contains(url)) {
                lines += try DockerJSON.encode(answer) + [UInt8(ascii: "\n")]
            }
            // The pool has only one thread per processor, and other tests are waiting.
            await Task.yield()
        }
        let asked = FileManager.default.temporaryDirectory.appendingPathComponent("stacks-\(UUID().uuidString)")
        try Data(lines).write(to: asked)
        defer { try? FileManager.default.removeItem(at: asked) }
        if let output = try await Self.failure(of: [command, asked.path]) { Issue.record("\(output)") }
    }
}

/// A file's `stack config` output and the API requests of its `stack deploy`, for stacks.py. Each is a list of file
/// name, kind, object name and object.
private struct StackAnswers {
    /// As in stacks.py.
    private static let variables = [
        "HOME": "/root", "USERNAME": "u", "HASHED_PASSWORD": "p", "DOMAIN": "d.example", "EMAIL": "e",
        "ADMIN_USER": "a",
    ]
    private let file: ComposeFile
    private var found: [JSONValue] = []

    init(_ file: ComposeFile) { self.file = file }

    private mutating func add(_ kind: String, _ name: String, _ body: JSONValue) {
        found.append(.array([.string(file.name), .string(kind), .string(name), body]))
    }

    private mutating func request(_ kind: String, _ name: String, _ body: some Encodable) throws {
        add(kind, name, try DockerJSON.decode(JSONValue.self, from: DockerJSON.encode(body)))
    }

    /// - Parameter updates: whether to include the requests of a second deployment.
    func all(updates: Bool) throws -> [JSONValue] {
        var answers = self
        let loader = ComposeLoader(stack: "corpus", environment: Self.variables, folder: "/srv/corpus") { _ in
            Array("KEY=value\n".utf8)
        }
        var plan: StackPlan
        do throws(ComposeError) {
            answers.add("config", "", .string(try loader.merge([file]).text))
            plan = try loader.load([file])
        } catch {
            answers.add("fault", "", .string(error.description))
            return answers.found
        }
        plan.runAwaitedServicesOnce()
        try answers.addRequests(of: plan, updates: updates)
        return answers.found
    }

    private mutating func addRequests(of plan: StackPlan, updates: Bool) throws {
        var objects = StackObjects()
        for network in plan.networks {
            objects.expect("networks", network.name)
            guard case .created(let spec) = network else { continue }
            try request("networks", spec.name, Docker.NetworkCreate(stack: spec))
        }
        for (kind, payloads) in [("secrets", plan.secrets), ("configs", plan.configs)] {
            for payload in payloads {
                objects.expect(kind, payload.name)
                guard let spec = Docker.PayloadSpec(stack: payload) else { continue }
                try request(kind, payload.name, spec)
            }
        }
        for var service in plan.services {
            // Docker's client keeps Docker's defaults.
            service.spec = service.defaults?.withheld(from: service.spec) ?? service.spec
            service.defaults = nil
            let spec = try objects.wanted(service, resolution: .never).spec
            try add(spec, "services", objects)
            guard updates else { continue }
            // Simulate the stored service after some time: a pinned image and forced updates.
            var pinned = spec
            if !spec.task.container.image.contains("@") {
                pinned.task.container.image += "@sha256:" + String(repeating: "1", count: 64)
            }
            pinned.task.forceUpdate = 3
            objects.services = [Docker.Service(ClusterModel.Service(id: ServiceID(value: 1), spec: pinned))]
            guard case .keep(_, let kept) = try objects.step(for: service, .init(resolution: .never, prunes: false))
            else {
                Issue.record("\(file.name): a second deployment would change \(spec.name)")
                continue
            }
            try add(kept, "updates", objects)
        }
    }

    /// Adds the request with network names in place of ids.
    private mutating func add(_ spec: ServiceSpec, _ kind: String, _ objects: StackObjects) throws {
        var docker = Docker.ServiceSpec(spec)
        var networks = docker.TaskTemplate?.Networks ?? []
        for index in networks.indices { networks[index].Target = networks[index].Target.map(objects.networkName) }
        docker.TaskTemplate?.Networks = networks.isEmpty ? nil : networks
        try request(kind, spec.name, docker)
    }
}
