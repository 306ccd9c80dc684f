import ClusterModel
import Testing

@testable import Compose

/// Stored variables and the lines of `.env`.
@Suite struct DotEnvLinesTests {
    private func dotEnv(_ keys: String, before text: String?) -> String? {
        var project = KeptProject(text: "services: {web: {image: web, \(keys)}}", hidden: [:])
        project.files[project.path(of: ".env")] = text.map { Array($0.utf8) }
        let stored = StoredVariables(["PW": "zebra", "PWD": "."])
        _ = project.addDotEnvLines(for: ["PW", "PWD"], stack: "app", stored: stored)
        return project.dotEnvText
    }

    @Test func `A field gets a line if a service reads the file`() {
        #expect(dotEnv("env_file: .env", before: nil) == "PW=${PW}\n")
        #expect(dotEnv("env_file: ./.env", before: "A=1\r\nB=2") == "A=1\r\nB=2\r\nPW=${PW}\r\n")
    }

    @Test func `A field gets no line that is there or that no service would read`() {
        #expect(dotEnv("env_file: .env", before: "PW=old") == "PW=old")
        #expect(dotEnv("env_file: .env", before: "PW\n") == "PW\n")
        #expect(dotEnv("environment: [PW]", before: nil) == nil)
    }

    @Test func `A decrypted line is not deployed with the former value of a stored variable`() throws {
        let text = "services: {web: {image: web, env_file: .env}}"
        let files: [ComposeFile] = [ComposeFile(name: "compose.yml", bytes: Array(text.utf8))]
        var loader = ComposeLoader(stack: "app", environment: [:], folder: "/srv") { _ in
            Array("PW=former-one\nURL=db://${PW}\nLEVEL=info".utf8)
        }
        loader.keptPaths = ["/srv/compose.yml"]
        loader.decrypt = { .opened(DecryptedFile(bytes: $0.file.bytes, salt: [1], publicNames: [])) }
        try loader.addEnvironment(beside: "compose.yml")
        var kept: KeptProject = try #require(try loader.load(files).kept)
        let plan: StackPlan = try kept.load(stack: "app", stored: StoredVariables(["LEVEL": "debug"])).plan
        let lines: [String] = plan.services[0].spec.task.container.environment
        #expect(lines == ["LEVEL=debug", "PW=former-one", "URL=db://former-one"])
        // The managers drop a kept value when its variable is stored.
        kept.values["PW"] = nil
        let error = #expect(throws: ComposeError.self) {
            try kept.load(stack: "app", stored: StoredVariables(["PW": "another"]))
        }
        #expect(error?.message.contains("does not keep the value of URL") == true)
    }
}
