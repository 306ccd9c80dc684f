import Archives
import Dockerfile
import ImageStore
import NIOCore
import Primitives
import SwiftProtobuf
import Testing

@testable import BuildKitAPI

/// Builds definitions as BuildKit's Go library does: operations refer to others by digest, and the last one points to
/// the result.
private struct DefinitionMaker {
    private var operations: [[UInt8]] = []

    mutating func add(_ operation: BuildKitOperation) throws -> String {
        let bytes: [UInt8] = try operation.serializedBytes()
        operations.append(bytes)
        return ContentDigest(hashing: bytes).description
    }

    mutating func source(_ identifier: String, _ attributes: [String: String]) throws -> String {
        try add(.with { $0.source = .with { ($0.identifier, $0.attributes) = (identifier, attributes) } })
    }

    mutating func copy(_ source: String, of digest: String, unpacks: Bool = false) throws -> String {
        let action = BuildKitFileAction.with { action in
            (action.onto, action.from) = (-1, 0)
            action.copy = .with { ($0.source, $0.destination, $0.unpacks) = (source, "/", unpacks) }
        }
        return try add(
            .with { operation in
                operation.inputs = [.with { $0.digest = digest }]
                operation.files = .with { $0.actions = [action] }
            })
    }

    func definition(of digest: String) throws -> BuildKitDefinition {
        let end: [UInt8] = try BuildKitOperation.with { $0.inputs = [.with { $0.digest = digest }] }.serializedBytes()
        return .with { $0.operations = (operations + [end]).map { .init($0) } }
    }
}

@Suite struct RemoteFilesTests {
    private static func request(
        _ body: (inout DefinitionMaker) throws -> String
    ) throws -> RemoteFilesRequest {
        var maker = DefinitionMaker()
        let result = try body(&maker)
        return try RemoteFilesRequest(try maker.definition(of: result))
    }

