import Compose
import Dockerfile
import Operations
import SOPS
import StackClient
import SwarmClient

/// The compose files of a commit. They get no file from outside of the checkout, and no variable or key from this
/// process's environment.
struct StackFiles {
    let checkout: Checkout
    /// Relative to the checkout.
    var composeFiles: [String]
    /// Whether the top folder's `.env` overrides the one next to the first compose file. As in Compose, it does if it
    /// may have named that file.
    var readsTopVariables = false
    /// Takes the place of the environment.
    var variables: [String: String] = [:]
    var stored = StoredVariables()
    /// Whether an encrypted file gives way to the one at ``Keyring/previewPath(of:)``.
    var isPreview = false
    /// A file that is merged last, or is the only one.
    var generated: ComposeFile?
    var edition: Edition?
    var search = ProjectFiles()

    /// - Throws: ``CommandFailure`` with file, line and column.
    func plan(stack: String, _ engine: EngineClient) async throws -> StackPlan {
        let folder = composeFiles.first.map { UnixPath.joined(checkout.root, $0 + "/..") } ?? checkout.root
        let input = ComposeInput(
            files: try composeFiles.map(composeFile) + [generated].compactMap { $0 },
            envFiles: try envFiles(in: folder), stored: stored
        ) {
            var loader = ComposeLoader(stack: stack, environment: variables, folder: folder) { try bytes($0) }
            (loader.checkout, loader.edition, loader.search) = (checkout.root, edition, search)
            return loader
        }
        return try await input.plan(stack: stack, Keyring(.required, isPreview: isPreview), engine)
    }

    /// Finds the `.env` files, so that a fault in one fails the commit. The loader's own search only warns, and a
    /// followed branch would be deployed with empty passwords.
    private func envFiles(in folder: String) throws -> [ComposeFile] {
        let folders = readsTopVariables && folder != checkout.root ? [folder, checkout.root] : [folder]
        return try folders.compactMap { folder -> ComposeFile? in
            let path = checkout.shown(folder + "/.env")
            do throws(UnreadableFile) { return ComposeFile(name: path, bytes: try bytes(path)) } catch {
                if error == .isMissing || error == .isFolder { return nil }
                throw CommandFailure("cannot read \(path): \(error)")
            }
        }
    }

    /// Refuses an encrypted compose file, whose services would get the encrypted text as their passwords.
    private func composeFile(_ path: String) throws -> ComposeFile {
        let file: ComposeFile
        do { file = ComposeFile(name: path, bytes: try bytes(path)) } catch {
            throw CommandFailure("cannot read \(path): \(error)")
        }
        guard (try? SOPSFile(file.bytes, name: path)) == nil else {
            throw CommandFailure(
                "\(path) is encrypted by SOPS, but compose files are not decrypted: move its secrets to an encrypted .env"
            )
        }
        return file
    }

    private func bytes(_ path: String) throws(UnreadableFile) -> [UInt8] {
        let bytes = try checkout.bytes(path, limit: ComposeLoader.fileBytes)
        guard isPreview, (try? SOPSFile(bytes, name: path)) != nil else { return bytes }
        do { return try checkout.bytes(Keyring.previewPath(of: path), limit: ComposeLoader.fileBytes) } catch {
            guard error == .isMissing else { throw error }
            return bytes
        }
    }
}
