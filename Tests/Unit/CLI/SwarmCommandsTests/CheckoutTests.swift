import ClusterModel
import Compose
import Foundation
import Primitives
import Testing

@testable import GitDeploying
@testable import StackClient
@testable import SwarmClient

/// A checkout, next to a folder `outside` that the links `out` and `absolute` lead to.
@Suite final class CheckoutTests {
    private let folder = FileManager.default.temporaryDirectory.path + "/checkout-\(UUID().uuidString)"
    private let checkout: Checkout

    init() throws {
        let manager = FileManager.default
        for name in ["outside", "tree/sub", "tree/.git"] {
            try manager.createDirectory(atPath: "\(folder)/\(name)", withIntermediateDirectories: true)
            try "A: 1\n".write(toFile: "\(folder)/\(name)/file", atomically: false, encoding: .utf8)
        }
        let links = ["out": "../outside", "absolute": folder + "/outside", "in": "sub", "loop": "loop", "sub/up": ".."]
        for (name, target) in links {
            try manager.createSymbolicLink(atPath: "\(folder)/tree/\(name)", withDestinationPath: target)
        }
        checkout = try Checkout(folder + "/tree")
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    /// Loading asks no daemon, because no file is encrypted.
    private func plan(_ text: String, at path: String = "compose.yml", readsTop: Bool = false) async throws -> StackPlan
    {
        try write(text, to: path)
        let engine = try EngineClient(host: "unix://\(folder)/none.sock", environment: [:])
        let files = StackFiles(checkout: checkout, composeFiles: [path], readsTopVariables: readsTop)
        return try await files.plan(stack: "app", engine)
    }

    private func write(_ text: String, to path: String) throws {
        try text.write(toFile: "\(checkout.root)/\(path)", atomically: false, encoding: .utf8)
    }

    @Test func aResolvedPathIsTheKernelsAndInside() {
        let names = ["..", ".", "out", "absolute", "in", "loop", "sub", "sub", "up", "file", ".git", "tree", "\u{301}"]
        var random = SeededRandom(seed: 1)
        var found = 0
        for _ in 0..<5_000 {
            let count = Int.random(in: 1...5, using: &random)
            let path = (0..<count).map { _ in names.randomElement(using: &random) ?? "" }.joined(separator: "/")
            guard let resolved = try? checkout.resolve(path) else { continue }
            #expect((resolved + "/").hasPrefix(checkout.root + "/") && !resolved.contains(".git"), "\(path)")
            guard let real = realpath(checkout.root + "/" + path, nil) else { continue }
            #expect(resolved == String(cString: real), "\(path)")
            free(real)
            found += 1
        }
        #expect(found > 100)
    }

    @Test(arguments: [
        "include: [PATH]", "include: [{path: sub/file, env_file: PATH}]",
        "services: {a: {extends: {file: PATH, service: a}}}", "services: {a: {image: a, env_file: PATH}}",
        "services: {a: {image: a, label_file: PATH}}", "secrets: {a: {file: PATH}}", "configs: {a: {file: PATH}}",
    ])
    func noFileIsReadFromOutside(text: String) async {
        for path in ["../outside/file", "out/file", "absolute/file", "out/missing", folder + "/outside/file"] {
            let failure = await #expect(throws: CommandFailure.self) {
                try await plan(text.replacing("PATH", with: path))
            }
            #expect(failure?.message.contains("leads out of the repository") == true, "\(path)")
        }
    }

    @Test(arguments: [
        "build: ..", "build: 'https://git.example/a.git'", "build: {additional_contexts: [a=../outside]}",
        "build: {additional_contexts: {a: 'git@git.example:a'}}", "volumes: ['../outside:/a']",
    ])
    func noSettingNamesAFolderOutside(setting: String) async {
        let failure = await #expect(throws: CommandFailure.self) {
            try await plan("services: {a: {image: a, \(setting)}}")
        }
        #expect(failure?.message.contains("repository") == true)
    }

    @Test func noVariableComesFromTheProcess() async throws {
        try #require(ProcessInfo.processInfo.environment["PATH"] != nil)
        let plan = try await plan(
            "services: {a: {image: a, environment: [PATH, 'B=${PATH:-none}'], env_file: in/file}}")
        #expect(plan.services[0].spec.task.container.environment == ["A=1", "B=none", "PATH"])
    }

    @Test func theTopVariablesReachTheComposeFileThatTheyName() async throws {
        try write("COMPOSE_FILE=sub/compose.yml\nA=top\nB=top\n", to: ".env")
        try write("B=sub\nC=sub\n", to: "sub/.env")
        let text = "services: {a: {image: a, environment: [A, B, C]}}"
        for (readsTop, wanted) in [(true, ["A=top", "B=top", "C=sub"]), (false, ["A", "B=sub", "C=sub"])] {
            let found = try await plan(text, at: "sub/compose.yml", readsTop: readsTop)
            #expect(found.services[0].spec.task.container.environment == wanted)
        }
    }

    @Test func variablesThatCannotBeReadFailTheCommit() async throws {
        func fault(_ text: String = "services: {a: {image: a}}") async -> String {
            do { _ = try await plan(text) } catch { return "\(error)" }
            return ""
        }
        let encrypted = "services: {a: {image: a, environment: {A: 'ENC[AES256_GCM,data:x]'}}}\nsops:\n  mac: x\n"
        #expect(await fault(encrypted).contains("compose files are not decrypted"))
        try write("PASSWORD=\"open\n", to: ".env")
        #expect(await fault().contains("the quote is not closed"))
        try FileManager.default.removeItem(atPath: checkout.root + "/.env")
        try FileManager.default.createSymbolicLink(atPath: checkout.root + "/.env", withDestinationPath: "out/file")
        #expect(await fault().contains("cannot read .env: it leads out of the repository"))
    }

    @Test func eachLineOfADecryptedValueIsMasked() {
        let hidden = HiddenValues.texts(
            of: ["database:\n  first-line\r\nsecond-line\n}"], spelledOutIn: ["database:"])
        let shown = ClearText.masking(hidden, in: "database:\n    first-line\n    second-line\n    }")
        #expect(shown == "database:\n    ***\n    ***\n    }")
    }

    @Test func bindsBecomeImagesOfTheirContent() async throws {
        var plan = try await plan("services: {a: {image: a, volumes: ['./sub:/a:ro', './in:/b:ro', './sub/file:/c']}}")
        let shipment = try Shipment(packing: &plan)
        let mounts = plan.services[0].spec.task.container.mounts
        #expect(shipment.images.count == 2 && mounts[0].source == mounts[1].source)
        #expect(mounts.allSatisfy { $0.readOnly && $0.subpath == "content" })
        for bind in ["./out:/a:ro", "./sub:/a:rw", "./missing:/a"] {
            var refused = try await self.plan("services: {a: {image: a, volumes: ['\(bind)']}}")
            #expect(throws: CommandFailure.self) { try Shipment(packing: &refused) }
        }
    }
}
