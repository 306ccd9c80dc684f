import Archives
import DockerSchema
import Dockerfile
import EnginePorts
import LinuxSystem
import NIOCore
import Primitives
import Synchronization

/// Fetches a build's inputs from its client and passes them to the builder in the format of `swarmctl build`: one
/// archive with all directories.
struct BuildUpload: Sendable {
    private struct Folder: Sendable {
        var session: ClientSession
        /// The client's name for the directory.
        var name: String
        /// The path in the archive, with a trailing slash.
        var place: String
        var ignored: IgnoreRules
    }

    let build: ClientBuild
    let builds: any BuildPort
    /// Looks up a session by id.
    let session: @Sendable (String) async throws -> ClientSession

    /// The builder's fixed names for the directories in an upload.
    private static let (main, others) = ("context", "contexts")
    private static let ignoreFile = ".dockerignore"

    func prepare(_ wanted: DockerfileRequest, for id: String) async throws -> any ReadyBuild {
        let client = try await session(id)
        var order = BuildOrder(options: wanted.options)
        order.host = wanted.host
        order.client = client
        order.hasPreface = true
        var preface = Docker.BuildPreface()
        let rules = try await readDockerfile(wanted, client, into: &preface)
        let folders = try await folders(of: wanted, client, rules: rules, into: &preface)
        var line = ByteBuffer(bytes: try DockerJSON.encode(preface) + [UInt8(ascii: "\n")])
        switch wanted.context {
        case .remote(let address):
            order.remote = address
            return try await loading(wanted) { [builds, order, line] in
                try await builds.prepare(order, JoinedArchive(first: line, parts: [], end: TarEntry.end))
            }
        case .upload(let path):
            return try await loading(wanted) { [builds, order, line] in
                try await client.withUpload(path) { pieces in
                    try await builds.prepare(
                        order, JoinedArchive(first: line, parts: [SentArchive(pieces: pieces)], end: []))
                }
            }
        case .folder, .image, .result:
            for folder in folders { line.writeBytes(BuildUpload.header(of: folder.place)) }
            let step = BuildStatus.context
            return try await build.step(step, "[internal] load build context") { [order, line, folders] in
                let transfer = Transfer()
                defer { for event in transfer.events(of: step) { build.tell(event) } }
                return try await upload(order, line, folders[...], [], transfer)
            }
        }
    }

    /// Loads a remote context as a step of its own: clients show warnings only together with a step that they know.
    private func loading(
        _ wanted: DockerfileRequest, _ body: () async throws -> any ReadyBuild
    ) async throws -> any ReadyBuild {
        let step = wanted.dockerfileFolder == nil ? BuildStatus.definition : BuildStatus.context
        return try await build.step(step, "[internal] load remote build context", body)
    }

    private func owner(
        of folder: String, _ wanted: DockerfileRequest, _ client: ClientSession
    ) async throws -> ClientSession {
        if let other = wanted.sessions[folder] { try await session(other) } else { client }
    }

    /// Fetches the Dockerfile into `preface`, unless it lies in a remote or uploaded context.
    ///
    /// - Returns: the rules in the Dockerfile's own ignore file; nil if there is none.
    func readDockerfile(
        _ wanted: DockerfileRequest, _ client: ClientSession, into preface: inout Docker.BuildPreface
    ) async throws -> String? {
        guard let folder = wanted.dockerfileFolder else { return nil }
        let name = wanted.options.dockerfile
        let names = name == "Dockerfile" ? [name, "dockerfile"] : [name]
        let ownRules = name + BuildUpload.ignoreFile
        let files = try await build.step(
            BuildStatus.definition, "[internal] load build definition from \(name)"
        ) {
            let owner = try await owner(of: folder, wanted, client)
            do {
                return try await owner.files(names + [ownRules], of: folder)
            } catch let failure as Failure where failure.code == .notFound {
                // If its standard input is empty, buildx sends neither a context nor a Dockerfile.
                throw Failure(
                    .invalidArgument,
                    "failed to read dockerfile: the Dockerfile cannot be empty, and the client sends no \(name): "
                        + "is its standard input empty?")
            }
        }
        guard let text = names.lazy.compactMap(files.text).first else {
            throw Failure(
                .invalidArgument,
                names.contains(where: files.isLink)
                    ? "failed to read dockerfile: \(name) is a link that leads out of its folder, or to nothing"
                    : "failed to read dockerfile: there is no file \(name)")
        }
        (preface.Dockerfile, preface.DockerfileName) = (text, name)
        return files.text(of: ownRules)
    }

