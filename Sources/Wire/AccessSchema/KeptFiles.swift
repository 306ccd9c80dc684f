// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import ClusterModel
import DockerSchema
public import Primitives

/// ``WrittenFiles``, in a ``PlanRequest`` and in a ``KeptFilesView``.
public struct KeptFiles: Codable, Hashable, Sendable {
    /// The contents in base64, by path.
    public var Files: [String: String]
    public var Folder: String?
    public var Values: [String: String]?
    public var Settings: String?
    /// The managers set it for every deployer. An administrator's client passes it on with files that it has read.
    public var Untrusted: Bool?

    public init(_ written: WrittenFiles) {
        Files = Dictionary(written.files.map { ($0.path, DockerJSON.base64($0.content)) }) { first, _ in first }
        (Folder, Values, Settings, Untrusted) = (written.folder, written.values, written.settings, written.isUntrusted)
    }

    /// - Throws: ``Failure`` `invalidArgument`
    public func written() throws(Failure) -> WrittenFiles {
        var result = WrittenFiles()
        for (path, text) in Files.sorted(by: { $0.key < $1.key }) {
            guard let content = DockerJSON.bytes(base64: text) else {
                throw Failure(.invalidArgument, "Files: the content of \(path) is not base64")
            }
            result.files.append(WrittenFiles.File(path: path, content: content))
        }
        (result.folder, result.values, result.settings) = (Folder ?? "", Values ?? [:], Settings ?? "")
        result.isUntrusted = Untrusted == true
        return result
    }
}

/// The answer of `POST /stacks/{name}/files/read`.
public struct KeptFilesView: Codable, Hashable, Sendable {
    /// Changes when other files are deployed, when the stack is deployed without files, and when a kept value is replaced.
    public var Version = ""
    /// 0 for a stack without services.
    public var Revision: UInt64 = 0
    /// Nil if there are none, or they are withheld.
    public var Files: KeptFiles?
    /// Whether there are files that only an administrator gets.
    public var Withheld = false
    /// Whether the stack has since been deployed without files.
    public var Outdated = false
    public var Author: String?

    public init() {}
}
