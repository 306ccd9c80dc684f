import HTTPTypes
import Primitives
import Testing

@testable import EngineCore
@testable import EnginePorts
@testable import ImageAPI

/// The cluster registry's handling of paths, ranges and uploads, without a server.
@Suite struct RegistryValueTests {
    /// Repository names may contain the same words that end the API's paths.
    @Test(arguments: 0..<8) func registryCallsRoundTripThroughTheirPaths(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let words = ["blobs", "uploads", "manifests", "tags", "list", "referrers", "v2", "web", "a.b", "a__b-c", "0"]
        let digest = try BlobDigest("sha256:" + String(repeating: "ab", count: 32))
        for _ in 0..<500 {
            let parts = (0..<Int.random(in: 1...5, using: &random)).compactMap { _ in
                words.randomElement(using: &random)
            }
            guard let name = try? RepositoryName(parts.joined(separator: "/")) else {
                // A dot in the first of several parts makes it a host.
                #expect(parts.count > 1 && parts[0] == "a.b")
                continue
            }
            let word = try #require(words.randomElement(using: &random))
            let calls: [RegistryCall] = [
                .tags(name), .referrers(name, digest), .manifest(name, .tag(word)), .manifest(name, .digest(digest)),
                .blob(name, digest), .uploads(name), .upload(name, id: "01234567-89ab-cdef-0123-456789abcdef"),
            ]
            for call in calls {
                let path = try RequestTarget(call.path).path
                #expect(try RegistryCall(path: path) == call, "\(call.path)")
            }
        }
    }

    @Test(arguments: [
        "Web", "web/", "/web", "-web", "web..app", "web___app", "one.example/web", "localhost/web", "a//b", "",
        String(repeating: "a", count: 238), String(repeating: "0", count: 64),
    ])
    func invalidRepositoryNamesAreRejected(_ name: String) {
        let error = #expect(throws: RegistryErrorResponse.self) { _ = try RepositoryName(name) }
        #expect(error?.code == .nameInvalid && error?.status == .badRequest)
    }

    @Test func theLibraryPrefixOfOfficialImagesIsDropped() throws {
        #expect(try RepositoryName("library/web").description == "web")
        #expect(try RepositoryName("library/team/web").description == "library/team/web")
    }

    @Test(
        arguments: [
            ("bytes=0-3", 0..<4), ("bytes=4-", 4..<10), ("bytes=-3", 7..<10), ("bytes=-30", 0..<10),
            ("bytes=8-99", 8..<10),
            ("bytes=0-1,3-4", nil), ("lines=1-2", nil), ("bytes=-", nil), (nil, nil),
        ] as [(String?, Range<Int64>?)])
    func rangeHeadersAreParsed(_ header: String?, _ range: Range<Int64>?) throws {
        #expect(try ByteRange.wanted(header, ofBytes: 10) == range)
    }

    @Test(arguments: ["bytes=10-", "bytes=5-4", "bytes=-0", "bytes=99999999999999999999-"])
    func unsatisfiableRangesAreRejected(_ header: String) {
        let error = #expect(throws: RegistryErrorResponse.self) { _ = try ByteRange.wanted(header, ofBytes: 10) }
        #expect(error?.status == .rangeNotSatisfiable && error?.headers[.contentRange] == "bytes */10")
    }

    @Test func uploadChunksAreAcceptedInOrderAndOneAtATime() throws {
        var table = UploadTable()
        let (name, other) = (try RepositoryName("web"), try RepositoryName("db"))
        let start = Instant(nanoseconds: 0)
        try table.begin("a", to: name, at: start)
        #expect(try table.find("a", in: name).fields("a")[.range] == "0-0")
        #expect(throws: RegistryErrorResponse.self) { _ = try table.find("a", in: other) }
        try table.claim("a", in: name, 0...4, at: start)
        #expect(throws: RegistryErrorResponse.self) { try table.claim("a", in: name, nil, at: start) }
        table.note("a", receivedBytes: 5, at: start)
        table.release("a", at: start)
        let error = #expect(throws: RegistryErrorResponse.self) { try table.claim("a", in: name, 4...9, at: start) }
        #expect(error?.status == .rangeNotSatisfiable && error?.headers[.range] == "0-4")
        try table.claim("a", in: name, 5...9, at: start)
    }

    @Test func idleUploadsExpireAndOpenUploadsAreLimited() throws {
        var table = UploadTable()
        let name = try RepositoryName("web")
        let start = Instant(nanoseconds: 0)
        try table.begin("a", to: name, at: start)
        try table.begin("b", to: name, at: start + .seconds(1))
        #expect(table.expire(at: start + EngineLimits.registryUploadIdleTimeout).gone == ["a"])
        let rest = table.expire(at: start + EngineLimits.registryUploadIdleTimeout)
        #expect(rest.gone.isEmpty && rest.next == start + .seconds(1) + EngineLimits.registryUploadIdleTimeout)
        table.end("b")
        #expect(table.expire(at: start).next == nil)
        for number in 0..<EngineLimits.registryUploads { try table.begin("\(number)", to: name, at: start) }
        let error = #expect(throws: RegistryErrorResponse.self) { try table.begin("more", to: name, at: start) }
        #expect(error?.status == .tooManyRequests)
    }

    @Test func aPageLinksToTheNextOne() throws {
        let first = try RegistryPage(of: ["c", "a", "b"], Query("n=2"))
        #expect(first.items == ["a", "b"] && first.link("/x") == "</x?n=2&last=b>; rel=\"next\"")
        let second = try RegistryPage(of: ["c", "a", "b"], Query("n=2&last=b"))
        #expect(second.items == ["c"] && second.link("/x") == nil)
        #expect(try RegistryPage(of: ["a"], Query("n=0")) == RegistryPage(of: [], Query("")))
        #expect(throws: RegistryErrorResponse.self) { _ = try RegistryPage(of: [], Query("n=-1")) }
    }
}
