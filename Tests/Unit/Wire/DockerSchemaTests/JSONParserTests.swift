import Primitives
import Testing

@testable import DockerSchema

@Suite struct JSONParserTests {
    @Test(arguments: [
        (#" {"a" : [ 1 , -2.5e+3, 0 ] , "b":{} , "c":[]} "#, #"{"a":[1,-2500,0],"b":{},"c":[]}"#),
        (#"["\u00e9\"\\\/\b\f\n\r\t", "\ud83d\ude00 é😀"]"#, #"["é\"\\/\b\f\n\r\t","😀 é😀"]"#),
        ("\u{feff}[true,false,null]", "[true,false,null]"), ("[9223372036854775807]", "[9223372036854775807]"),
    ]) func aTextIsReadAsRFC8259Says(text: String, expected: String) throws {
        #expect(try DockerJSON.text(DockerJSON.decode(JSONValue.self, from: text.utf8)) == expected)
    }

    @Test(arguments: [
        ("", "it ends where a value is expected"), ("[1,]", "a value is expected at byte 3"),
        (#"{"a":1"#, "it ends where , or } is expected"), (#"{"a" 1}"#, ": is expected at byte 5"),
        ("{a:1}", "a name in quotes is expected at byte 1"), ("{} x", "the end is expected at byte 3"),
        ("[01]", ", or ] is expected at byte 2"), ("[1.]", "a digit is expected at byte 3"),
        ("-", "it ends where a digit is expected"), ("[tru]", "a value is expected at byte 1"),
        (#"["a"#, "the string at byte 1 does not end"), (#"["\"#, "the escape at byte 2 is not valid"),
        (#"["\u12"]"#, "the escape at byte 2 is not valid"), (#"["\ud83d"]"#, "the escape at byte 2 is not valid"),
        (#"["\ude00\ud83d"]"#, "the escape at byte 2 is not valid"), (#"["\x"]"#, "the escape at byte 2 is not valid"),
        ("[\"a\nb\"]", "the string at byte 1 has a control character that is not escaped"),
    ]) func anErrorSaysWhatIsWrongWhere(text: String, message: String) {
        let failure = #expect(throws: Failure.self) { try DockerJSON.decode(JSONValue.self, from: text.utf8) }
        #expect(failure?.message == "the body is not valid JSON: \(message)")
    }

    @Test func bytesThatAreNotUTF8AreRefused() {
        #expect(throws: Failure.self) { try DockerJSON.decode(String.self, from: [0x22, 0xc3, 0x22]) }
    }

    @Test func depthIsBounded() throws {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        _ = try DockerJSON.decode(JSONValue.self, from: nested(SchemaLimits.jsonDepth).utf8)
        let failure = #expect(throws: Failure.self) {
            try DockerJSON.decode(JSONValue.self, from: nested(SchemaLimits.jsonDepth + 1).utf8)
        }
        #expect(failure?.message.contains("nested more than 512 deep") == true)
    }

    @Test func numbersKeepTheirValue() throws {
        func read<Value: Decodable>(_ text: String, as type: Value.Type = Value.self) throws -> Value {
            try DockerJSON.decode(type, from: text.utf8)
        }
        #expect(try read("18446744073709551615") == UInt64.max)
        #expect(try read("-9223372036854775808") == Int64.min)
        #expect(try read("2.0") == 2)
        #expect(try read("2e3") == UInt16(2000))
        #expect(try read("0.1") == 0.1)
        #expect(throws: Failure.self) { try read("18446744073709551616", as: UInt64.self) }
        #expect(throws: Failure.self) { try read("-9223372036854775809", as: Int64.self) }
        #expect(throws: Failure.self) { try read("65536", as: UInt16.self) }
        #expect(throws: Failure.self) { try read("1.5", as: Int.self) }
        #expect(throws: Failure.self) { try read("1e999", as: Double.self) }
    }

    /// A client may talk to older daemons.
    @Test func missingResponseFieldsDecodeAsEmpty() throws {
        let text = #"[{"Id":"a","Names":null,"State":"running","Labels":{"x":"y"}}]"#
        let summary = try #require(try DockerJSON.decode([Docker.ContainerSummary].self, answer: text.utf8).first)
        #expect(summary.Id == "a" && summary.Labels == ["x": "y"])
        #expect(summary.Names == [] && summary.Created == 0 && summary.Command == "")
        #expect(summary.HostConfig.NetworkMode == nil && summary.NetworkSettings.Networks.isEmpty)
        let request = #expect(throws: Failure.self) {
            try DockerJSON.decode([Docker.ContainerSummary].self, from: text.utf8)
        }
        #expect(request?.message == "[0].Names: null where a list is expected")
        let other = #expect(throws: Failure.self) {
            try DockerJSON.decode([Docker.ContainerSummary].self, answer: #"[{"Id":7}]"#.utf8)
        }
        #expect(other?.message == "[0].Id: expected a string")
    }

    /// No input crashes the daemon, and accepted input decodes to the same value after re-encoding.
    @Test(arguments: 0..<200 as Range<UInt64>) func aDamagedTextIsReadOrRefused(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let text = Array(
            #"{"Name":"a\u00e9\ud83d\ude00\n","Labels":{"x":"y"},"n":[1,-2.5e+3,0,true,null],"o":{}}"#.utf8)
        let letters = Array(#"{}[]",:\u0123e+-.tfn /ab"#.utf8) + [0x0a, 0x01, 0xc3, 0x7f]
        for _ in 0..<50 {
            var damaged = Array(text.prefix(Int.random(in: 1...text.count, using: &random)))
            for _ in 0..<Int.random(in: 0...3, using: &random) {
                damaged[Int.random(in: damaged.indices, using: &random)] = letters.randomElement(using: &random) ?? 0
            }
            guard let value = try? DockerJSON.decode(JSONValue.self, from: damaged),
                let written = try? DockerJSON.encode(value)
            else { continue }
            #expect(try DockerJSON.decode(JSONValue.self, from: written) == value)
        }
    }
}
