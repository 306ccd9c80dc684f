import Age
import Compose
import Foundation
import Primitives
import Testing

@testable import SOPS

/// A file of `testdata/make.sh`.
func sample(_ path: String) throws -> [UInt8] {
    Array(try Data(contentsOf: URL(fileURLWithPath: "Tests/Unit/CLI/SOPSTests/testdata/" + path)))
}

func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

func testKey(_ name: String = "test.key") throws -> AgeKey {
    try #require(AgeKey.all(in: text(try sample(name))).first)
}

extension [UInt8] {
    /// A copy with one byte replaced, or with some bytes removed or repeated.
    func damaged(_ random: inout SeededRandom) -> [UInt8] {
        var copy = self
        let start = Int.random(in: indices, using: &random)
        let range = start..<Swift.min(count, start + Int.random(in: 1...60, using: &random))
        switch Int.random(in: 0..<3, using: &random) {
        case 0: copy[start] = UInt8.random(in: 0...127, using: &random)
        case 1: copy.removeSubrange(range)
        default: copy.insert(contentsOf: self[range], at: Int.random(in: indices, using: &random))
        }
        return copy
    }
}

@Suite struct SOPSTests {
    private static let names = ["app.env", "app.yaml", "app.json", "app.ini", "key.bin", "partial.yaml", "only.yaml"]

    private func dataKey(of name: String) throws -> [UInt8] {
        let key = try testKey()
        let file = try #require(try SOPSFile(try sample("encrypted/" + name), name: name))
        let recipient = try #require(file.recipients.first { $0.name == key.recipient })
        return try WrappedKey(armored: recipient.wrappedKey).unwrapped(by: key)
    }

    private func open(
        _ name: String, asVariables: Bool = false, _ change: (String) -> String = { $0 }
    ) throws -> DecryptedFile {
        let bytes = Array(change(text(try sample("encrypted/" + name))).utf8)
        let file = try #require(try SOPSFile(bytes, name: name))
        return try file.decrypted(by: try dataKey(of: name), asVariables: asVariables)
    }

    private func refusal(_ name: String, _ change: (String) -> String) -> String {
        #expect(throws: SOPSError.self) { try open(name, change) }?.description ?? ""
    }

    @Test(arguments: ["app.env", "windows.env", "app.ini", "key.bin", "data.json", "partial.yaml", "only.yaml"])
    func aFileOpensAsSOPSOpensIt(name: String) throws {
        #expect(try open(name).bytes == sample("clear/" + name))
    }

    @Test func yamlAndJSONKeepTheirValuesAndTypes() throws {
        #expect(try JSONFormat.read(open("app.json").bytes) == JSONFormat.read(sample("clear/app.json")))
        let wanted = text(try sample("clear/app.yaml")).replacing("1e-09", with: "0.000000001")
        #expect(try YAMLFormat.read(text(open("app.yaml").bytes)) == YAMLFormat.read(wanted))
    }

