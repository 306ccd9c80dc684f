import ClusterModel
import Compose
import Testing

/// What the loader does with decrypted files. A file that begins with `!` counts as encrypted.
@Suite struct DecryptionTests {
    private func decrypting(_ files: [String: String], salt: UInt8 = 1) throws -> ComposeLoader {
        var loader = loader(files: Dictionary(uniqueKeysWithValues: files.map { ("/srv/stack/" + $0.key, $0.value) }))
        loader.decrypt = { offer in
            guard offer.file.bytes.first == UInt8(ascii: "!") else { return .plain }
            return .opened(
                DecryptedFile(bytes: Array(offer.file.bytes.dropFirst()), salt: [salt], publicNames: ["OPEN"]))
        }
        try loader.addEnvironment(beside: "compose.yml")
        return loader
    }

    @Test(arguments: ["args: [TOKEN]", "args: {TOKEN: }", "args: {A: 'x${TOKEN}'}", "labels: [a=$TOKEN]"])
    func noDecryptedValueGoesIntoAnImage(setting: String) throws {
        let loader = try decrypting([".env": "!TOKEN=hunter2\nOPEN=1"])
        let error = #expect(throws: ComposeError.self) {
            try loader.load(composeFiles([webFile("build: {\(setting)}")]))
        }
        #expect(error?.message.contains("uses TOKEN of an encrypted file") == true)
        _ = try loader.load(composeFiles([webFile("build: {\(setting.replacing("TOKEN", with: "OPEN"))}")]))
    }

    @Test(arguments: ["args", "labels"])
    func aDecryptedValueInAMergedListOfABuildGetsAHint(key: String) throws {
        let files = [webFile("build: {\(key): [A=$TOKEN]}"), webFile("build: {\(key): [B=1]}")]
        let warnings = try decrypting([".env": "!TOKEN=hunter2"]).load(composeFiles(files)).warnings
        #expect(warnings.contains { $0.message.hasPrefix("services.web.build.\(key) uses TOKEN") })
    }

    @Test func aCommandWithADecryptedValueGetsAHint() throws {
        let file = webFile("command: run $TOKEN\nentrypoint: [sh, $$TOKEN]\nenvironment: [TOKEN]")
        let warnings = try decrypting([".env": "!TOKEN=hunter2"]).load(composeFiles([file])).warnings
        #expect(warnings.map(\.cause) == [.hint])
        #expect(warnings.first?.message.hasPrefix("services.web.command uses TOKEN") == true)
    }

    @Test func messagesShowNoPartOfADecryptedValue() throws {
        let loader = try decrypting([".env": "!TOKEN=hunter2\nCUT=pa$ssword"])
        let warnings = try loader.load(composeFiles([webFile("")])).warnings.map { loader.clearText.masked($0) }
        #expect(warnings.count == 1 && !warnings[0].message.contains("ssword"))
        let error = try #require(throws: ComposeError.self) {
            try loader.load(composeFiles([webFile("restart: $TOKEN")]))
        }
        #expect(loader.clearText.masked(error).message.hasSuffix("not \"***\""))
    }

    @Test(arguments: ["file: key", "environment: TOKEN", "content: $TOKEN"])
    func theNameOfADecryptedSecretConfirmsNoGuess(source: String) throws {
        let files = ["key": "!hunter2", ".env": "!TOKEN=hunter2"]
        let names = try [1, 1, 2].map { (salt: UInt8) in
            try decrypting(files, salt: salt).load(composeFiles(["secrets: {key: {\(source)}}"])).secrets[0].name
        }
        #expect(names[0] == names[1] && names[0] != names[2])
    }

    @Test func theFileChoosesWhetherToDecrypt() throws {
        let loader = try decrypting(["key": "!a", "plain": "a"])
        let plan = try loader.load(composeFiles(["configs: {key: {file: key, x-sops: false}}"]))
        let labels = [StackLabels.namespace: "app"]
        #expect(plan.configs[0].source == .created(labels: labels, data: Array("!a".utf8), isVersioned: true))
        #expect(throws: ComposeError.self) {
            try loader.load(composeFiles(["configs: {key: {file: plain, x-sops: true}}"]))
        }
    }

    @Test func relativeBindsAreListed() throws {
        let lines = "volumes: ['./a:/a', '../b:/b:rw', '/srv/stack/c:/c', {type: bind, source: d, target: /d}]"
        let binds = try web(lines).relativeBinds
        #expect(binds.map(\.path) == ["/srv/stack/a", "/srv/b", "/srv/stack/d"])
        #expect(binds.map(\.asksToWrite) == [false, true, false])
        #expect(try !load(webFile(lines)).shipsFiles)
        #expect(try load("x-ship-files: true\n" + webFile(lines)).shipsFiles)
    }
}
