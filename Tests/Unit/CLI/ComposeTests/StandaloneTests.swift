import ClusterModel
import Compose
import Testing

/// Texts without a folder and an environment.
@Suite struct StandaloneTests {
    private func plan(_ text: String) throws(ComposeError) -> StackPlan {
        try ComposeLoader.load(standalone: ComposeFile(name: "compose.yml", bytes: Array(text.utf8)), stack: "app")
    }

    @Test(arguments: [
        (webFile("env_file: [{path: /etc/a, required: false}]"), "4:15: services.web.env_file needs files"),
        (webFile("label_file: a"), "4:17: services.web.label_file needs files"),
        (webFile("build: ."), "4:12: services.web.build needs files"),
        (webFile("extends: {file: a, service: b}"), "4:21: services.web.extends.file needs files"),
        (webFile("security_opt: [seccomp=/a]"), "4:20: services.web.security_opt[0] needs files"),
        (webFile("volumes: [\"./a:/a\"]"), "4:15: services.web.volumes[0] is a relative path"),
        (webFile("volumes: [\"~/a:/a\"]"), "4:15: services.web.volumes[0] is a relative path"),
        (webFile("volumes: [{source: a, type: bind}]"), "4:24: services.web.volumes[0].source is a relative path"),
        (webFile("user: $PATH"), "4:11: services.web.user uses the variable PATH"),
        (webFile("x-pre-deploy: {environment: [A]}"), "4:34: services.web.x-pre-deploy.environment[0] takes its value"),
        ("include: [a]", "1:10: include needs files"),
        ("secrets: {a: {file: /a}}", "1:21: secrets.a.file needs files"),
        ("configs: {a: {environment: A}}", "1:28: configs.a.environment needs a variable"),
        ("volumes: {a: {driver_opts: {device: a, o: bind}}}", "1:37: volumes.a.driver_opts.device is a relative path"),
    ])
    func whatNeedsTheReadersMachineIsRefused(text: String, fault: String) {
        let error = #expect(throws: ComposeError.self) { try plan(text) }
        #expect(error?.description.hasPrefix("compose.yml:" + fault) == true, "\(String(describing: error))")
    }

    @Test func defaultsAbsolutePathsAndOwnServicesAreAccepted() throws {
        let text = """
            services:
              base: {image: "web:1", volumes: ["/srv:/srv"], security_opt: [seccomp=unconfined]}
              web: {extends: base, environment: ["A=${A:-1}", B=$$2, C=$COMPOSE_PROJECT_NAME]}
            """
        #expect(try plan(text).services.last?.spec.task.container.environment == ["A=1", "B=$2", "C=app"])
    }
}
