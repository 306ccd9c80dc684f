import ClusterModel
import ClusterState
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// `build` in stacks.
@Suite struct StackBuildTests {
    @Test func `A local image is not rebuilt when its registry is unreachable`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let file = #"services: {web: {image: "away:5000/web:1", build: .}}"#
            // There is no Dockerfile.
            let missing = try await folder.stack("deploy", file, on: engine)
            #expect(missing.status != 0 && missing.stdout.contains("Building away:5000/web:1"), "\(missing)")
            try await engine.images.tag("web:1", as: "away:5000/web:1")
            let present = try await folder.stack("deploy", file, on: engine)
            #expect(present.status == 0 && !present.stdout.contains("Building"), "\(present)")
        }
    }

    @Test func `Docker Hub is not asked for an image that is built here`() async throws {
        try await FakeEngine.serve { engine in
            let file = #"services: {app: {image: "shop/web:2", build: .}}"#
            // There is no Dockerfile.
            let result = try await ComposeFolder().stack("deploy", file, on: engine)
            #expect(result.status != 0 && result.stdout.contains("Building shop/web:2"), "\(result)")
            #expect(await engine.images.lookups.isEmpty)
        }
    }

    @Test(arguments: [(".", false), ("{context: ., target: test}", true)])
    func `Different builds of one image get a warning`(second: String, warns: Bool) async throws {
        try await FakeEngine.serve { engine in
            let file = #"services: {a: {image: "web:1", build: .}, b: {image: "web:1", build: \#(second)}}"#
            let result = try await ComposeFolder().stack("deploy", file, "-d", on: engine)
            #expect(result.status == 0, "\(result)")
            #expect(result.stderr.contains("services a and b have different builds of web:1") == warns, "\(result)")
        }
    }

    @Test func `A local image without a registry is pushed to the cluster`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            let result = try await folder.stack("deploy", #"services: {app: {image: "web:1", build: .}}"#, on: engine)
            #expect(result.status == 0 && !result.stdout.contains("Building"), "\(result)")
            let tables = try await engine.cluster.tables()
            #expect(tables.cluster?.images.map(\.repository) == ["web"])
            let image = tables.services.sorted.first?.spec.task.container.image
            #expect(image == "web:1@sha256:" + String(repeating: "d", count: 64))
        }
    }

    @Test func `A diff names images that would be built or copied first`() async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", #"services: {app: {image: "web:1"}}"#, on: engine).status == 0)
            let text = #"services: {app: {image: "web:1", build: .}}"#
            let due = text.replacing("build: .", with: "build: ., pull_policy: build")
            for (text, note) in [(due, "is built first"), (text, "is copied from this node to the cluster first")] {
                let diff = try await folder.stack("diff", text, on: engine)
                let lines = "  service app_app\n    web:1 \(note): another one replaces the tasks\n"
                #expect(diff.status == 2 && diff.stdout == lines, "\(diff)")
            }
            #expect(try await folder.stack("deploy", text, on: engine).status == 0)
            let same = try await folder.stack("diff", text, on: engine)
            #expect(same.status == 0 && same.stdout == "Nothing would change in stack app.\n", "\(same)")
        }
    }
}
