import Access
import ClusterModel
import Testing

@Suite struct OutlineTests {
    @Test(arguments: [
        ("traefik.http.middlewares.in.basicauth.users", "ann:x", true),
        ("traefik.http.middlewares.in.basicauth.usersfile", "/run/secrets/users", false),
        ("traefik.http.middlewares.in.headers.customrequestheaders.Authorization", "Bearer x", true),
        ("traefik.http.routers.token-service.rule", "Host(`a.test`)", false),
        ("traefik.http.services.web.loadbalancer.server.port", "80", false), ("caddy.basic_auth.ann", "x", true),
        ("homepage.widget.key", "x", true), ("swarm.http.2.request-headers", "X-Key: x", true),
        ("swarm.http", "a.test", false), ("swarm.readiness.exec", "check x", true), ("note", "ann:$apr1$x$y", true),
        ("note", "rest:https://ann:x@a.test/repository", true), ("note", "https://a.test:8443/@ann", false),
        ("traefik.http.middlewares.cors.headers.accessControlAllowCredentials", "True", false),
        ("backup.encryption_key", "x", true), ("swarm.backup.before", "dump -px", true),
        ("swarm.readiness.http", "80/ready?x", true), ("swarm.readiness.http", "80/ready", false),
    ])
    func labelsWithPasswordsAreHidden(name: String, value: String, isHidden: Bool) {
        #expect([name: value].outline == [name: isHidden ? HiddenLabels.value : value])
    }

    @Test(arguments: [
        ("post_start: login hunter2: exit code 1: not ready: hunter2", "post_start: (hidden)"),
        ("not ready: GET /?hunter2 at port 80: 404 Not Found", "not ready: (hidden)"),
        ("paused: task: unhealthy container (exit 1): hunter2", "paused: task: unhealthy container (exit 1): (hidden)"),
        ("the command before the backup, in db.1: hunter2", "the command before the backup, in db.1: (hidden)"),
        ("not ready yet", "not ready yet"), ("task: non-zero exit (1)", "task: non-zero exit (1)"),
    ])
    func errorsLoseCommandsAndTheirOutput(text: String, shown: String) { #expect(text.withoutCommands == shown) }

    @Test func aStatedQuoteIsHiddenWhateverItsWords() {
        #expect(
            DecryptedSettings().outline(ofError: "the probe says: hunter2", quotedBytes: 9)
                == "the probe says: (hidden)")
    }

    @Test(arguments: [100, 24, 21])
    func aQuoteStaysHiddenInALongerOrCutText(bytes: Int) {
        let text = QuotingText("the dump", quoting: ": hunter2 is wrong").prefixed("it fails: ").cut(to: bytes)
        #expect(text.withoutCommands == "it fails: the dump: (hidden)")
    }

    @Test(arguments: [
        ("the secret shop_pw-0a1b2c3d did not arrive", "the secret shop_pw-hidden did not arrive"),
        ("DELETE /configs/a_b.conf-0a1b2c3d.", "DELETE /configs/a_b.conf-hidden."),
        ("no image a_b:main-0a1b2c3d... é", "no image a_b:main-0a1b2c3d... é"), ("a_b-0a1b2c3d4", "a_b-0a1b2c3d4"),
    ])
    func messagesLoseTheVersionsOfSecrets(text: String, shown: String) { #expect(text.outline == shown) }

    @Test func theServicesListAloneHidesDecryptedSettings() {
        var container = ContainerSpec(image: "web")
        (container.hostname, container.user, container.labels) = ("hunter2", "ann", ["a,b": "hunter2"])
        let list = "deploy.labels.hook,deploy.labels.traefik.rule,hostname,labels.a,b"
        let labels = [DecryptedSettings.label: list, "hook": "hunter2", "traefik.rule": "a.test", "tier": "web"]
        let shown = ServiceSpec(name: "web", labels: labels, task: TaskSpec(container: container)).outline()
        #expect(shown.labels == labels.merging(["hook": HiddenLabels.value]) { $1 })
        #expect(shown.task.container.labels == ["a,b": HiddenLabels.value])
        #expect(shown.task.container.hostname == HiddenLabels.value && shown.task.container.user == "ann")
        #expect(DecryptedSettings(labels).outline(ofError: "bad name hunter2") == HiddenLabels.value)
        #expect(DecryptedSettings([DecryptedSettings.label: "environment.A"]).outline(ofError: "exit 1") == "exit 1")
    }

    @Test func aPluginDoesNotGetThePlaceholderAsItsKey() {
        let kept = [
            "traefik.http.routers.web.middlewares": "Login,login2",
            "traefik.http.middlewares.login2.plugin.geo.country": "fi",
        ]
        let plugin = [
            "traefik.http.middlewares.Login.plugin.jwt.secret": "hunter2",
            "traefik.http.middlewares.Login.plugin.jwt.header": "X-Login",
        ]
        #expect(kept.merging(plugin) { $1 }.outline == kept)
    }

    @Test func probesAndVolumeOptionsAreLeftOut() {
        var container = ContainerSpec(image: "web")
        container.healthcheck = Healthcheck(test: ["CMD", "hunter2"])
        container.readiness = Readiness(.http(.init(port: 80, path: "/?hunter2", headers: ["Key": "hunter2"])))
        let definition = VolumeDefinition(options: ["o": "password=hunter2"])
        container.mounts = [
            Mount(source: .volume(name: "a", copiesImageContent: true, definition: definition), target: "/a")
        ]
        let outline = TaskSpec(container: container).outline(DecryptedSettings()).container
        #expect(outline.healthcheck?.test == [])
        #expect(outline.readiness?.probe == .http(.init(port: 80)))
        #expect(outline.mounts.map(\.source) == [.volume(name: "a", copiesImageContent: true)])
    }
}
