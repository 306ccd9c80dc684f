import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import Primitives
import StackClient
import Testing

@Suite struct TextDifferenceTests {
    private func bytes(_ lines: [String]) -> [UInt8] { Array(lines.map { $0 + "\n" }.joined().utf8) }

    @Test func `Files and values are compared by name`() {
        var old = KeptProject(folder: "/shop")
        old.values = ["TAG": "1", "TOKEN": KeptProject.placeholder(for: "TOKEN")]
        old.files["/shop/compose.yaml"] = bytes(["a", "b", "c", "d", "e"])
        var new = old
        new.files["/shop/compose.yaml"] = bytes(["a", "b", "c", "d", "E"])
        new.values = [:]
        let expected: [String] = [
            "--- (variables)", "+++ /dev/null", "@@ -1,1 +0,0 @@", "-TAG=\"1\"",
            "--- compose.yaml", "+++ compose.yaml", "@@ -2,4 +2,4 @@", " b", " c", " d", "-e", "+E",
        ]
        #expect(TextDifference.lines(from: old, to: new) == expected)
        #expect(TextDifference.lines(from: old, to: old).isEmpty)
    }

    @Test(arguments: 0..<200 as Range<UInt64>)
    func `The difference turns one text into the other`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let count = seed == 0 ? 9000 : Int.random(in: 0...40, using: &random)
        let old: [String] = (0..<count).map { _ in ["", "a", "+b", "- c"].randomElement(using: &random) ?? "" }
        let new: [String] = old.flatMap { line -> [String] in
            let choice = Int.random(in: 0..<20, using: &random)
            return choice == 0 ? [] : choice == 1 ? ["new", line] : [line]
        }
        var (patched, next) = ([String](), 0)
        for line in TextDifference.hunks(from: bytes(old), to: bytes(new)) {
            if line.hasPrefix("@@") {
                let start = try #require(Int(line.dropFirst(4).prefix { $0 != "," })) - 1
                patched += old[next..<start]
                next = start
                continue
            }
            if !line.hasPrefix("-") { patched.append(String(line.dropFirst())) }
            if line.hasPrefix("+") { continue }
            #expect(old[next] == String(line.dropFirst()))
            next += 1
        }
        patched += old[next...]
        #expect(patched == new)
    }

    @Test(arguments: 0..<50 as Range<UInt64>)
    func `Any bytes survive the way through JSON`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var written = WrittenFiles()
        for number in 0..<Int.random(in: 0...4, using: &random) {
            let count = Int.random(in: 0...50, using: &random)
            let content: [UInt8] = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
            written.files.append(WrittenFiles.File(path: "/\"ä\(number)", content: content))
            written.values["V\(number)"] = String(decoding: content, as: UTF8.self)
        }
        written.isUntrusted = Bool.random(using: &random)
        let json = try DockerJSON.encode(KeptFiles(written))
        #expect(try DockerJSON.decode(KeptFiles.self, from: json).written() == written)
    }
}
