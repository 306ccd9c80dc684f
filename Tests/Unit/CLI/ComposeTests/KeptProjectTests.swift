import ClusterModel
import Foundation
import Testing

@testable import Compose

/// Kept files are read again without the folder and the shell of their deployment.
@Suite struct KeptProjectTests {
    private static let corpora = ["compose-corpus", "self-hosted"].map {
        FileManager.default.currentDirectoryPath + "/../shared/" + $0
    }

    /// A file that begins with `!` counts as encrypted.
    private func deployed(
        _ text: String, shell: [String: String] = [:], files: [String: String] = [:], stored: StoredVariables = .init()
    ) throws -> (plan: StackPlan, kept: KeptProject) {
        var loader = loader(
            environment: shell, files: Dictionary(uniqueKeysWithValues: files.map { ("/srv/stack/" + $0, $1) }))
        loader.keptPaths = ["/srv/stack/compose.yml"]
        loader.decrypt = { offer in
            guard offer.file.bytes.first == UInt8(ascii: "!") else { return .plain }
            return .opened(DecryptedFile(bytes: Array(offer.file.bytes.dropFirst()), salt: [1], publicNames: []))
        }
        try loader.addEnvironment(stored: stored, for: composeFiles([text]))
        try loader.addEnvironment(beside: "compose.yml")
        let plan = try loader.load(composeFiles([text]))
        return (plan, try #require(plan.kept))
    }

    private func expectSame(
        _ plan: StackPlan, from kept: KeptProject, _ name: String = "", stored: StoredVariables = .init()
    )
        throws
    {
        var copy = kept
        copy.notes = try JSONDecoder().decode(KeptProject.Notes.self, from: JSONEncoder().encode(kept.notes))
        // The second reading is of the files that the first one keeps.
        for _ in 0..<2 {
            let again = try copy.load(stack: plan.name, stored: stored).plan
            #expect(again.services.map(\.spec) == plan.services.map(\.spec), "\(name)")
            #expect(again.services.map(\.procedure) == plan.services.map(\.procedure), "\(name)")
            #expect(again.services.map(\.networks) == plan.services.map(\.networks), "\(name)")
            #expect(
                again.services.map { $0.secrets + $0.configs } == plan.services.map { $0.secrets + $0.configs },
                "\(name)")
            #expect(again.networks.map(\.spec) == plan.networks.map(\.spec), "\(name)")
            copy = try #require(again.kept)
            #expect(copy.files == kept.files, "\(name)")
        }
    }

    private func refusal(of kept: KeptProject, editedTo text: String) -> String {
        var edited = kept
        edited.files["/srv/stack/compose.yml"] = Array(text.utf8)
        do { _ = try edited.load(stack: "app", stored: StoredVariables()) } catch { return error.message }
        return "no refusal"
    }

    @Test(.enabled(if: corpora.allSatisfy(FileManager.default.fileExists), "there are no corpora in ../shared"))
    func everyFileOfTheCorporaIsKeptAndGivesTheSameSpecs() async throws {
        var loaded: Set<String> = []
        for folder in Self.corpora {
            for name in try FileManager.default.contentsOfDirectory(atPath: folder).sorted()
            where name.hasSuffix(".yml") {
                await Task.yield()
                let bytes = [UInt8](try Data(contentsOf: URL(fileURLWithPath: folder + "/" + name)))
                let names = Set(Element.variableNames(in: String(decoding: bytes, as: UTF8.self))).subtracting([""])
                // No single value suits every setting.
                for value in [nil, "7", "/x", "x.example"] {
                    var shell = ["HOME": "/home/ann", "UNUSED": "unused"]
                    for name in names where name != "HOME" { shell[name] = value }
                    var loader = ComposeLoader(stack: "app", environment: shell, folder: "/srv/stack") { path in
                        if path.hasSuffix("/.") { throw UnreadableFile.isMissing }
                        return Array("KEY=value\n".utf8)
                    }
                    loader.keptPaths = ["/srv/stack/" + name]
                    guard let plan = try? loader.load([ComposeFile(name: name, bytes: bytes)]) else { continue }
                    let kept = try #require(plan.kept)
                    #expect(kept.files["/srv/stack/" + name] == bytes && kept.values["UNUSED"] == nil, "\(name)")
                    do { try expectSame(plan, from: kept, name) } catch { Issue.record("\(name): \(error)") }
                    loaded.insert(name)
                    if names.isEmpty { break }
                }
            }
        }
        #expect(loaded.count >= 100)
    }