    @Test func yamlKeepsMergeKeysAndBinaryValues() throws {
        #expect(
            try text(open("merged.yaml").bytes) == text(sample("clear/merged.yaml")).replacing("!!merge ", with: ""))
    }

    @Test func aFileThatPowerShellHasRedirectedOpens() throws {
        let units = ("\u{feff}" + text(try sample("encrypted/app.env")).replacing("\n", with: "\r\n")).utf16
        let bytes: [UInt8] = units.flatMap { [UInt8($0 & 0xff), UInt8($0 >> 8)] }
        let file = try #require(try SOPSFile(bytes, name: ".env"))
        #expect(try file.decrypted(by: dataKey(of: "app.env")).bytes == sample("clear/app.env"))
    }

    @Test func aMapBecomesVariablesWithLiteralValues() throws {
        var loader = ComposeLoader(stack: "app", environment: [:], folder: "/") { _ in [] }
        let file = ComposeFile(name: ".env", bytes: try open("variables.yaml", asVariables: true).bytes)
        try loader.addEnvironment(dotEnv: [file])
        #expect(loader.environment == ["PASSWORD": "a$b \"c\" \\n #d\n", "PORT": "8080"])
        #expect(throws: SOPSError.self) { try open("app.json", asVariables: true) }
        #expect(try open("app.env").publicNames.subtracting([""]) == ["EMPTY", "COLOR_unencrypted"])
    }

    @Test func aChangedFileIsRefusedByItsMAC() {
        func without(_ key: String) -> (String) -> String {
            { $0.lines.filter { !$0.contains(key) }.joined(separator: "\n") }
        }
        let refusals = [
            refusal("app.env") { $0.replacing("grün", with: "blau") },
            refusal("app.env") { "ADDED=1\n" + $0 },
            refusal("app.env") { $0.replacing("sops_lastmodified=2", with: "sops_lastmodified=3") },
            refusal("app.env", without("PASSWORD=")),
            refusal("app.env", without("sops_mac=")),
            refusal("app.yaml", without("second:")),
            refusal("app.json", without("\"count\":")),
            refusal("app.ini") { $0.replacing("`a;b`", with: "c") },
            refusal("partial.yaml") { $0.replacing("user: shop", with: "user: root") },
            refusal("partial.yaml") { $0.replacing("\nsops:\n", with: "\nsops:\n    mac_only_encrypted: true\n") },
            refusal("only.yaml", without("password: ENC")),
        ]
        for refusal in refusals { #expect(refusal.hasPrefix("its MAC does not match")) }
        #expect(refusal("app.env") { $0.replacing("PASSWORD=", with: "MOTD=") }.contains("MOTD does not match its tag"))
    }

    @Test(arguments: ["A=1\n", "sops:\n  mac: x\n", "{\"a\": \"ENC[AES256_GCM,\"}", "# ENC[AES256_GCM,…]\nsops_x=1\n"])
    func otherFilesAreNotEncrypted(text: String) throws {
        #expect(try SOPSFile(Array(text.utf8), name: "file") == nil)
    }

    @Test func deepNestingIsRefused() {
        let deep = String(repeating: "[", count: 50_000)
        for text in ["{\"sops\": \"ENC[AES256_GCM,\", \"a\": " + deep, "sops:\n  mac: ENC[AES256_GCM,\na: " + deep] {
            #expect(throws: SOPSError.self) { try SOPSFile(Array(text.utf8), name: "file") }
        }
    }

    /// The MAC covers neither comments nor the keys of values that are not encrypted, so some damage goes unnoticed.
    @Test(arguments: SOPSTests.names) func damageNeverCrashesOrShowsClearTextInAnError(name: String) throws {
        let (bytes, key) = (try sample("encrypted/" + name), try dataKey(of: name))
        var random = SeededRandom(seed: 1)
        var refusals = 0
        for _ in 0..<300 {
            do throws(SOPSError) {
                _ = try SOPSFile(bytes.damaged(&random), name: name)?.decrypted(by: key)
            } catch {
                refusals += 1
                #expect(!error.description.contains("correct-horse"))
            }
        }
        #expect(refusals > 30)
    }

    @Test(arguments: 0..<200 as Range<UInt64>) func writtenTreesAreReadBack(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let pieces = [
            "a", "no", "null", "12", " ", "\n", "\t", "\"", "'", "\\", ": ", "#", "- ", "é", "😀", "\0", "\u{85}",
        ]
        func word() -> String {
            (0..<Int.random(in: 0...3, using: &random)).map { _ in pieces.randomElement(using: &random) ?? "" }.joined()
        }
        func map(_ depth: Int) -> Tree {
            .map(
                (0..<Int.random(in: 0...3, using: &random)).map {
                    Tree.Entry(key: word() + "\($0)", value: tree(depth))
                })
        }
        func tree(_ depth: Int) -> Tree {
            switch Int.random(in: 0..<(depth < 4 ? 7 : 4), using: &random) {
            case 0: .null
            case 1: .flag(Bool.random(using: &random))
            case 2: .number("\(Int.random(in: -999...999, using: &random))")
            case 3, 4: Tree(word())
            case 5: .list((0..<Int.random(in: 0...3, using: &random)).map { _ in tree(depth + 1) })
            default: map(depth + 1)
            }
        }
        let root = map(0)
        #expect(try JSONFormat.read(Array(JSONFormat.text(of: root).utf8)) == root)
        #expect(try YAMLFormat.read(YAMLFormat.text(of: [root, root])) == [root, root])
    }
}

@Suite struct AgeTests {
    private func wrapped(_ name: String) throws -> WrappedKey { try WrappedKey(armored: text(try sample(name))) }

    @Test func aKeyHasThePublicHalfThatAgePrints() throws {
        #expect(text(try sample("test.key")).contains("# public key: \(try testKey().recipient)\n"))
        let line = try #require(text(try sample("test.key")).lines.first { $0.hasPrefix("AGE-") })
        for index in line.indices where line[index] != "Q" {
            #expect(AgeKey(line.replacingCharacters(in: index...index, with: "Q")) == nil)
        }
    }

    @Test func onlyRecipientsUnwrapAKey() throws {
        let content = Array((String(repeating: "0", count: 31) + "7").utf8)
        let file = try wrapped("encrypted/key.age")
        for name in ["test.key", "other.key"] { #expect(try file.unwrapped(by: testKey(name)) == content) }
        #expect(throws: AgeError.otherRecipient) { try file.unwrapped(by: .random()) }
        #expect(throws: AgeError.malformed) { try wrapped("encrypted/longer.age") }
    }

    @Test func damageNeverGivesAnotherKey() throws {
        let (armor, key) = (text(try sample("encrypted/key.age")).lines.filter { !$0.isEmpty }, try testKey())
        let bytes = Array(try #require(Data(base64Encoded: armor.dropFirst().dropLast().joined())))
        let wanted = try wrapped("encrypted/key.age").unwrapped(by: key)
        var random = SeededRandom(seed: 1)
        var opened = 0
        for _ in 0..<1_000 {
            let damaged = Data(bytes.damaged(&random)).base64EncodedString()
            let file = try? WrappedKey(armored: "\(armor[0])\n\(damaged)\n\(armor[armor.count - 1])")
            guard let found = try? file?.unwrapped(by: key) else { continue }
            opened += 1
            #expect(found == wanted)
        }
        // A byte may be replaced by itself.
        #expect(opened < 20)
    }
}
