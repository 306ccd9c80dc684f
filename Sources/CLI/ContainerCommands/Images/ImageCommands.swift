import ArgumentParser
package import AsyncHTTPClient
import ClusterModel
import CommandSupport
import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
package import NIOCore
import Operations
import Primitives
import StackClient
import SwarmClient

struct ImageCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "image", abstract: "Manage images of this node",
        subcommands: [
            ImageList.self, ImageInspect.self, ImagePull.self, ImagePush.self, ImageImport.self, ImageLoad.self,
            ImageSave.self, ImageHistory.self, ImageTag.self, ImageRemove.self, ImagePrune.self, ImageExplore.self,
            BuildCommand.self,
        ])
}

struct ImageList: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List images",
        discussion: "EXAMPLE: swarmctl image ls --format '{{.Repository}}:{{.Tag}}'")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @Option(
        name: .shortAndLong, help: "Filter by KEY=VALUE: reference, label, dangling, before, since, until; repeatable")
    var filter: [String] = []
    @Flag(name: .shortAndLong, help: "No effect, only for compatibility with Docker") var all = false
    @Flag(help: "Show digests") var digests = false
    @Argument(help: "Show only images with this name or pattern") var name: String?

    func run(_ engine: EngineClient) async throws {
        let query = try EngineClient.filters(parsing: filter, adding: name.map { [("reference", $0)] } ?? [])
        let images = try await engine.get(["images", "json"], query, as: [Docker.ImageSummary].self)
        let now = Int64(Date().timeIntervalSince1970)
        let rows = images.flatMap { image -> [[String: String]] in
            let id = image.Id.replacing("sha256:", with: "")
            // An image pulled by digest, as for services, has a repository but no tag.
            let repositories = Set(image.RepoDigests.map { $0.prefix { $0 != "@" } }).sorted()
            let untagged = repositories.isEmpty ? ["<none>:<none>"] : repositories.map { "\($0):<none>" }
            let tags = image.RepoTags.isEmpty ? untagged : image.RepoTags
            return tags.map { reference in
                let (repository, tag) = ImageText.split(reference)
                return [
                    "ID": output.isWhole ? image.Id : id.shortID(false), "Repository": repository, "Tag": tag,
                    "Digest": ImageList.digest(in: repository, among: image.RepoDigests) ?? "<none>",
                    "CreatedSince": Humanize.duration(.seconds(now - image.Created)) + " ago",
                    "CreatedAt": Docker.ContainerSummary.time(image.Created),
                    "Size": Humanize.size(image.Size),
                ]
            }
        }
        var columns: [(title: String, field: String)] = [("REPOSITORY", "Repository"), ("TAG", "Tag")]
        if digests { columns.append(("DIGEST", "Digest")) }
        columns += [("IMAGE ID", "ID"), ("CREATED", "CreatedSince"), ("SIZE", "Size")]
        try Listing(columns: columns, rows: rows).print(output)
    }

    /// An image can have a different digest in each repository, and none in those it was never pushed to or pulled from.
    static func digest(in repository: String, among references: [String]) -> String? {
        references.first { $0.hasPrefix(repository + "@") }.map { String($0.dropFirst(repository.count + 1)) }
    }
}

struct ImageHistory: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "history", abstract: "Show the history of an image, newest step first",
        discussion: "EXAMPLE: swarmctl image history web:1")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup var platform: PlatformOption
    @Argument(help: "Name of the image") var image: String

    func run(_ engine: EngineClient) async throws {
        let steps = try await engine.get(["images", image, "history"], platform.query, as: [Docker.ImageHistory].self)
        let now = Int64(Date().timeIntervalSince1970)
        let rows = steps.map { step in
            let id = output.isWhole ? step.Id : step.Id.replacing("sha256:", with: "").shortID(false)
            return [
                "ID": id, "CreatedSince": Humanize.duration(.seconds(now - step.Created)) + " ago",
                "CreatedBy": output.isWhole ? step.CreatedBy : String(step.CreatedBy.prefix(45)),
                "Size": Humanize.size(step.Size), "Comment": step.Comment,
            ]
        }
        try Listing(
            columns: [
                ("IMAGE", "ID"), ("CREATED", "CreatedSince"), ("CREATED BY", "CreatedBy"), ("SIZE", "Size"),
                ("COMMENT", "Comment"),
            ], rows: rows
        ).print(output)
    }
}

