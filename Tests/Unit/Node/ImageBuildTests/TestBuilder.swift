import ContainerFiles
import Dockerfile
import Glibc
import ImageStore
import LaunchProtocol
import LinuxSystem
import Logging
import NIOCore
import Primitives
import Synchronization
import Testing

@testable import ImageBuild

let isRoot = geteuid() == 0

/// A builder with its own temporary image store, and a fake in place of containers.
final class TestBuilder: Sendable {
    let folder: String
    let images: LocalImages
    let files: ContainerFiles
    let builder: ImageBuilder

    static func with(_ body: (TestBuilder) async throws -> Void) async throws {
        var template = Array("/tmp/image-build-XXXXXX".utf8CString)
        guard let made = mkdtemp(&template) else { throw Errno.current }
        let folder = String(cString: made)
        let test = try await TestBuilder(folder)
        let outcome: Result<Void, any Error>
        do { outcome = .success(try await body(test)) } catch { outcome = .failure(error) }
        await test.builder.settle()
        try await test.images.shutdown()
        try File.removeTree(folder)
        try outcome.get()
    }

    private init(_ folder: String) async throws {
        self.folder = folder
        images = try await LocalImages.open(folder: folder + "/images")
        files = try ContainerFiles()
        var log = Logger(label: "builds")
        log.logLevel = .error
        builder = try await ImageBuilder.open(folder: folder + "/build", images: images, files: files, log: log)
    }

    /// Records the events of a build.
    final class Story: Sendable {
        let events = Mutex<[BuildEvent]>([])
        /// Titles of the steps that ran instead of being cached.
        var done: [String] {
            let events = events.withLock { $0 }
            return events.compactMap { event in
                guard case .ended(let step, .done) = event else { return nil }
                return events.compactMap { if case .begun(step, let title) = $0 { title } else { nil } }.first
            }
        }
    }

    /// Builds a Dockerfile with these files as its context.
    ///
    /// - Parameter seconds: the context's timestamp, as if it had been fetched.
    @discardableResult
    func build(
        _ dockerfile: String, named name: String = "Dockerfile", _ context: [String: String] = [:],
        story: Story = Story(), seconds: Int? = nil,
        _ change: (inout BuildRequest) throws -> Void = { _ in }
    ) async throws -> BuiltImage {
        let place = "\(folder)/\(UInt64.random(in: 0 ... .max))"
        for (path, text) in context.merging([name: dockerfile], uniquingKeysWith: { $1 }) {
            let parent = "\(place)/\(UnixPath.parent(of: path))"
            try File.createFolders(parent)
            // Other tests of this process may have another umask at the moment.
            for folder in [place, parent] { _ = chmod(folder, 0o755) }
            try File.replace("\(place)/\(path)", with: Array(text.utf8), mode: 0o644, isDurable: false)
        }
        let tree = ContainerTree(
            name: "context", layers: [place], upper: place + "-upper/upper", work: place + "-upper/work")
        var request = BuildRequest(options: BuildOptions())
        try change(&request)
        let received = try await builder.receive(try await files.export(tree))
        let source = BuildSource(received.workspace, seconds: seconds)
        let prepared = try await builder.prepare(request, source)
        return try await prepared.run(FakeRunner(folder: folder)) { event in story.events.withLock { $0.append(event) }
        }
    }

    /// Returns the content of each file in an image, by path.
    func content(of image: BuiltImage) async throws -> [String: String] {
        let id = try #require(ContentDigest(image.id))
        let tree = ContainerTree(
            name: "image", layers: try await images.layersForMount(imageID: id), upper: folder + "/look/upper",
            work: folder + "/look/work")
        var found: [String: String] = [:]
        let selection = try await files.select([FileChoice(path: "/", keepsParents: true)], in: tree)
        for path in selection.filePaths {
            var text = ""
            for layer in tree.layers.reversed() {
                if let part = try? File.readText(layer + path) { text = part }
            }
            found[path] = text
        }
        return found
    }
}

/// Supports three commands: `write PATH TEXT…`, `fail TEXT…`, and `show PATH`, which prints a secret.
struct FakeRunner: CommandRunner {
    let folder: String

    func run(
        _ command: BuildStepCommand, said: @escaping @Sendable (String) -> Void
    ) async throws -> EndedCommand {
        let place = "\(folder)/\(UInt64.random(in: 0 ... .max))"
        try File.createFolders(place + "/upper")
        let words = (command.arguments.last ?? "").split(separator: " ").map(String.init)
        let text = words.dropFirst(2).joined(separator: " ")
        var code: Int32 = 0
        switch words.first {
        case "write":
            try File.createFolders(place + "/upper" + UnixPath.parent(of: words[1]))
            try File.replace(place + "/upper" + words[1], with: Array(text.utf8), mode: 0o644, isDurable: false)
        case "show":
            let file = command.files.first { $0.target == words[1] }
            said(String(decoding: file?.contents ?? [], as: UTF8.self))
            // The runtime mounts the secret on an empty file.
            try File.createFolders(place + "/upper" + UnixPath.parent(of: words[1]))
            try File.replace(place + "/upper" + words[1], with: [], isDurable: false)
        default:
            said("it fails")
            code = 7
        }
        let tree = ContainerTree(name: "step", layers: command.layers, upper: place + "/upper", work: place + "/work")
        return EndedCommand(exitCode: code, reason: "", tree: tree) { try? File.removeTree(place) }
    }
}
