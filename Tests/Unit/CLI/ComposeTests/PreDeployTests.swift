import ClusterModel
import Compose
import Testing

@Suite struct PreDeployTests {
    @Test func preDeployHooksAreReadInBothForms() throws {
        #expect(
            try web("x-pre-deploy: ./manage migrate 'a b'").preDeploy
                == PreDeploy(command: ["./manage", "migrate", "a b"]))
        let hook = try #require(
            try web(
                "x-pre-deploy: {image: \"migrate:1\", entrypoint: [/run], environment: {A: 1, B: }, timeout: 5m}",
                environment: ["B": "2"]
            ).preDeploy)
        #expect(hook.image == "migrate:1" && hook.entrypoint == ["/run"] && hook.command.isEmpty)
        #expect(hook.environment == ["A=1", "B=2"] && hook.timeout == .seconds(300))
        #expect(try web("x-pre-deploy:").preDeploy == nil)
    }

    /// The values may be secrets, and the title appears in deployment logs.
    @Test(arguments: [
        ("x-pre-deploy: ./migrate --url 'db://app:${PASSWORD}@db'", "./migrate --url 'db://app:${PASSWORD}@db'"),
        ("x-pre-deploy: [./migrate, \"${PASSWORD}\"]", "./migrate ${PASSWORD}"),
        (
            "x-pre-deploy: {image: \"tools:1\", entrypoint: [/run, \"$PASSWORD\"], command: up now}",
            "tools:1 /run $PASSWORD up now"
        ),
        ("x-pre-deploy: [./migrate, up]", "./migrate up"),
    ])
    func theHookTitleHidesVariableValues(lines: String, title: String) throws {
        let hook = try #require(try web(lines, environment: ["PASSWORD": "s3cret"]).preDeploy)
        #expect(hook.title == title)
        #expect((hook.entrypoint + hook.command).joined().contains("s3cret") == lines.contains("PASSWORD"))
    }

    @Test func aLaterFilesCommandTakesThePlaceOfAnEarlierOne() throws {
        let files = [webFile("x-pre-deploy: [migrate, up]"), webFile("x-pre-deploy: [migrate, all]")]
        #expect(try load(files[0], files[1]).services.first?.preDeploy?.command == ["migrate", "all"])
        let maps = files.map { $0.replacing("[migrate", with: "{command: [migrate").replacing("]", with: "]}") }
        #expect(try load(maps[0], maps[1]).services.first?.preDeploy?.command == ["migrate", "all"])
    }

    @Test(arguments: [
        ("x-pre-deploy: {timeout: 5m}", "compose.yml:4:19: services.web.x-pre-deploy has no command"),
        (
            "x-pre-deploy: {run: migrate}",
            "compose.yml:4:20: services.web.x-pre-deploy.run is not one of command, entrypoint, image, environment, timeout"
        ),
    ])
    func invalidHooksAreRejectedWithTheirPosition(lines: String, message: String) {
        #expect(fault(webFile(lines)).hasPrefix(message), "\(fault(webFile(lines)))")
    }
}
