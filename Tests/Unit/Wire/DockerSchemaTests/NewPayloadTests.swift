import Foundation
import Primitives
import Testing

@testable import DockerSchema

@Suite struct NewPayloadTests {
    /// The single-pass parser gives the same result as the general decoder.
    @Test(arguments: [
        (#"{"Name":"a","Data":"YWJj"}"#, true), (#" { "Data" : "YWJjZA==" , "Name" : "b" } "#, true),
        (#"{"Name":"a","Labels":{"x":"y"},"Data":"YWJj"}"#, false), (#"{"Name":"a\u0062","Data":"YWJj"}"#, false),
        (#"{"Name":"a","Data":"YWJj","Other":1}"#, false), (#"{"Name":"a","Name":"b","Data":"YWJj"}"#, false),
    ]) func theFastParserMatchesTheGeneralDecoder(_ text: String, isPlain: Bool) throws {
        let json = Array(text.utf8)
        let spec = try DockerJSON.decode(Docker.PayloadSpec.self, from: json)
        let payload = try NewPayload(json: json)
        #expect(payload.name == spec.Name && payload.labels == spec.Labels ?? [:])
        #expect(try payload.data == spec.bytes())
        #expect((PlainPayload(json) != nil) == isPlain)
    }

    @Test(arguments: [
        "", "{", "{}x", #"{"Name":"a","Data":"YWJj"},"#, #"{"Name":"a","Data":"YWJj""#, #"{"Name":"a","Data":"?"}"#,
        #"{"Name":1,"Data":"YWJj"}"#, "{\"Name\":\"a\nb\",\"Data\":\"YWJj\"}", #"["Name"]"#,
    ]) func malformedPayloadsAreRejected(_ text: String) {
        #expect(throws: Failure.self) { try NewPayload(json: Array(text.utf8)) }
    }

    @Test func onlyTheGolangTemplateDriverIsAccepted() throws {
        func payload(_ driver: String) throws -> NewPayload {
            try NewPayload(json: Array(#"{"Name":"a","Data":"YWJj","Templating":{"Name":"\#(driver)"}}"#.utf8))
        }
        #expect(try payload("golang").isTemplate && !payload("").isTemplate)
        #expect(throws: Failure.self) { try payload("jinja") }
    }
}
