import ImageStore
import SwiftProtobuf

/// A build result that a client can pass to another build: an LLB definition with a source that only this server
/// understands.
struct ResultReference: Hashable {
    /// The client-chosen reference of the build.
    var build: String
    /// The result's id within that build.
    var id: String

    private static let scheme = "swarm-result://"

    init(build: String, id: String) {
        self.build = build
        self.id = id
    }

    /// nil if this server did not create the definition.
    init?(_ definition: BuildKitDefinition) {
        for bytes in definition.operations {
            guard let identifier = try? BuildKitOperation(serializedBytes: bytes).source.identifier,
                identifier.hasPrefix(ResultReference.scheme)
            else { continue }
            let parts = identifier.dropFirst(ResultReference.scheme.count).split(separator: "/", maxSplits: 1)
            guard parts.count == 2 else { continue }
            self.init(build: String(parts[0]), id: String(parts[1]))
            return
        }
        return nil
    }

    func definition() throws -> BuildKitDefinition {
        let source = BuildKitOperation.with { $0.source.identifier = "\(ResultReference.scheme)\(build)/\(id)" }
        let bytes: [UInt8] = try source.serializedBytes()
        let digest = ContentDigest(hashing: bytes).description
        let end = BuildKitOperation.with { $0.inputs = [.with { $0.digest = digest }] }
        return try .with { definition in
            definition.operations = [try source.serializedBytes(), try end.serializedBytes()]
            definition.metadata = [digest: BuildKitNothing()]
        }
    }
}