struct ImageInspect: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on images",
        discussion: "EXAMPLE: swarmctl image inspect web:1")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of images") var images: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?
    @OptionGroup var platform: PlatformOption

    func run(_ engine: EngineClient) async throws {
        var found: [JSONValue] = []
        var missing: [String] = []
        for image in images {
            do {
                found.append(try await engine.get(["images", image, "json"], platform.query))
            } catch let failure as CommandFailure where failure.httpStatus == 404 { missing.append(failure.message) }
        }
        // As in Docker, the images that exist are still shown.
        if !found.isEmpty || missing.isEmpty { try Inspection.print(found, format: format) }
        if !missing.isEmpty { throw CommandFailure(missing.joined(separator: "\n")) }
    }
}

struct ImagePull: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "pull", abstract: "Download an image from a registry",
        discussion: "EXAMPLE: swarmctl image pull nginx:1.27")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var credentials: CredentialOptions
    @OptionGroup var platform: PlatformOption
    @Argument(help: "Name of the image") var image: String
    @Flag(name: .shortAndLong, help: "Suppress progress output") var quiet = false
    @Flag(name: .shortAndLong, help: "Download all tags of the repository") var allTags = false

    func run(_ engine: EngineClient) async throws {
        if allTags, image.contains("@") || ImageText.split(image).tag != "<none>" {
            throw CommandFailure("--all-tags needs a repository without tag or digest, not \(image)")
        }
        let query = allTags ? [("fromImage", image)] : EngineClient.pullQuery(of: image)
        let body = try await engine.stream(
            "POST", ["images", "create"], query + platform.query, headers: try credentials.choice.ownHeaders(for: image)
        )
        try await ProgressLines.print(body, isQuiet: quiet)
    }
}

struct ImagePush: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "push", abstract: "Upload an image to a registry or to the cluster",
        discussion: """
            An image without a registry in its name is pushed to the cluster, whose nodes then copy it from each other.

            EXAMPLES
              swarmctl image push registry.example/web:1
              swarmctl image push web:1             # to the cluster
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var credentials: CredentialOptions
    @OptionGroup var platform: PlatformOption
    @Argument(help: "Name of the image") var image: String
    @Flag(name: .shortAndLong, help: "Suppress progress output") var quiet = false
    @Flag(name: .shortAndLong, help: "Push all tags of the repository") var allTags = false
    @Flag(help: "Push names such as team/web to the cluster, even if you have an account at Docker Hub")
    var toCluster = false

    func run(_ engine: EngineClient) async throws {
        let (repository, tag) = ImageText.split(image)
        guard !allTags || tag == "<none>" else {
            throw CommandFailure("--all-tags needs a repository without a tag, not \(image)")
        }
        guard !toCluster || HostlessImageName(image) != nil else {
            throw CommandFailure(
                "--to-cluster: \(image) has a registry in its name: use `swarmctl tag` to give it a name without one")
        }
        let query =
            (allTags ? [] : [("tag", tag == "<none>" ? "latest" : tag)]) + (toCluster ? [("registry", "cluster")] : [])
        let body = try await engine.stream(
            "POST", ["images", repository, "push"], query + platform.query,
            headers: try credentials.choice.ownHeaders(for: image))
        try await ProgressLines.print(body, isQuiet: quiet)
    }
}

struct ImageImport: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "import", abstract: "Create an image from a tar archive of a root filesystem",
        discussion: """
            EXAMPLES
              swarmctl image import rootfs.tar.gz web:1 --change 'CMD ["/serve"]'
              tar -c . | swarmctl image import - web:1
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var platform: PlatformOption
    @Argument(help: "Archive, plain or compressed: a file, - for standard input, or a URL") var file: String
    @Argument(help: "Name of the image: NAME[:TAG] (default: none, only an ID)") var image: String?
    @Option(name: .shortAndLong, help: "Message for the image's history") var message: String?
    @Option(
        name: .shortAndLong, help: "Apply a Dockerfile instruction to the image, such as 'CMD [\"/serve\"]'; repeatable"
    )
    var change: [String] = []

    func run(_ engine: EngineClient) async throws {
        let isRemote = file.hasPrefix("http://") || file.hasPrefix("https://")
        var query = [("fromSrc", isRemote ? file : "-")] + platform.query
        if let image {
            let (repository, tag) = ImageText.split(image)
            query += [("repo", repository), ("tag", tag == "<none>" ? "latest" : tag)]
        }
        if let message { query.append(("message", message)) }
        query += change.map { ("changes", $0) }
        let body = try await engine.stream(
            "POST", ["images", "create"], query, headers: [("Content-Type", "application/x-tar")],
            body: isRemote ? nil : try Upload.body(of: file))
        try await ProgressLines.print(body, isQuiet: false)
    }
}

