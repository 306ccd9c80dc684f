import ImageStore
import SwiftProtobuf
import Testing

@testable import BuildKitAPI

/// Results that one build of a client passes on to another.
@Suite struct ResultReferenceTests {
    @Test func aResultReferenceRoundTripsThroughItsDefinition() throws {
        let result = ResultReference(build: "abc", id: "2")
        let definition = try result.definition()
        #expect(ResultReference(definition) == result)
        // Clients look for the operation that the last one names, and for its metadata.
        let last = try BuildKitOperation(serializedBytes: try #require(definition.operations.last))
        let digest = ContentDigest(hashing: Array(definition.operations[0])).description
        #expect(last.inputs.map(\.digest) == [digest] && definition.metadata.keys.contains(digest))
        #expect(ResultReference(BuildKitDefinition()) == nil)
        #expect(
            try DockerfileRequest(["context:base": "input:0-base"], cache: .init()).contexts == [
                "base": .result("0-base")
            ])
    }
}
