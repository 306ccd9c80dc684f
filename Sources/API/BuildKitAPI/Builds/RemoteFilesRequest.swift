import DockerSchema
import Dockerfile
import ImageStore
import Primitives
import SwiftProtobuf

/// An LLB definition that requests the files of a git repository or URL. buildx uses this to look for a policy next to
/// a remote context's Dockerfile, and to read the files of `bake` and `-f https://…`.
struct RemoteFilesRequest: Hashable {
    /// The address as `ADD` and `docker build` take it, without the `#` fragment.
    private let remote: String
    /// A branch, tag or commit of a repository; may be empty.
    private var reference = ""
    /// The subdirectory of a repository; empty for all of it.
    private var folder = ""
    /// File name of a download; nil for a repository.
    private(set) var fileName: String?
    /// Whether a downloaded archive is unpacked.
    private(set) var isUnpacked = false
    private var keepsGitFolder = false
    private var checksum: String?

    /// - Throws: ``Failure`` `unimplemented` for any other definition.
    init(_ definition: BuildKitDefinition) throws(Failure) {
        var operations: [String: BuildKitOperation] = [:]
        var last = BuildKitOperation()
        for bytes in definition.operations {
            guard let operation = try? BuildKitOperation(serializedBytes: bytes) else {
                throw Failure(.invalidArgument, "the definition cannot be read")
            }
            operations[ContentDigest(hashing: Array(bytes)).description] = operation
            last = operation
        }
        // The last operation only points at the result.
        guard let end = last.inputs.first else { throw DockerfileRequest.otherDefinition }
        try self.init(end.digest, operations, depth: 0)
    }

    /// Parses the operation `digest`: a source, or a copy from a source, with which `bake` selects a subdirectory or
    /// unpacks a download.
    private init(_ digest: String, _ operations: [String: BuildKitOperation], depth: Int) throws(Failure) {
        guard depth < RemoteFilesRequest.mostCopies, let operation = operations[digest] else {
            throw DockerfileRequest.otherDefinition
        }
        switch operation.kind {
        case .source(let source): try self.init(source)
        case .files(let files):
            guard files.actions.count == 1, let action = files.actions.first, action.hasCopy,
                action.copy.destination == "/", action.onto == -1,
                let from = Int(exactly: action.from), operation.inputs.indices.contains(from)
            else { throw DockerfileRequest.otherDefinition }
            try self.init(operation.inputs[from].digest, operations, depth: depth + 1)
            if action.copy.unpacks {
                isUnpacked = true
            } else if fileName == nil {
                let path = folder + "/" + action.copy.source
                folder = path.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
            } else {
                throw DockerfileRequest.otherDefinition
            }
        case nil: throw DockerfileRequest.otherDefinition
        }
    }

    private static let mostCopies = 4

    private init(_ source: BuildKitSource) throws(Failure) {
        for (name, value) in source.attributes.sorted(by: { $0.key < $1.key }) where name.contains(".sig.") {
            throw Failure(.unimplemented, "signatures are not checked here: \(name)=\(value)")
        }
        let (git, web) = ("git://", ["http://", "https://"])
        if source.identifier.hasPrefix(git) {
            let parts = source.identifier.split(separator: "#", maxSplits: 1).map(String.init)
            let remote = source.attributes["git.fullurl"] ?? parts[0]
            // `ADD` distinguishes a repository from a download by the suffix `.git`. Git servers accept the address
            // with and without it.
            let isBare = web.contains(where: remote.hasPrefix) && !remote.hasSuffix(".git")
            self.remote = isBare ? remote + ".git" : remote
            if parts.count > 1 {
                let fragment = parts[1].split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
                reference = String(fragment[0])
                folder = fragment.count > 1 ? String(fragment[1]) : ""
            }
            keepsGitFolder = source.attributes["git.keepgitdir"] == "true"
            checksum = source.attributes["git.checksum"]
        } else if web.contains(where: source.identifier.hasPrefix) {
            remote = source.identifier
            fileName = source.attributes["http.filename"] ?? "context"
            checksum = source.attributes["http.checksum"]
        } else {
            throw DockerfileRequest.otherDefinition
        }
    }

    var address: String {
        guard fileName == nil, !reference.isEmpty || !folder.isEmpty else { return remote }
        return remote + "#" + reference + (folder.isEmpty ? "" : ":" + folder)
    }

    /// A Dockerfile whose image has these files and nothing else.
    var dockerfile: String {
        var words = ["ADD"]
        if keepsGitFolder { words.append("--keep-git-dir=true") }
        if let checksum { words.append("--checksum=\(checksum)") }
        if isUnpacked { words.append("--unpack=true") }
        let places = [address, isUnpacked ? "/" : "/" + (fileName ?? "")].map { text in
            // Escape `$`, which would start a variable.
            let word = text.replacing("\\", with: "\\\\").replacing("$", with: "\\$")
            return "\"" + word.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"") + "\""
        }
        return "FROM scratch\n" + words.joined(separator: " ") + " [" + places.joined(separator: ", ") + "]\n"
    }
}
