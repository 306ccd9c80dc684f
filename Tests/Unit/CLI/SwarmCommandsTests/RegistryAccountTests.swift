import Foundation
import Testing

@testable import StackClient
@testable import SwarmClient

@Suite struct RegistryAccountTests {
    /// - Parameter helper: the script for a program `docker-credential-test`.
    private func find(_ image: String, in json: String, helper: String? = nil) throws -> RegistryAccount? {
        try inFolder(json, helper) { try RegistryAccount.find(for: image, environment: $0) }
    }

    /// Runs `body` with the environment of a user who has this `config.json`.
    private func inFolder<Value>(
        _ json: String, _ helper: String?, _ body: (_ environment: [String: String]) throws -> Value
    ) throws -> Value {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try json.write(to: folder.appendingPathComponent("config.json"), atomically: true, encoding: .utf8)
        if let helper {
            try ScriptFile.write(
                "#!/bin/sh\n\(helper)", to: folder.appendingPathComponent("docker-credential-test").path)
        }
        return try body(["DOCKER_CONFIG": folder.path, "PATH": "/nowhere:\(folder.path)"])
    }

    @Test func theRegistryIsTheHostOfTheName() {
        #expect(RegistryAccount.registry(of: "web:1") == "docker.io")
        #expect(RegistryAccount.registry(of: "team/web") == "docker.io")
        #expect(RegistryAccount.registry(of: "registry:5000/team/web:1") == "registry:5000")
        #expect(RegistryAccount.registry(of: "localhost/web") == "localhost")
    }

    @Test func anAccountIsFoundAsDockerLoginLeftIt() throws {
        let auth = Data("ann:a:b".utf8).base64EncodedString()
        let json =
            #"{"auths": {"registry:5000": {"auth": "\#(auth)"}, "https://index.docker.io/v1/": {"auth": "\#(auth)"}}}"#
        #expect(try find("registry:5000/web", in: json) == RegistryAccount(username: "ann", password: "a:b"))
        #expect(try find("web", in: json)?.username == "ann")
        #expect(try find("other:5000/web", in: json) == nil)
    }

