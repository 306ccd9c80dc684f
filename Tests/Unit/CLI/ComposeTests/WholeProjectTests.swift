import ClusterModel
import Compose
import Testing

@Suite struct WholeProjectTests {
    private let line = "x-swarm-edition: 2027\n"

    private func search(_ files: [String: String], _ variables: [String: String] = [:], readsOverride: Bool? = true)
        throws -> ProjectFiles
    {
        try ProjectFiles(
            variables: variables, readsOverride: readsOverride, exists: { files[$0] != nil },
            read: { Array((files[$0] ?? "").utf8) })
    }

    @Test(arguments: [true, false]) func thePlanNamesAMergedOverride(isRead: Bool) throws {
        var reader: ComposeLoader = loader()
        reader.search = try search(["compose.yml": "", "compose.override.yml": ""], readsOverride: isRead)
        #expect(try reader.load(composeFiles([webFile("")])).foundOverride == (isRead ? "compose.override.yml" : nil))
    }

    @Test func theFilesAreThoseOfCompose() throws {
        let (main, extra) = ("compose.yml", "docker-compose.override.yaml")
        #expect(try search([main: "", extra: ""]).names == [main, extra])
        #expect(try search([extra: ""]).names.isEmpty)
        let list = ["COMPOSE_FILE": "a.yml;b.yml", "COMPOSE_PATH_SEPARATOR": ";"]
        #expect(try search([main: "", extra: ""], list).names == ["a.yml", "b.yml"])
        #expect(throws: ComposeError.self) { try search([main: ""], ["COMPOSE_FILE": "ENC[AES256_GCM,data:x]"]) }
    }

    @Test func withoutAStoredChoiceTheOverrideIsReadAsByTheLastRelease() throws {
        let (main, extra) = ("compose.yml", "compose.override.yml")
        #expect(try search([main: "", extra: ""], readsOverride: nil).names == [main])
        #expect(try search([main: line, extra: ""], readsOverride: nil).names == [main, extra])
        #expect(try search([main: "", extra: line], readsOverride: nil).override == extra)
    }

    @Test func anOverrideThatIsLeftOutIsNamed() throws {
        var reader = loader(stack: "app", environment: [:], files: [:])
        reader.search = try search(["compose.yml": line, "compose.override.yml": ""], readsOverride: false)
        let hints = try reader.load(composeFiles([webFile("")])).warnings
        #expect(hints.map(\.cause) == [.hint] && "\(hints)".contains("name all files in COMPOSE_FILE"))
    }

    @Test(arguments: [
        ("command: [--address, :9001]", "command: ['--address', \"\\x3a9001\"]"),
        ("command: [:1,::1, # note\n  :2]", "command: [':1', '::1', ':2']"),
        ("environment: {A: :80, \"B\":1}", "environment: ['A=:80', 'B=1']"),
        ("command: ['a, :b']", "command: [\"a, \\x3ab\"]"),
    ])
    func textMayBeginWithAColon(plain: String, quoted: String) throws {
        let expected = try load(webFile(quoted)).services[0].spec
        #expect(try load(webFile(plain)).services[0].spec == expected)
    }
}
