import EngineFakes
import Foundation

@testable import StackClient

/// A directory with one compose file, which a test rewrites repeatedly.
final class ComposeFolder: Sendable {
    private let folder = FileManager.default.temporaryDirectory.appendingPathComponent("compose-\(UUID().uuidString)")
    var file: String { folder.appendingPathComponent("compose.yml").path }

    init() throws { try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true) }

    deinit { try? FileManager.default.removeItem(at: folder) }

    /// Runs `swarmctl stack VERB -c FILE ARGUMENTS app` on the text.
    func stack(
        _ verb: String, _ text: String, _ arguments: String..., on engine: FakeEngine
    ) async throws -> CommandLineTool.Output {
        try Data(text.utf8).write(to: URL(fileURLWithPath: file))
        return try await CommandLineTool.swarmctl.run(
            ["stack", verb, "-c", file] + arguments + ["app"], on: engine)
    }
}
