import ClusterModel
import ClusterState
import EngineFakes
import Testing

@testable import StackClient
@testable import SwarmClient

/// Deployments of a stack that has drifted from its files, or that the files do not describe.
@Suite struct StackDriftTests {
    /// An empty file, a misspelt key or a forgotten profile.
    @Test(arguments: [
        "", "service: {web: {image: web}}", "services:\n#  web: {image: web}\nsecrets: {k: {content: a}}\n",
        "services: {web: {image: web, profiles: [p]}}\nsecrets: {k: {content: a}}\n",
    ])
    func pruneIsRejectedIfTheFilesDefineNoServicesByAccident(text: String) async throws {
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", "services: {web: {image: web}}", on: engine)
            for option in ["--dry-run", "-d"] {
                let refused = try await folder.stack("deploy", text, "--prune", option, on: engine)
                #expect(refused.status == 1 && refused.stderr.contains("service"), "\(refused)")
            }
            #expect(try await engine.cluster.tables().services.count == 1)
            let meant = try await folder.stack("deploy", "services: {}", "--prune", on: engine)
            #expect(meant.status == 0, "\(meant)")
            #expect(try await engine.cluster.tables().services.count == 0)
        }
    }

    /// Docker's client would keep the changed image, since the service's label still has the file's image.
    @Test func aDeploymentRevertsAManuallyUpdatedImage() async throws {
        let text = "services: {web: {image: \"web:1\"}}"
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", text, on: engine).status == 0)
            let changed = try await CommandLineTool.swarmctl(
                "service", "update", "-d", "--image", "web:2", "app_web", on: engine)
            #expect(changed.status == 0, "\(changed)")
            let diff = try await folder.stack("diff", text, on: engine)
            #expect(diff.status == 2 && diff.stdout.contains("image   web:2 → web:1"), "\(diff)")
            _ = try await folder.stack("deploy", text, "-d", on: engine)
            let image = try await engine.cluster.tables().service(named: "app_web")?.spec.task.container.image
            #expect(image?.hasPrefix("web:1@sha256:") == true, "\(image ?? "")")
            let again = try await folder.stack("deploy", text, "-d", on: engine)
            #expect(again.stdout == "Unchanged service app_web\n", "\(again)")
        }
    }

    /// Services deployed by Docker's client have a virtual IP, and clients that know it keep using it.
    @Test func aServiceKeepsItsVirtualIPUnlessTheFileSaysOtherwise() async throws {
        @Sendable func text(_ deploy: String) -> String { "services: {web: {image: web, deploy: {\(deploy)}}}" }
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", text("endpoint_mode: vip"), "-d", on: engine)
            #expect(try await folder.stack("diff", text(""), on: engine).status == 0)
            _ = try await folder.stack("deploy", text("replicas: 2"), "-d", on: engine)
            #expect(try await engine.cluster.tables().service(named: "app_web")?.spec.endpointMode == .vip)
            _ = try await folder.stack("deploy", text("endpoint_mode: dnsrr"), "-d", on: engine)
            #expect(try await engine.cluster.tables().service(named: "app_web")?.spec.endpointMode == .dnsrr)
        }
    }

    /// Earlier versions stored `dnsrr` if a file specified no mode.
    @Test func aServiceKeepsDNSRROrStableModeUnlessTheFileSetsAnother() async throws {
        @Sendable func text(_ deploy: String) -> String { "services: {web: {image: web, deploy: {\(deploy)}}}" }
        try await FakeEngine.serve { engine in
            func service() async throws -> ServiceSpec {
                try #require(try await engine.cluster.tables().service(named: "app_web")).spec
            }
            let folder = try ComposeFolder()
            _ = try await folder.stack("deploy", text("endpoint_mode: dnsrr"), "-d", on: engine)
            let again = try await folder.stack("deploy", text(""), "-d", on: engine)
            #expect(again.stdout == "Unchanged service app_web\n", "\(again)")
            _ = try await folder.stack("deploy", text("endpoint_mode: stable"), "-d", on: engine)
            #expect(try await service().hasStableNames)
            // The mode persists, also with Docker's client, which sends no mode.
            _ = try await folder.stack("deploy", text("replicas: 2"), "-d", on: engine)
            #expect(try await service().hasStableNames)
            _ = try await CommandLineTool.swarmctl(
                "service", "update", "-d", "--endpoint-mode", "dnsrr", "app_web", on: engine)
            let spec = try await service()
            #expect(spec.endpointMode == .dnsrr && spec.labels["swarm.names"] == nil)
        }
    }

    /// Taking over a stack from Docker's client must not replace tasks because of trailing slashes or mount order.
    @Test func `Mount order and trailing slashes do not count as a change`() async throws {
        let volumes = #"volumes: ["/b/:/b/", "data:/a/", "/c:/c"]"#
        @Sendable func text(_ count: Int) -> String {
            "services: {web: {image: web, \(volumes), deploy: {replicas: \(count)}}}\nvolumes: {data: {}}\n"
        }
        try await FakeEngine.serve { engine in
            let folder = try ComposeFolder()
            #expect(try await folder.stack("deploy", text(1), "-d", on: engine).status == 0)
            var web = try #require(try await engine.cluster.tables().service(named: "app_web"))
            #expect(web.spec.task.container.mounts.map(\.target) == ["/a", "/b", "/c"])
            web.spec.task.container.mounts = web.spec.task.container.mounts.reversed().map { mount in
                var mount = mount
                mount.target += "/"
                if case .bind(let path, let propagation, let creates) = mount.source {
                    mount.source = .bind(path: path + "/", propagation: propagation, createsSource: creates)
                }
                return mount
            }
            try await engine.cluster.apply([.update(.service(web), bySpec: true)])
            let diff = try await folder.stack("diff", text(1), on: engine)
            #expect(diff.status == 0, "\(diff)")
            let more = try await folder.stack("diff", text(2), on: engine)
            #expect(
                more.stdout.contains("app_web: no task is restarted") && !more.stdout.contains("volumes"), "\(more)")
        }
    }
}