    @Test func onlyWhatReachesAServiceIsKept() throws {
        let text = """
            include: [sub/compose.yml]
            services:
              web:
                extends: {file: base.yml, service: base}
                build: {context: ., args: {A: "${BUILD:?}"}}
                environment: [BARE, "URL=${URL}"]
                env_file: web.env
                secrets: [file, variable, inline]
              tool: {image: "tool:${INACTIVE:?}", profiles: [tools], env_file: tool.env, volumes: ["share:/s"]}
            volumes: {share: {driver_opts: {type: cifs, device: //nas/s, o: "password=${SHARE}"}}}
            secrets:
              file: {file: key.txt}
              variable: {environment: TOKEN}
              inline: {content: "a ${INLINE}"}
            """
        let files = [
            ".env": "HOST=db\nURL=db://${HOST}/$$x\nSPARE=hush-${TOKEN}", "key.txt": "hush", "tool.env": "A=hush",
            "web.env": "LINE=${IN_LINE}", "base.yml": "services: {base: {image: 'web:${TAG}'}}",
            "sub/compose.yml": "services: {db: {image: 'db:${DB_TAG}', environment: [OWN]}}",
            "sub/.env": "DB_TAG=3\nOWN='a\"b\\c $d'\nOTHER=hush",
        ]
        var shell = ["BARE": "1", "TAG": "2", "IN_LINE": "4"]
        for name in ["BUILD", "INACTIVE", "SHARE", "TOKEN", "INLINE", "UNUSED"] { shell[name] = "hush" }
        let (plan, kept) = try deployed(text, shell: shell, files: files)
        #expect(kept.files.keys.map(kept.name).sorted() == ["base.yml", "compose.yml", "sub/compose.yml", "web.env"])
        #expect(!String(describing: kept).contains("hush") && !kept.environmentFile.contains("BUILD"))
        try expectSame(plan, from: kept)
        #expect(
            refusal(of: kept, editedTo: text.replacing("BARE", with: "TOKEN")).contains("not keep the value of TOKEN"))
        #expect(
            refusal(of: kept, editedTo: text.replacing("a ${INLINE}", with: "b ${INLINE}")).contains("not keep INLINE"))
    }

    @Test func aStoredVariableReachesTheLinesThatUseIt() throws {
        let text = "services: {web: {image: web, environment: [URL], command: '${PW}'}}"
        let (_, kept) = try deployed(text, files: [".env": "URL=db://${PW}"], stored: StoredVariables(["PW": "old"]))
        let container = try kept.load(stack: "app", stored: StoredVariables(["PW": "new"])).plan.services[0].spec.task
            .container
        #expect(container.environment == ["URL=db://new"] && container.arguments == ["new"])
    }

    @Test func aKeptValueThatOverridesAStoredOneIsNamed() throws {
        let kept = try deployed("services: {web: {image: 'web:$TAG'}}", shell: ["TAG": "1"]).kept
        let plan = try kept.load(stack: "app", stored: StoredVariables(["TAG": "2"])).plan
        #expect(plan.services[0].spec.task.container.image == "web:1")
        #expect(plan.warnings.contains { $0.message.hasSuffix("a kept value overrides these stored variables: TAG") })
    }

    @Test func anEditOfDotEnvReachesItsVariables() throws {
        let text = "services: {web: {image: 'web:$TAG', command: '$URL $OWN', env_file: .env}}"
        let lines = "TAG=1\nURL=db://${HOST}\nOWN=file\nSPARE=x"
        var (plan, kept) = try deployed(text, shell: ["HOST": "h", "OWN": "shell"], files: [".env": lines])
        try expectSame(plan, from: kept)
        kept.files["/srv/stack/.env"] = Array(lines.replacing("=1", with: "=2").replacing("db:", with: "pg:").utf8)
        kept.files["/srv/stack/compose.yml"] = Array(text.replacing("$OWN", with: "$OWN $SPARE").utf8)
        plan = try kept.load(stack: "app", stored: StoredVariables()).plan
        let container = plan.services[0].spec.task.container
        #expect(container.image == "web:2" && container.arguments == ["pg://h", "shell", "x"])
        #expect(container.environment == ["OWN=file", "SPARE=x", "TAG=2", "URL=pg://h"])
    }

    @Test func decryptedValuesAreApartFromWhatIsStored() throws {
        let text = """
            services: {web: {image: web, environment: ["URL=db://${PW}"], env_file: web.env, configs: [conf]}}
            configs: {conf: {content: "pw ${PW}"}}
            """
        let (plan, kept) = try deployed(text, files: [".env": "!PW=hunter2", "web.env": "!KEY=hunter3"])
        #expect(!String(describing: (kept.values, kept.notes)).contains("hunter"))
        try expectSame(plan, from: kept)
    }

    @Test(arguments: [
        "services: {web: {image: web, env_file: /etc/passwd}}",
        "services: {web: {image: web, label_file: /etc/passwd}}",
        "include: [/etc/passwd]", "include: [{path: compose.yml, env_file: /etc/passwd}]",
        "services: {web: {extends: {file: /etc/passwd, service: a}}}",
    ])
    func noFileOfTheReaderIsRead(text: String) throws {
        let kept = try deployed("services: {web: {image: web}}").kept
        #expect(refusal(of: kept, editedTo: text).contains("not among the stack's kept files"))
    }

    @Test func noSecretOrVariableOfTheReaderIsRead() throws {
        var kept = try deployed("services: {web: {image: web}}").kept
        #expect(refusal(of: kept, editedTo: "secrets: {a: {file: /etc/passwd}}").contains("does not keep"))
        #expect(
            refusal(of: kept, editedTo: "services: {web: {image: web, volumes: ['~:/h']}}").contains("HOME is not set"))
        kept.files["/srv/stack/compose.yml"] = Array("services: {web: {image: web, environment: [PATH, A=$PATH]}}".utf8)
        let plan = try kept.load(stack: "app", stored: StoredVariables()).plan
        #expect(plan.services[0].spec.task.container.environment == ["A=", "PATH"])
    }

    @Test func aDeployersStoredVariableStaysUntrusted() throws {
        let text = "services: {web: {image: 'web:${TAG}'}}"
        let kept = try deployed(text, files: [".env": "TAG=v${N}"], stored: StoredVariables(["N": "1"])).kept
        let error = #expect(throws: ComposeError.self) {
            try kept.load(stack: "app", stored: StoredVariables(["N": "2"], untrusted: ["N"]))
        }
        #expect(error?.message.hasPrefix("a deployer has stored N") == true)
    }
}