    /// The client's directories, the main context first.
    private func folders(
        of wanted: DockerfileRequest, _ client: ClientSession, rules: String?, into preface: inout Docker.BuildPreface
    ) async throws -> [Folder] {
        var folders: [Folder] = []
        if case .folder(let name) = wanted.context {
            preface.HasNames = true
            let owner = try await owner(of: name, wanted, client)
            folders.append(
                try await folder(name, of: owner, at: BuildUpload.main, rules: rules, step: BuildStatus.ignoreRules))
        }
        var contexts: [String: String] = [:]
        for (name, place) in wanted.contexts.sorted(by: { $0.key < $1.key }) {
            switch place {
            case .folder(let local):
                guard preface.HasNames == true else {
                    throw Failure(
                        .unimplemented, "the context \(name) can be a folder only if the main context is one, too")
                }
                let place = "\(BuildUpload.others)/\(folders.count)"
                let owner = try await owner(of: local, wanted, client)
                folders.append(try await folder(local, of: owner, at: place, rules: nil, step: nil))
                contexts[name] = Docker.BuildPreface.uploadScheme + place
            case .image(let image): contexts[name] = Docker.BuildPreface.imageScheme + image
            case .remote(let address): contexts[name] = address
            case .upload, .result: throw Failure(.unimplemented, "the context \(name) is of a kind that cannot be sent")
            }
        }
        preface.Contexts = contexts
        return folders
    }

    /// - Parameter rules: the rules in the Dockerfile's own ignore file; nil uses the directory's `.dockerignore`.
    private func folder(
        _ name: String, of session: ClientSession, at place: String, rules: String?, step: Int?
    ) async throws -> Folder {
        func own() async throws -> String? {
            try await session.files([BuildUpload.ignoreFile], of: name).text(of: BuildUpload.ignoreFile)
        }
        var text = rules
        if text == nil {
            text =
                if let step { try await build.step(step, "[internal] load \(BuildUpload.ignoreFile)", own) } else {
                    try await own()
                }
        }
        return Folder(session: session, name: name, place: place + "/", ignored: try IgnoreRules(text ?? ""))
    }

    /// Passes the directories to the builder as one archive. Recursive, because each directory is readable only inside
    /// its `withFolder` call.
    private func upload(
        _ order: BuildOrder, _ first: ByteBuffer, _ folders: ArraySlice<Folder>, _ parts: [UploadBody],
        _ transfer: Transfer
    ) async throws -> any ReadyBuild {
        guard let folder = folders.first else {
            return try await builds.prepare(order, JoinedArchive(first: first, parts: parts, end: TarEntry.end))
        }
        return try await folder.session.withFolder(
            folder.name, prefix: folder.place, ignoring: folder.ignored,
            report: { transfer.add($0) }
        ) { files in
            try await upload(order, first, folders.dropFirst(), parts + [files], transfer)
        }
    }

    private static func header(of folder: String) -> [UInt8] {
        TarEntry(
            path: folder, kind: .folder, mode: 0o755, modified: Clock.wallTime.nanoseconds / 1_000_000_000
        ).header
    }
}

/// Statistics of a build's context transfer.
private final class Transfer: Sendable {
    private let state = Mutex((bytes: 0, unread: [String](), unreadCount: 0))

    func add(_ answer: FileReception.Answer) {
        state.withLock { state in
            state.bytes += answer.archive.readableBytes
            state.unreadCount += answer.unread.count
            state.unread += answer.unread.prefix(BuildKitLimits.namedFiles - state.unread.count)
        }
    }

    func events(of step: Int) -> [BuildEvent] {
        let (bytes, unread, count) = state.withLock { $0 }
        var events: [BuildEvent] = [.said(step: step, text: "transferring context: \(bytes) bytes")]
        if !unread.isEmpty {
            let rest = count > unread.count ? " and \(count - unread.count) more" : ""
            events.append(
                .warning(
                    "left out of the build context, as the client could not read them: "
                        + unread.joined(separator: ", ") + rest))
        }
        return events
    }
}
