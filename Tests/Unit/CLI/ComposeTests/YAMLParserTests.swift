import Testing
import YAMLTree

@testable import Compose

@Suite struct YAMLParserTests {
    private func repeatedKey(in text: String) -> String? {
        do { _ = try YAMLParser(text).nextDocument() } catch {
            if case .repeatedKey(let key) = error.kind { return key }
        }
        return nil
    }

    @Test func keysAreEqualIfTextAndTypeAre() {
        #expect(repeatedKey(in: "{a: 1, \"a\": 2}") == "a")
        #expect(repeatedKey(in: "{.env: 1, '.env': 2}") == ".env")
        #expect(repeatedKey(in: "{80: a, 80: b}") == "80")
        #expect(repeatedKey(in: "{&k a: 1, *k : 2}") == "a")
        #expect(repeatedKey(in: "{80: a, \"80\": b, yes: c, 'yes': d, <<: {}, '<<': e}") == nil)
    }

    @Test func documentsAreReadOneByOneAndShareAnchors() throws {
        let parser = YAMLParser("&a \"x\\0y\"\n---\n*a\n")
        #expect(try (0..<4).map { _ in try parser.nextDocument()?.text } == ["x\0y", "x\0y", nil, nil])
        #expect(try YAMLParser("").nextDocument()?.mark == nil)
    }
}
