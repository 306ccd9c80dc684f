import DockerSchema
import EngineFakes
import Testing

@Suite struct SettingTests {
    @Test func `Each simple setting of a file is in the diff under its key`() async throws {
        var lines = ContainerSettings.texts.map { ("\($0.key)", "/a") }
        lines += ContainerSettings.switches.map { ("\($0.key)", "true") }
        lines += ContainerSettings.numbers.map { ("\($0.setting.key)", "\($0.range.upperBound)") }
        lines += ContainerSettings.lists.map { ("\($0.key)", #"["1.1.1.1"]"#) }
        #expect(lines.count == ContainerSettings.all.count)
        let settings = lines.map { "\($0): \($1)" }.joined(separator: ", ")
        try await FakeEngine.serve { [lines] engine in
            let folder = try ComposeFolder()
            let diff = try await folder.stack("diff", "services: {web: {image: a, \(settings)}}", on: engine)
            let shown = diff.stdout.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
            for (key, value) in lines { #expect(shown.contains([key, value]), "\(diff)") }
        }
    }
}
