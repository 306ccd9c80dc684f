import Foundation
import Primitives
import Testing

@Suite struct Base64Tests {
    @Test(arguments: 0...70) func anyLengthIsWrittenAndReadAsByFoundation(count: Int) {
        let bytes: [UInt8] = (0..<count).map { UInt8(truncatingIfNeeded: $0 &* 151 &+ count) }
        let text: String = Data(bytes).base64EncodedString()
        let forURLs: String = text.replacing("+", with: "-").replacing("/", with: "_")
        #expect(Base64.encode(bytes) == text)
        #expect(Base64.decode(text) == bytes)
        #expect(Base64.decode(forURLs.filter { $0 != "=" }) == bytes)
    }

    @Test(arguments: ["A", "=", "==", "AAAA=", "AAAA==", "AAA?", "AA?A", "A A=", "AAAAA", "AB=C", "Ä==="])
    func invalidTextDecodesToNil(_ text: String) {
        #expect(Base64.decode(text) == nil)
    }
}
