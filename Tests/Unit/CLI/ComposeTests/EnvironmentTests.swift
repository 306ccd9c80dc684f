import ClusterModel
import Compose
import Testing

/// Where variables come from: the caller, `.env`, `env_file`, `label_file`.
@Suite struct EnvironmentTests {
    /// Like Docker's `-e KEY`: a name without a value unsets the image's value.
    @Test func printedFilesNeedNeitherEnvFilesNorTheirVariables() throws {
        let text = webFile(
            "env_file: [a.env, {path: none, required: false}]\nenvironment: [B=own, UNSET]\nlabel_file: a.env")
        let files = ["/srv/stack/a.env": "A=db://${PW}@db\nB=1\nC='$x=\n'\nD=010\n"]
        let printed = try loader(environment: ["PW": "se$cret"], files: files).mergedText(composeFiles([text]))
        let direct = try load(text, environment: ["PW": "se$cret"], files: files)
        #expect(try load(printed).services == direct.services, "\(printed)")
        #expect(try loader().mergedText(composeFiles([text])).contains("env_file"))
    }

    @Test func aVariableWithoutAValueIsUnsetInTheContainer() throws {
        let text = webFile("env_file: a.env\nenvironment: [KEY, SET, EMPTY=, FILE]")
        let plan = try load(text, environment: ["SET": "1"], files: ["/srv/stack/a.env": "FILE=f\nOTHER=o"])
        #expect(plan.services.first?.spec.task.container.environment == ["EMPTY=", "FILE", "KEY", "OTHER=o", "SET=1"])
    }

    /// The syntax used by the env files of Immich, Bitwarden and others, and by PEM keys.
    @Test(arguments: ["a.env", "[a.env]", "[{path: a.env}]"])
    func filesAreReadAsComposeDoes(names: String) throws {
        let file = """
            SITE=db
            PLAN=basic # cheapest
            HOST=${SITE}.$ZONE
            COLOR=#ff0000
            CERT="first
            second"
            NEXT='$1'
            HASH=$2y$05$oZcj
            """
        let plan = try load(
            webFile("env_file: \(names)\nenvironment: {ZONE: local}"), files: ["/srv/stack/a.env": file])
        #expect(
            plan.services.first?.spec.task.container.environment == [
                "CERT=first\nsecond", "COLOR=#ff0000", "HASH=$2y$05$oZcj", "HOST=db.local", "NEXT=$1", "PLAN=basic",
                "SITE=db", "ZONE=local",
            ])
        #expect(plan.warnings.isEmpty)
        let open = fault(webFile("env_file: \(names)"), files: ["/srv/stack/a.env": "A=1\nCERT=\"first"])
        #expect(open == "a.env:2:6: the quote is not closed")
    }

    @Test func theLongEnvFileSyntaxSetsFormatAndRequired() throws {
        let files = ["/srv/stack/a.env": "A='a b'\nB=$A-$HOME # c\nHOME\n", "/srv/stack/raw.env": "C='c'\nD=$A\n"]
        let text = webFile(
            "env_file:\n- {path: a.env}\n- {path: raw.env, format: raw}\n- {path: none.env, required: false}")
        let plan = try load(text, environment: ["HOME": "/root"], files: files)
        #expect(
            plan.services.first?.spec.task.container.environment == [
                "A=a b", "B=a b-/root", "C='c'", "D=$A", "HOME=/root",
            ])
        #expect(plan.warnings.isEmpty)
        #expect(
            fault(webFile("env_file: [{path: a.env, format: xml}]"), files: files)
                == "compose.yml:4:38: services.web.env_file[0].format must be one of raw, not \"xml\"")
    }

    @Test func labelsComeFromFilesToo() throws {
        let files = ["/srv/stack/a.labels": "com.example.a=\"1 2\"\ncom.example.b=1\n", "/srv/stack/b.labels": "c=3"]
        let plan = try load(
            webFile("label_file: [a.labels, b.labels]\nlabels: {com.example.b: 2}"), files: files)
        let labels = plan.services.first?.spec.task.container.labels.filter { $0.key != "com.docker.stack.namespace" }
        #expect(labels == ["com.example.a": "1 2", "com.example.b": "2", "c": "3"])
        #expect(
            try load(webFile("label_file: b.labels"), files: files).services.first?.spec.task.container.labels["c"]
                == "3")
    }

    private func withDotEnvironment(_ text: String?, _ own: [String: String] = [:]) throws -> ComposeLoader {
        var result = loader(environment: own, files: text.map { ["/srv/stack/.env": $0] } ?? [:])
        try result.addEnvironment(beside: "compose.yml")
        return result
    }

    @Test func theDotEnvNextToTheFirstFileIsRead() throws {
        let loader = try withDotEnvironment("TAG=7\nHOST=file\nCOMPOSE_PROFILES=more\n", ["HOST": "own"])
        let text = "services: {web: {image: \"web:$TAG\", hostname: $HOST, profiles: [more]}}"
        let container = try #require(try loader.load(composeFiles([text])).services.first).spec.task.container
        #expect(container.image == "web:7" && container.hostname == "own")
        #expect(try withDotEnvironment(nil, ["A": "1"]).environment == ["A": "1"])
    }

    /// The `.env` file may have been written for another program.
    @Test func anErrorInDotEnvIsOnlyAWarning() throws {
        let loader = try withDotEnvironment("A=1\nnot a name=2\nB=$NONE\nC='open\n")
        #expect(loader.environment == ["A": "1", "B": ""])
        #expect(
            try loader.load(composeFiles([webFile("")])).warnings.map(\.description) == [
                ".env:2: \"not …\" is not a variable's name; write KEY=VALUE; the line is ignored",
                ".env:3: the variable NONE is not set and replaced by nothing; single quotes keep a $ as it is",
                ".env:4: the quote is not closed; the line is ignored",
            ])
    }

    @Test func aDirectoryNamedDotEnvIsIgnored() throws {
        var loader = ComposeLoader(stack: "app", environment: [:], folder: "/srv") { _ in throw UnreadableFile.isFolder
        }
        try loader.addEnvironment(beside: "compose.yml")
        #expect(try loader.load(composeFiles([webFile("")])).warnings.isEmpty)
        let warnings = try loader.load(composeFiles(["secrets: {s: {file: ./s}}"])).warnings
        #expect(warnings.map { "\($0)".contains("is a folder, so it is bound") } == [true])
    }
}