struct ImageLoad: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "load",
        abstract: "Load images from an archive of `image save`, or an OCI archive",
        discussion: "EXAMPLE: swarmctl image load --input images.tar")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var platform: PlatformOption
    @Option(name: .shortAndLong, help: "Archive to read, or - for standard input") var input = "-"
    @Flag(name: .shortAndLong, help: "Do not print the names of loaded images") var quiet = false

    func run(_ engine: EngineClient) async throws {
        let body = try await engine.stream(
            "POST", ["images", "load"], platform.query, headers: [("Content-Type", "application/x-tar")],
            body: try Upload.body(of: input))
        try await ProgressLines.print(body, isQuiet: quiet)
    }
}

struct ImageSave: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "save", abstract: "Save images to a tar archive",
        discussion: "EXAMPLE: swarmctl image save web:1 | gzip > web.tar.gz")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var platform: PlatformOption
    @Option(name: .shortAndLong, help: "Write to this file instead of standard output") var output: String?
    @Argument(help: "Images; a repository without a tag means all of its tags") var images: [String]

    func run(_ engine: EngineClient) async throws {
        guard output != nil || !Console.isTerminal else {
            throw CommandFailure("refusing to write a tar archive to the terminal: use -o FILE or a pipe")
        }
        let body = try await engine.stream("GET", ["images", "get"], images.map { ("names", $0) } + platform.query)
        try await Download.write(body, to: output)
    }
}

struct ImageTag: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "tag", abstract: "Give an image an additional name",
        discussion: "EXAMPLE: swarmctl image tag web:1 registry.example/web:1")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the image") var image: String
    @Argument(help: "Additional name: NAME[:TAG]") var name: String

    func run(_ engine: EngineClient) async throws {
        let (repository, tag) = ImageText.split(name)
        try await engine.send(
            "POST", ["images", image, "tag"], [("repo", repository), ("tag", tag == "<none>" ? "latest" : tag)])
    }
}

struct ImageRemove: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove images from this node",
        discussion: "EXAMPLE: swarmctl image rm web:1")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names or IDs of images") var images: [String]
    @Flag(name: .shortAndLong, help: "Remove an image even if it has several names or a container uses it") var force =
        false
    @Flag(help: "Do not remove untagged parent images") var noPrune = false
    @OptionGroup var platform: PlatformOption

    func run(_ engine: EngineClient) async throws {
        var query = force ? [("force", "true")] : []
        if noPrune { query.append(("noprune", "true")) }
        query += try platform.object("platforms")
        var failures: [CommandFailure] = []
        for image in images {
            do {
                let bytes = try await engine.send("DELETE", ["images", image], query)
                for item in try DockerJSON.decode([Docker.ImageDeleted].self, answer: bytes) {
                    if let name = item.Untagged { Console.line("Untagged: \(name)") }
                    if let id = item.Deleted { Console.line("Deleted: \(id)") }
                }
            } catch let failure as CommandFailure where failure.httpStatus != nil {
                // As in Docker, continue with the other images. With `--force`, a missing image is not an error.
                if !force || failure.httpStatus != 404 { failures.append(failure) }
            }
        }
        guard !failures.isEmpty else { return }
        throw CommandFailure(failures.map(\.message).joined(separator: "\n"))
    }
}

/// Selects one platform of a multi-platform image.
struct PlatformOption: ParsableArguments {
    @Option(help: "Platform of the image: OS/ARCHITECTURE[/VARIANT] (default: this node's)") var platform: String?

    var query: [(String, String)] { platform.map { [("platform", $0)] } ?? [] }

    /// The platform as a JSON object, as removal requests require.
    func object(_ name: String) throws -> [(String, String)] {
        guard let platform else { return [] }
        let parts = platform.split(separator: "/").map(String.init)
        let fields = Dictionary(zip(parts.count == 1 ? ["architecture"] : ["os", "architecture", "variant"], parts)) {
            $1
        }
        return [(name, try DockerJSON.text(fields))]
    }
}

/// Streams a file as a request body.
package enum Upload {
    package static func body(of path: String, observer: (@Sendable (ByteBuffer) -> Void)? = nil) throws
        -> HTTPClientRequest.Body
    {
        let reader: ChunkReader
        if path == "-" {
            reader = .standardInput
        } else {
            do { reader = try ChunkReader(path: path) } catch {
                throw CommandFailure("cannot open \(path): \(String(cString: strerror(error.rawValue)))")
            }
            var status = stat()
            guard fstat(reader.descriptor, &status) == 0, status.st_mode & S_IFMT != S_IFDIR else {
                throw CommandFailure("cannot read \(path): it is a folder")
            }
        }
        let pieces = AsyncThrowingStream<ByteBuffer, any Error>(unfolding: {
            let data = try reader.read(upTo: CommandLimits.uploadPieceBytes)
            guard !data.isEmpty else { return nil }
            let piece = ByteBuffer(bytes: data)
            observer?(piece)
            return piece
        })
        return .stream(pieces, length: .unknown)
    }
}
