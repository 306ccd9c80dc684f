import ClusterModel
import Compose
import Testing

@Suite struct WholeProjectTests {
    private let line = "x-swarm-edition: 2027\n"

    private func search(_ files: [String: String], _ variables: [String: String] = [:]) throws -> ProjectFiles {
        try ProjectFiles(
            variables: variables, edition: nil, exists: { files[$0] != nil }, read: { Array((files[$0] ?? "").utf8) })
    }

    @Test func anyOfTheFilesMayStateTheEdition() throws {
        let (main, extra) = ("compose.yml", "docker-compose.override.yaml")
        #expect(try search([main: "", extra: ""]).names == [main])
        #expect(try search([main: line, extra: ""]).names == [main, extra])
        #expect(try search([main: "", extra: line]).names == [main, extra])
        #expect(try search([extra: line]).names.isEmpty)
        let list = ["COMPOSE_FILE": "a.yml;b.yml", "COMPOSE_PATH_SEPARATOR": ";"]
        #expect(try search([main: ""], list).names == [main])
        #expect(try search([main: "", extra: "", "b.yml": line], list).names == ["a.yml", "b.yml"])
        #expect(try search([:], list).names == ["a.yml", "b.yml"])
    }

    @Test func anEncryptedListFailsOnlyWhereItApplies() throws {
        let list = ["COMPOSE_FILE": "ENC[AES256_GCM,data:x]"]
        #expect(try search(["compose.yml": ""], list).names == ["compose.yml"])
        #expect(throws: ComposeError.self) { try search(["compose.yml": line], list) }
    }

    @Test func oneHintGathersTheCases() throws {
        var reader = loader(stack: "app", environment: [:], files: [:])
        reader.search = try search(["compose.yml": "", "compose.override.yml": ""])
        let text = "services: {db: {image: a, restart: always}, seed: {image: a}}"
        let hints = try reader.load(composeFiles([text])).warnings
        #expect(hints.map(\.cause) == [.hint])
        let message = try #require(hints.first).message
        #expect(message.contains("compose.override.yml is not read") && message.contains("(seed)"))
    }

    @Test(arguments: ["", "restart: always", "deploy: {replicas: 1}", "ports: ['80:80']", "x-http: shop.test"])
    func onlyAnUndecidedServiceCompletes(setting: String) throws {
        let expected: RestartCondition = setting.isEmpty ? .onFailure : .any
        #expect(try load(line + webFile(setting)).services[0].spec.task.restart.condition == expected)
        #expect(try load(webFile(setting)).services[0].spec.task.restart == RestartPolicy())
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
