import ContainerFiles
import ContainerRuntime
import Dockerfile
import Glibc
import LinuxSystem
import Primitives
import Synchronization

/// The directory of one build, with its contexts and intermediate files. Removed when the last reference is released.
final class Workspace: Sendable {
    let path: String
    private let count = Atomic<Int>(0)
    private let places: BuildDirectories

    init(in places: BuildDirectories) async throws {
        self.places = places
        path = "\(places.builds)/\(String(UInt64.random(in: 0 ... .max), radix: 36))"
        try await OwnThread.run("build") { [path] in
            try ContainerRuntime.attempt("make \(path)") { () throws(Errno) in
                for name in ["context", "empty", "reading"] { try File.createFolders("\(path)/\(name)", mode: 0o700) }
            }
        }
    }

    deinit { places.remove(path) }

    /// Removes the directory early, so that it is gone when the client sees the build end.
    func remove() { places.remove(path) }

    /// An empty directory that stands in for no layers, because overlayfs needs a lower directory.
    private var empty: String { path + "/empty" }

    /// Returns a unique path, without creating it.
    func newPlace() -> String { "\(path)/\(count.wrappingAdd(1, ordering: .relaxed).newValue)" }

    /// Resolves a directory within an upload or a repository. Both are untrusted, so neither symlinks nor `..` can
    /// leave the root.
    static func folder(_ path: String, in root: String, creating: Bool = false) throws(Failure) -> String {
        do throws(Errno) {
            let anchor = try AnchoredFolder(path: root)
            if creating { _ = try anchor.createFolders(path) }
            let folder = try anchor.open(path, File.pathOnly | O_DIRECTORY)
            var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
            let count = readlink(folder.path, &buffer, buffer.count)
            guard count > 0 else { throw Errno.current }
            return String(decoding: buffer.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        } catch { throw Failure(.invalidArgument, "cannot open the folder \"\(path)\" of the context: \(error)") }
    }

    /// A tree for reading only.
    func tree(_ name: String, of layers: [String]) -> ContainerTree {
        ContainerTree(
            name: name, layers: lowerFolders(layers), upper: path + "/reading/upper", work: path + "/reading/work")
    }

    /// A writable tree, whose changes go into a new directory.
    func newTree(_ name: String, onto layers: [String]) -> ContainerTree {
        let place = newPlace()
        var tree = ContainerTree(
            name: name, layers: lowerFolders(layers), upper: place + "/upper", work: place + "/work")
        tree.isTransient = true
        return tree
    }

    func lowerFolders(_ layers: [String]) -> [String] { layers.isEmpty ? [empty] : layers }
}

/// The directories of builds. Removed ones are moved aside and deleted in the background, because deleting a large
/// context is slow.
struct BuildDirectories: Sendable {
    let builds: String
    private let removed: String
    private let afterwork: BackgroundWork

    /// Removes the leftovers of interrupted builds. Blocks.
    init(below folder: String, _ afterwork: BackgroundWork) throws(Errno) {
        builds = folder + "/builds"
        removed = folder + "/removed"
        self.afterwork = afterwork
        for place in [builds, removed] {
            try File.removeTree(place)
            try File.createFolders(place, mode: 0o700)
        }
    }

    /// Does nothing if the directory is already gone.
    func remove(_ path: String) {
        let new = "\(removed)/\(UnixPath.name(of: path))"
        guard rename(path, new) == 0 else { return }
        // If the deletion fails, the daemon retries at its next start.
        afterwork.add { try? await OwnThread.run("build") { try File.removeTree(new) } }
    }
}
