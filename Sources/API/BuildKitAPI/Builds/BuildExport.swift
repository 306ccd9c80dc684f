import Dockerfile
import EnginePorts
import ImageStore
import Primitives

/// How a build's result is exported.
struct BuildExport: Hashable {
    enum Kind: Hashable {
        /// Stored on the node under its names.
        case image
        /// No export; the build only fills the cache.
        case nothing
        /// The image's files are written to a directory on the client.
        case folder
        /// The image's files as a tar archive.
        case files
        /// An archive that `docker load` reads.
        case archive
    }

    let kind: Kind
    let names: [String]
    /// The names for the node's image. An archive's names exist only in the archive.
    var nodeNames: [String] { kind == .image ? names : [] }
    /// Whether to push the image to the registries in its names, or to the cluster.
    let isPushed: Bool

    /// Warnings about options without effect, for the client.
    private(set) var warnings: [String] = []
    /// `source-date-epoch`: the upper bound for timestamps in the image, in seconds since 1970.
    private(set) var latestTime: String?

    /// Options that can be ignored, with the values for which that holds; an empty set means all values. The node
    /// always unpacks images and rewrites their times, and clients manage their own files and directories.
    private static let harmless: [String: Set<String>] = [
        "name": [], "push": [], "load": [], "unpack": [], "store": [], "dest": [], "context": [], "buildinfo": [],
        "buildinfo-attrs": [], "prefer-image-digest": [], "rewrite-timestamp": [], "source-date-epoch": [],
        "compression": ["gzip"], "compression-level": [], "force-compression": [], "oci-mediatypes": ["true", ""],
        "prefer-nondist-layers": [], "name-canonical": [], "dangling-name-prefix": [], "danging-name-empty-only": [],
        "attestation-inline": [], "attestation-prefix": [], "oci-artifact": [], "registry.insecure": ["false"],
    ]

    /// Options that would not give the result that the client expects, with the rejected value and a remedy.
    private static let refused: [String: (value: String, remedy: String)] = [
        "push-by-digest": ("true", "give the image a name with --tag"),
        "tar": ("false", "leave it out, and unpack the archive"),
        "platform-split": ("true", "name the platform's folder in dest"),
    ]

    /// - Parameter exporter: the name of BuildKit's exporter.
    init(_ exporter: String, _ attributes: [String: String]) throws(Failure) {
        switch exporter {
        case "moby", "image": kind = .image
        case "": kind = .nothing
        case "local": kind = .folder
        case "tar": kind = .files
        case "docker", "oci": kind = .archive
        default: throw Failure(.unimplemented, "the output type \"\(exporter)\" is not supported")
        }
        latestTime = attributes["source-date-epoch"].flatMap { $0.isEmpty ? nil : $0 }
        names = (attributes["name"] ?? "").split(separator: ",").map(String.init)
        // `push=` means `push=true`.
        isPushed = kind == .image && ["true", ""].contains(BuildExport.bool(attributes["push"] ?? "false"))
        for (key, value) in attributes.sorted(by: { $0.key < $1.key }) { try take(key, value) }
        for name in names { _ = try ImageReference(parsing: name) }
        guard !isPushed || !names.isEmpty else {
            throw Failure(.invalidArgument, "an image without a name cannot be pushed: use --tag")
        }
    }

    /// Checks one exporter option. An unknown option only causes a warning: each client version adds new ones, and
    /// BuildKit ignores those it does not know.
    private mutating func take(_ key: String, _ value: String) throws(Failure) {
        // `mode` needs no action here: the client itself clears its directory.
        if key == "mode", kind == .folder { return }
        let value = BuildExport.bool(value)
        if let refused = BuildExport.refused[key] {
            guard value != refused.value, !value.isEmpty || refused.value != "true" else {
                throw Failure(.unimplemented, "the output option \(key)=\(value) is not supported: \(refused.remedy)")
            }
            return
        }
        if let values = BuildExport.harmless[key], values.isEmpty || values.contains(value) { return }
        let isAnnotation = key.hasPrefix("annotation")
        warnings.append(
            isAnnotation
                ? "\(key)=\(value) is left out: images are kept without annotations, use --label"
                : "the output option \(key)=\(value) has no effect")
    }

    /// Normalizes the spellings that Go's `ParseBool` accepts to `true` or `false`.
    private static func bool(_ text: String) -> String { Bool(goNotation: text)?.description ?? text }

    static func registry(of name: String) throws(Failure) -> String { try ImageReference(parsing: name).registry }

    func apply(to options: inout BuildOptions) {
        options.names = nodeNames
        if let latestTime { options.arguments["SOURCE_DATE_EPOCH"] = latestTime }
    }

    /// The exporter response for the client.
    func response(_ image: ExportedBuild) throws(Failure) -> [String: String] {
        guard kind == .image || kind == .archive else { return [:] }
        var response = ["containerimage.config.digest": image.id, "containerimage.digest": image.digest]
        var whole: [String] = []
        for name in names { whole.append(try ImageReference(parsing: name).description) }
        if !whole.isEmpty { response["image.name"] = whole.joined(separator: ",") }
        return response
    }
}

struct ExportedBuild: Hashable {
    var id: String
    /// The manifest digest if the image was pushed, otherwise the image's id.
    var digest: String
}
