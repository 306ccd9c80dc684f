import ClusterModel
import LinuxSystem
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct PreviewVolumeTests {
    @Test(arguments: [
        "ended", "a service names it", "no manager answers", "a task has it", "it existed before",
        "production used it last", "production has the label",
    ])
    func onlyTheVolumeOfAnEndedPreviewIsRemoved(story: String) async throws {
        let fixture = try Fixture()
        var volumes = try fixture.start()
        let stack = story == "production has the label" ? "shop" : "shop--login"
        let name = stack + "_data"
        func use(by service: String, isPreview: Bool = true, ends: Bool = true) async throws {
            var labels = [ClusterTask.stackLabel: stack]
            if isPreview { labels[VolumeName.previewLabel] = stack }
            let user = VolumeUser.task("\(service).1.a")
            let request = VolumeRequest(name: name, target: "/data", definition: VolumeDefinition(labels: labels))
            try await volumes.claim([request], for: user)
            _ = try await volumes.mount(for: user.id)
            try fixture.write("row", to: fixture.data(name) + "/file")
            await volumes.unmount(for: user.id)
            if ends { try await volumes.release(user.id) }
        }
        if story == "it existed before" { try await use(by: stack + "_db", isPreview: false) }
        try await use(by: stack + "_db", ends: story != "a task has it")
        if story == "production used it last" { try await use(by: "shop_db", isPreview: false) }
        volumes = try fixture.start()
        try? await volumes.removeOfPreviews {
            if story == "no manager answers" { throw Failure(.unavailable, story) }
            return story == "a service names it" ? [name] : []
        }
        #expect(File.exists(fixture.data(name) + "/file") == (story != "ended"))
    }
}