    /// Returns the request's ADD instruction as the Dockerfile parser reads it.
    private static func copied(_ request: RemoteFilesRequest) throws -> [String] {
        let file = try ParsedDockerfile(request.dockerfile)
        return [try #require(file.instructions.last).text]
    }

    @Test func gitSourcesBecomeContextURLsAndAddInstructions() throws {
        let attributes = ["git.fullurl": "https://github.com/team/web", "git.authtokensecret": "GIT_AUTH_TOKEN"]
        let plain = try Self.request { try $0.source("git://github.com/team/web", attributes) }
        #expect(plain.address == "https://github.com/team/web.git")
        #expect(plain.dockerfile == "FROM scratch\nADD [\"https://github.com/team/web.git\", \"/\"]\n")
        let tagged = try Self.request { maker in
            let whole = try maker.source(
                "git://example.com/web.git#v1:apps", ["git.fullurl": "ssh://git@example.com/web.git"])
            return try maker.copy("./shop/", of: whole)
        }
        #expect(tagged.address == "ssh://git@example.com/web.git#v1:apps/shop")
        let kept = try Self.request { maker in
            try maker.source(
                "git://example.com/a$b.git", ["git.keepgitdir": "true", "git.checksum": "5a5a", "git.mtime": "commit"])
        }
        #expect(
            try Self.copied(kept) == [#"ADD --keep-git-dir=true --checksum=5a5a ["git://example.com/a\\$b.git", "/"]"#])
    }

    @Test func downloadsHaveTheirNamesAndMayBeArchives() throws {
        let (address, attributes) = ("https://example.com/web.tgz", ["http.filename": "context"])
        let file = try Self.request { try $0.source(address, attributes) }
        #expect(file.dockerfile == "FROM scratch\nADD [\"\(address)\", \"/context\"]\n")
        let files = try Self.request { maker in
            try maker.copy("context", of: try maker.source(address, attributes), unpacks: true)
        }
        #expect(files.address == address)
        #expect(files.dockerfile == "FROM scratch\nADD --unpack=true [\"\(address)\", \"/\"]\n")
    }

    @Test func otherDefinitionsAreRefused() throws {
        #expect(throws: Failure.self) { try RemoteFilesRequest(BuildKitDefinition()) }
        for identifier in ["docker-image://docker.io/library/alpine", "local://context", "oci-layout://x"] {
            #expect(throws: Failure.self) { try Self.request { try $0.source(identifier, [:]) } }
        }
        let error = #expect(throws: Failure.self) {
            try Self.request { try $0.source("git://example.com/web.git", ["git.sig.pubkey": "key"]) }
        }
        #expect(error?.message.contains("git.sig.pubkey") == true)
    }

    private static let files = ResultFiles([
        TarEntry(path: "./", kind: .folder), TarEntry(path: "./v1/", kind: .folder, mode: 0o755),
        TarEntry(path: "./v1/Dockerfile", kind: .file, sizeBytes: 7, modified: 5),
        TarEntry(path: "./Dockerfile", kind: .link(to: "current/Dockerfile")),
        TarEntry(path: "./current", kind: .link(to: "v1")), TarEntry(path: "./round", kind: .link(to: "round")),
        TarEntry(path: "./late", kind: .file, modified: 253_402_300_799),
    ])

    /// buildx treats an error with any other wording as a build failure.
    @Test func aMissingFileIsSaidToBeMissing() throws {
        let status = try Self.files.status(of: "/Dockerfile")
        #expect(status.size == 7 && status.path == "Dockerfile" && status.modifiedNanoseconds == 5_000_000_000)
        #expect(try Self.files.status(of: ".").mode & FileReception.Mode.folder != 0)
        for path in ["Dockerfile.rego", "v1/none", "round", "../../etc/passwd"] {
            let error = #expect(throws: Failure.self) { try Self.files.status(of: path) }
            #expect(error?.message == "\(path): no such file or directory")
        }
    }

    @Test func aFileMayBeOfTheYear9999() throws {
        #expect(try Self.files.status(of: "late").modifiedNanoseconds == 9_223_372_036_000_000_000)
    }

    private struct Pieces: AsyncSequence, Sendable {
        typealias Element = ByteBuffer
        var pieces: [ByteBuffer]

        struct Iterator: AsyncIteratorProtocol {
            var rest: ArraySlice<ByteBuffer>
            mutating func next() async throws -> ByteBuffer? { rest.popFirst() }
            mutating func next(isolation actor: isolated (any Actor)?) async throws(any Error) -> ByteBuffer? {
                rest.popFirst()
            }
        }

        func makeAsyncIterator() -> Iterator { Iterator(rest: pieces[...]) }
    }

    @Test func partsOfFilesAreRead() async throws {
        func block(_ text: String) -> [UInt8] { Array(text.utf8) + Array(repeating: 0, count: 512 - text.utf8.count) }
        let (first, wanted) = (
            TarEntry(path: "a", kind: .file, sizeBytes: 3), TarEntry(path: "b", kind: .file, sizeBytes: 10)
        )
        let archive = first.header + block("aaa") + wanted.header + block("0123456789") + TarEntry.end
        let files = ResultFiles([first, wanted, TarEntry(path: "folder", kind: .folder)])
        for size in [100, 520, 4_096] {
            let pieces = stride(from: 0, to: archive.count, by: size).map { start in
                ByteBuffer(bytes: archive[start..<min(start + size, archive.count)])
            }
            func read(_ offset: Int64, _ length: Int64) async throws -> String {
                let data = try await files.content(of: "/b", from: offset, length: length, in: Pieces(pieces: pieces))
                return String(decoding: data, as: UTF8.self)
            }
            #expect(try await read(0, 0) == "0123456789")
            #expect(try await read(0, 1_024) == "0123456789")
            #expect(try await read(4, 3) == "456")
            #expect(try await read(20, 0) == "")
        }
        await #expect(throws: Failure.self) {
            try await files.content(of: "folder", from: 0, length: 0, in: Pieces(pieces: []))
        }
    }
}
