import ClusterModel
import Compose
import Foundation
import Primitives
import Testing

@testable import SwarmCommands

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
    private func plan(_ text: String) async throws -> StackPlan {
        try text.write(toFile: checkout.root + "/compose.yml", atomically: false, encoding: .utf8)
        let engine = try EngineClient(host: "unix://\(folder)/none.sock", environment: [:])
        return try await StackFiles(checkout: checkout, composeFiles: ["compose.yml"]).plan(stack: "app", engine)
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
