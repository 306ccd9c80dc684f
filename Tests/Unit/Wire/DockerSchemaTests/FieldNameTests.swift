import ClusterModel
import Primitives
import TestSupport
import Testing

@testable import DockerSchema

/// Field names are matched as in Go's encoding/json, which Docker's clients rely on.
@Suite struct FieldNameTests {
    /// Fields that hold maps with user-defined keys.
    private static let maps: Set = ["Labels", "Options", "Sysctls"]

    /// Returns the same JSON with the case of field names changed at random.
    private static func respelled(
        _ text: JSONText, isMap: Bool = false, using random: inout SeededRandom
    ) -> JSONText {
        switch text {
        case .array(let items): return .array(items.map { respelled($0, using: &random) })
        case .object(let members):
            return .object(
                members.map { member in
                    let name = String(
                        member.name.map { letter in
                            Bool.random(using: &random)
                                ? Character(letter.uppercased()) : Character(letter.lowercased())
                        })
                    return JSONText.Member(
                        name: isMap ? member.name : name,
                        value: respelled(member.value, isMap: maps.contains(member.name), using: &random))
                }.shuffled(using: &random))
        default: return text
        }
    }

    @Test(arguments: 0..<300 as Range<UInt64>) func anySpellingOfFieldsIsReadAlike(seed: UInt64) throws {
        var objects = RandomObjects(seed: seed)
        var model = objects.serviceSpec()
        model.labels = ["Name": "a", "name": "b", "NAME": "c"]
        let spec = Docker.ServiceSpec(model)
        let text = try JSONParser.parse(try DockerJSON.encode(spec))
        let unknown = UnknownFields()
        let other = Self.respelled(text, using: &objects.random)
        #expect(try JSONReader.read(Docker.ServiceSpec.self, from: other, unknown: unknown) == spec)
        #expect(unknown.paths == [])
    }

    private func spec(_ json: String) throws -> Docker.ServiceSpec {
        try DockerJSON.decode(Docker.ServiceSpec.self, from: json.utf8)
    }

    @Test func theLastValueOfARepeatedFieldWins() throws {
        #expect(try spec(#"{"Name":"a","name":"b"}"#).Name == "b")
        #expect(try spec(#"{"name":"a","Name":"b"}"#).Name == "b")
        #expect(try spec(#"{"Name":"a","Name":"b"}"#).Name == "b")
        #expect(try spec(#"{"Labels":{"a":"b"},"labels":null}"#).Labels == nil)
        #expect(try spec(#"{"Networks":[{"Target":"a"},{}],"networks":[{"Target":"b"}]}"#).Networks?.count == 1)
    }

    /// As in Go. A second mode cannot hide the first one.
    @Test func repeatedObjectsAreMerged() throws {
        #expect(try spec(#"{"Labels":{"a":"1","b":"1"},"labels":{"b":"2"}}"#).Labels == ["a": "1", "b": "2"])
        let mode = try spec(#"{"Mode":{"Replicated":{"Replicas":4}},"mode":{"global":{}}}"#).Mode
        #expect(mode?.Replicated?.Replicas == 4 && mode?.Global != nil)
        let after = try spec(#"{"Mode":{"Global":{}},"mode":null,"MODE":{"replicated":{}}}"#).Mode
        #expect(after?.Replicated != nil && after?.Global == nil)
    }

    /// Matters when two fields differ only in case.
    @Test func theExactNameIsPreferred() throws {
        struct Pair: Decodable, Equatable {
            var small: Int?
            var large: Int?

            enum CodingKeys: String, CodingKey { case small = "id", large = "ID" }
        }
        #expect(try DockerJSON.decode(Pair.self, from: #"{"ID":1,"id":2}"#.utf8) == Pair(small: 2, large: 1))
        #expect(try DockerJSON.decode(Pair.self, from: #"{"ID":1}"#.utf8) == Pair(small: nil, large: 1))
    }

    @Test func unknownFieldsAreReportedInTheirOriginalSpelling() throws {
        let json = """
            {"taskTemplate":{"containerSpec":{"image":"a","privileges":{"seLinuxContext":{"user":"u"},"Off":false}}},
            "endpointSpec":{"ports":[{"targetPort":80},{"TARGETPORT":81,"nam":"x"}]},"labels":{"Any":"thing"},
            "mode":{"global":{"x":1}}}
            """
        let body = try RequestBody(decoding: json.utf8, as: Docker.ServiceSpec.self)
        #expect(
            try body.unsupported() == [
                "taskTemplate.containerSpec.privileges.seLinuxContext.user", "mode.global.x",
                "endpointSpec.ports[1].nam",
            ])
    }

    @Test func aPayloadIsReadInAnySpelling() throws {
        let payload = try NewPayload(json: Array(#"{"name":"a","data":"YWJj","labels":{"Name":"b"}}"#.utf8))
        #expect(payload.name == "a" && payload.data == Array("abc".utf8) && payload.labels == ["Name": "b"])
    }
}