    @Test func aCredentialHelperIsQueried() throws {
        let store = #"{"auths": {"registry:5000": {}}, "credsStore": "test"}"#
        let answer = #"read name; echo "{\"ServerURL\":\"$name\",\"Username\":\"$name\",\"Secret\":\"s\"}""#
        #expect(
            try find("registry:5000/web", in: store, helper: answer)
                == RegistryAccount(username: "registry:5000", password: "s"))
        let one = #"{"credHelpers": {"https://index.docker.io/v1/": "test"}}"#
        #expect(try find("web", in: one, helper: answer)?.username == "https://index.docker.io/v1/")
        #expect(try find("other:5000/web", in: one, helper: answer) == nil)
        let unknown = "echo credentials not found in native keychain; exit 1"
        #expect(try find("registry:5000/web", in: store, helper: unknown) == nil)
        let failure = #expect(throws: CommandFailure.self) {
            try find("registry:5000/web", in: store, helper: "echo locked; exit 1")
        }
        #expect(failure?.message.hasSuffix("locked") == true)
        let odd = #expect(throws: CommandFailure.self) {
            try find("registry:5000/web", in: store, helper: #"echo '{"Secret":"hidden"}'"#)
        }
        #expect(odd?.message.contains("hidden") == false)
    }

    /// The file has a token that was stored before the helper was configured, and has since expired.
    @Test func aHelperProgramWinsOverTheFile() throws {
        let auth = Data("old:token".utf8).base64EncodedString()
        let answer = #"read name; echo "{\"Username\":\"new\",\"Secret\":\"s\"}""#
        for helpers in [#""credHelpers": {"registry:5000": "test"}"#, #""credsStore": "test""#] {
            let json = #"{"auths": {"registry:5000": {"auth": "\#(auth)"}}, \#(helpers)}"#
            #expect(try find("registry:5000/web", in: json, helper: answer)?.username == "new")
            // As in Docker's client, the file is the fallback if the helper has no credentials or fails.
            for other in ["echo credentials not found in native keychain; exit 1", "echo locked; exit 1", nil] {
                #expect(try find("registry:5000/web", in: json, helper: other)?.username == "old")
            }
        }
    }

    /// An account in the file would be hidden by the helper's.
    @Test(arguments: [
        ("https://index.docker.io/v1/", "docker.io"), ("index.docker.io", "docker.io"),
        ("https://registry:5000/v1/", "registry:5000"), ("registry:5000", "registry:5000"),
    ])
    func loginFindsAHelperProgramUnderEachFormOfItsKey(key: String, registry: String) throws {
        let account = RegistryAccount(username: "ann", password: "a")
        var file = try inFolder(#"{"credHelpers": {"\#(key)": "test"}}"#, nil) { try DockerConfigFile(environment: $0) }
        let failure = #expect(throws: CommandFailure.self) { try file.keep(account, at: registry) }
        #expect(failure?.message.contains("docker-credential-test") == true)
        try file.keep(account, at: "other:5000")
    }

    /// GitLab's jobs set `DOCKER_AUTH_CONFIG`.
    @Test func accountsComeFromTheVariableFirst() throws {
        let (file, variable) = (Data("file:a".utf8).base64EncodedString(), Data("ci:b".utf8).base64EncodedString())
        let json = #"{"auths": {"registry:5000": {"auth": "\#(file)"}, "other:5000": {"auth": "\#(file)"}}}"#
        let given = #"{"auths": {"https://registry:5000/v1/": {"auth": "\#(variable)"}}}"#
        try inFolder(json, nil) { (environment) throws in
            let environment = environment.merging(["DOCKER_AUTH_CONFIG": given]) { $1 }
            func user(_ image: String) throws -> String? {
                try RegistryAccount.find(for: image, environment: environment)?.username
            }
            #expect(try user("registry:5000/web") == "ci")
            #expect(try user("other:5000/web") == "file")
            #expect(try user("web") == nil)
            #expect(try KnownAccounts(environment: environment)?.all().count == 2)
        }
        let alone = ["DOCKER_CONFIG": "/nowhere", "DOCKER_AUTH_CONFIG": given]
        #expect(try RegistryAccount.find(for: "registry:5000/web", environment: alone)?.password == "b")
        #expect(try RegistryAccount.find(for: "web", environment: ["DOCKER_AUTH_CONFIG": "/tmp/file"]) == nil)
    }

    /// With a credential store already configured, `docker login` leaves no entry in `config.json`.
    @Test func theCredentialStoreIsQueriedForRegistriesMissingFromTheFile() throws {
        let store = #"{"credsStore": "test"}"#
        let answer = #"read name; echo "{\"Username\":\"$name\",\"Secret\":\"s\"}""#
        #expect(try find("registry:5000/web", in: store, helper: answer)?.username == "registry:5000")
        // A public image works even if the helper is missing or locked.
        #expect(try find("web", in: store) == nil)
        #expect(try find("web", in: store, helper: "echo locked; exit 1") == nil)
    }

    @Test func buildsGetCredentialsFromTheFileHelpersAndStore() throws {
        let auth = Data("ann:a".utf8).base64EncodedString()
        let json = """
            {"auths": {"https://index.docker.io/v1/": {"auth": "\(auth)"}, "token:5000": {"identitytoken": "T"}, "gone:5000": {}},
             "credHelpers": {"own:5000": "test", "lost:5000": "missing"}, "credsStore": "test"}
            """
        let helper = """
            if [ "$1" = list ]; then echo '{"stored:5000":"bob"}'; exit; fi
            read name
            case $name in gone*|token*|https*) echo credentials not found in native keychain; exit 1 ;; esac
            echo "{\\"Username\\":\\"bob\\",\\"Secret\\":\\"$name\\"}"
            """
        let headers = try inFolder(json, helper) { try RegistryAccount.headersForBuilds(environment: $0) }
        #expect(headers.map(\.0) == ["X-Registry-Config"])
        let header = try #require(headers.first).1
        let sent = try JSONDecoder().decode(
            [String: [String: String]].self, from: try #require(Data(base64Encoded: header)))
        #expect(
            sent == [
                "docker.io": ["username": "ann", "password": "a"], "token:5000": ["identitytoken": "T"],
                "own:5000": ["username": "bob", "password": "own:5000"],
                "stored:5000": ["username": "bob", "password": "stored:5000"],
            ])
        #expect(try inFolder("[", nil) { try RegistryAccount.headersForBuilds(environment: $0).isEmpty })
    }

    @Test func anIdentityTokenIsSentInsteadOfAPassword() throws {
        let json = #"{"auths": {"registry:5000": {"auth": "PHRva2VuPjo=", "identitytoken": "T"}}}"#
        let account = try #require(try find("registry:5000/web", in: json))
        let header = try #require(Data(base64Encoded: try account.header().1))
        #expect(String(decoding: header, as: UTF8.self) == #"{"identitytoken":"T"}"#)
    }

    @Test func aMissingCredentialHelperIsNamedInTheError() throws {
        let json = #"{"auths": {"registry:5000": {}}, "credsStore": "desktop"}"#
        let failure = #expect(throws: CommandFailure.self) { try find("registry:5000/web", in: json) }
        #expect(failure?.message.contains("docker-credential-desktop") == true)
        #expect(throws: CommandFailure.self) { try find("web", in: "[") }
    }
}
