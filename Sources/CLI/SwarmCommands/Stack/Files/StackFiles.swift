import Compose
import Dockerfile
import SOPS

/// The compose files of a commit. They get no file from outside of the checkout, and no variable or key from this
/// process's environment.
struct StackFiles {
    let checkout: Checkout
    /// Relative to the checkout, like ``envFiles``.
    var composeFiles: [String]
    var envFiles: [String] = []
    var profiles: [String] = []
    /// Takes the place of the environment.
    var variables: [String: String] = [:]
    /// Whether an encrypted file gives way to the one at ``previewPath(of:)``.
    var isPreview = false
    /// A file that is merged last, or is the only one.
    var generated: ComposeFile?

    /// - Throws: ``CommandFailure`` with file, line and column.
    func plan(stack: String, _ engine: EngineClient) async throws -> StackPlan {
        let folder = composeFiles.first.map { UnixPath.joined(checkout.root, $0 + "/..") } ?? checkout.root
        let input = ComposeInput(
            files: try composeFiles.map(file) + [generated].compactMap { $0 }, envFiles: try envFiles.map(file)
        ) {
            var loader = ComposeLoader(stack: stack, environment: variables, folder: folder) { try bytes($0) }
            loader.checkout = checkout.root
            loader.profiles = profiles
            return loader
        }
        return try await input.plan(stack: stack, Keyring(.required, isPreview: isPreview), engine)
    }

    /// `preview.env` for `.env`, and `keys/preview.db.yaml` for `keys/db.yaml`: SOPS takes the format from the ending.
    static func previewPath(of path: String) -> String {
        let start = path.lastIndex(of: "/").map { path.index(after: $0) } ?? path.startIndex
        let name = path[start...]
        return "\(path[..<start])preview\(name.hasPrefix(".") ? "" : ".")\(name)"
    }

    private func file(_ path: String) throws -> ComposeFile {
        do { return ComposeFile(name: path, bytes: try bytes(path)) } catch {
            throw CommandFailure("cannot read \(path): \(error)")
        }
    }

    private func bytes(_ path: String) throws(UnreadableFile) -> [UInt8] {
        let bytes = try checkout.bytes(path, limit: ComposeLoader.fileBytes)
        guard isPreview, (try? SOPSFile(bytes, name: path)) != nil else { return bytes }
        do { return try checkout.bytes(Self.previewPath(of: path), limit: ComposeLoader.fileBytes) } catch {
            guard error == .isMissing else { throw error }
            return bytes
        }
    }
}
