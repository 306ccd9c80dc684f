import Compose
import FoundationEssentials
import LinuxSystem
import SwarmClient

/// The local environment and files that options refer to, injected so that parsing options is a pure function.
package struct Surroundings: Sendable {
    package var environment: [String: String]
    /// Base directory for relative paths.
    var folder: String
    /// A file's text.
    package var contents: @Sendable (_ path: String) throws -> String
    /// The devices in a folder, for `--device '/dev/snd/*'`.
    package var devices: @Sendable (_ folder: String) throws -> [String]

    package static var current: Surroundings {
        Surroundings(
            environment: ProcessInfo.processInfo.environment, folder: FileManager.default.currentDirectoryPath,
            contents: { path in
                let bytes: [UInt8]
                do {
                    bytes = try InputFile.bytes(path, limit: ComposeLoader.fileBytes)
                } catch { throw CommandFailure("cannot read \(path): \(error)") }
                guard let text = FileText.decoded(bytes) else {
                    throw CommandFailure("cannot read \(path): it is not UTF-8 text")
                }
                return text
            },
            devices: { folder in
                do {
                    return try File.names(in: folder)
                } catch {
                    throw CommandFailure("cannot list the devices in \(folder): \(error)")
                }
            })
    }

    /// Makes a path absolute if it begins with a dot. Anything else is unchanged, because it may be a volume name.
    package func absolute(_ path: String) -> String {
        guard path.hasPrefix(".") else { return path }
        return URL(fileURLWithPath: path, relativeTo: URL(fileURLWithPath: folder, isDirectory: true))
            .standardizedFileURL.path
    }
}
