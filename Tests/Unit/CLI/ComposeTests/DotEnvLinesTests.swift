import Testing

@testable import Compose

/// The lines that the editor's fields get in `.env`.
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
}
