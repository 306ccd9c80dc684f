import ClusterModel
import Compose
import Testing

@Suite struct DefaultsTests {
    private let line = "x-swarm-edition: 2027\n"

    static let misspelt: [(String, String)] = [
        (webFile("enviroment: {A: b}"), "did you mean environment?"),
        (webFile("enviroment:"), "did you mean environment?"),
        (webFile("userns: auto"), "did you mean userns_mode?"),
        (webFile("replicas: 2"), "it belongs below deploy"),
        (webFile("deploy: {update_config: {oder: start-first}}"), "did you mean order?"),
        (webFile("ports: [{target: 80, publised: 80}]"), "did you mean published?"),
        (webFile("x-htpp: shop.test"), "the service's key x-http?"),
        (webFile("x-egres: none"), "the service's key x-egress?"),
        (webFile("x-shcedule: '@daily'"), "the service's key x-schedule?"),
        (webFile("x-predeploy: migrate"), "the service's key x-pre-deploy?"),
        (webFile("") + "volumes: {data: {x-bakup: {before: dump}}}", "did you mean x-backup?"),
        (webFile("x-standby: 30s"), "it belongs to a volume"),
        (webFile("traefik.enable: true"), "begin it with x-"),
        (webFile("colour: blue"), "begin it with x-"),
        (webFile("") + "volumes: {data: {externel: true}}", "did you mean external?"),
        (webFile("") + "volumes: {my.data: {externel: true}}", "did you mean external?"),
        (webFile("") + "netwroks: {back: {}}", "did you mean networks?"),
        (webFile("") + "x-ship-file: true", "did you mean x-ship-files?"),
        (webFile("x-swarm-default: false"), "the service's key x-swarm-defaults?"),
        (webFile("x-swarm-defualts: false"), "the service's key x-swarm-defaults?"),
        (webFile("x-swarm-defaults: flase"), "it takes true or false"),
        (webFile("") + "x-swarm-defaults: false", "x-swarm-defaults belongs to each service"),
        (webFile("x-slep: 5m"), "the service's key x-sleep?"),
        (webFile("volumes_from: [db]"), "declare the volumes under volumes"),
    ]

    private func refusals(_ text: String, files: [String: String] = [:]) throws -> String {
        try load(text, files: files).refusedKeys.map(\.error.description).joined(separator: "\n")
    }

    @Test(arguments: misspelt) func aMisspeltKeyIsRefused(text: String, advice: String) throws {
        #expect(try !warnings(text).isEmpty)
        #expect(try refusals(text).contains(advice))
    }

    @Test(arguments: [
        webFile("x-ingress: shop.test"), webFile("x-https: true"), webFile("x-scheduler: cron"),
        webFile("x-sheep: dolly"), webFile("x-backup: daily"), webFile("") + "volumes: {data: {x-backups: daily}}",
    ])
    func aSimilarKeyOfOthersIsOnlyAWarning(text: String) throws {
        #expect(try !warnings(text).isEmpty)
        #expect(try refusals(text).isEmpty)
    }

    @Test(arguments: ["x-swarm-defaults: &common {init: true}\n", "x-swarm-defaults: &off false\n"])
    func aTemplateMayHaveTheNameOfTheKey(template: String) throws {
        #expect(try warnings(template + webFile("x-swarm-defaults: false")).isEmpty)
    }

    @Test(arguments: ["enviroment: {A: b}", "runtime: runsc", "volumes_from: [db]"])
    func theWarningOfARefusedKeyWaits(key: String) throws {
        let plan = try load(webFile("mac_address: web\n" + key))
        #expect(plan.earlyWarnings.map(\.message) == ["services.web.mac_address is not supported and ignored"])
        #expect(plan.refusedKeyWarnings.count == 1)
    }

    @Test func rebalancingCanBeDeclinedAlone() throws {
        #expect(try web("deploy: {replicas: 2}").spec.hasDefaultRebalance)
        let labels = try web("deploy: {replicas: 2}\nx-rebalance: false").spec.labels
        #expect(labels[Rebalance.label] == nil && labels[SlotHomes.label] == nil)
    }

    /// A service's keys, whether it starts first, and its first request.
    static let webServices: [(String, Bool, String?)] = [
        ("init: true", false, nil), ("ports: ['80:80']", true, nil), ("x-http: shop.test", true, "shop.test/"),
        ("x-http: {host: shop.test, port: 81, path: /api}\nlabels: [a=b]", true, "shop.test:81/api/"),
        ("x-http: {host: shop.test, path: /api, strip_path: true}", true, "shop.test/"),
        ("x-http: {host: shop.test, protocol: grpc}", true, nil),
        ("x-http: shop.test\nx-readiness: {tcp: 80}", true, nil),
        ("x-http: shop.test\nvolumes: ['/srv:/srv']", false, "shop.test/"),
        ("ports: ['80:80']\nvolumes: ['/srv:/srv:ro']\ntmpfs: /tmp", true, nil),
        ("ports: ['80:80']\ndevices: [/dev/fuse]", false, nil),
        ("ports: [{target: 80, published: 80, mode: host}]", false, nil),
        ("ports: ['80:80']\ndeploy: {update_config: {order: stop-first}}", false, nil),
    ]

    @Test(arguments: webServices) func webServicesAreGuarded(keys: String, startsFirst: Bool, request: String?) throws {
        let spec = try web(keys).spec
        #expect((spec.update.order == .startFirst) == startsFirst && spec.rollback.order == spec.update.order)
        #expect((spec.labels[UpdateOrder.fallbackLabel] != nil) == startsFirst)
        #expect(spec.task.container.labels[FirstAnswer.label] == request)
        #expect(spec.labels[OwnLabel.keepVisitors.name] == nil)
        let plain = try web(keys + "\nx-swarm-defaults: false").spec
        #expect(plain.update.order == .stopFirst && plain.task.container.labels[FirstAnswer.label] == nil)
    }

    @Test func theLabelForVisitorsOfAPortNamesItsReplacement() throws {
        let found = try warnings(webFile("deploy: {labels: [swarm.stack.keep-visitors=true]}"))
        #expect(found.count == 1 && "\(found)".contains("set x-readiness"))
    }

    /// A service's keys, and its user namespace, limit on processes and way out.
    static let contained: [(String, String)] = [
        ("init: true", "preferred 4096 no-metadata"), ("userns_mode: auto", "required 4096 no-metadata"),
        ("userns_mode: host\npids_limit: -1\nx-egress: any", "host 0 any"),
        ("deploy: {resources: {limits: {pids: 9}}}\nlabels: [swarm.egress=public]", "preferred 9 public"),
        ("network_mode: host", "preferred 4096 any"), ("networks: [lan]", "preferred 4096 any"),
    ]

    private func containment(_ plan: StackPlan) -> String {
        let task = plan.services[0].spec.task
        return "\(task.container.userNamespace) \(task.limits.pids) \(task.container.egress?.description ?? "any")"
    }

    @Test(arguments: contained) func servicesAreContained(keys: String, expected: String) throws {
        var reader = loader(stack: "app", environment: [:], files: [:])
        reader.macvlanNetworks = ["lan"]
        let files = composeFiles([line + webFile(keys) + "\nnetworks: {lan: {external: true}}"])
        #expect(containment(try reader.load(files)) == expected)
        #expect(containment(try reader.load(composeFiles([try reader.merge(files).text]))) == expected)
    }

    @Test func containmentNeedsTheEdition() throws {
        #expect(containment(try load(webFile(""))) == "host 0 any")
        #expect(containment(try load(line + webFile("x-swarm-defaults: false"))) == "host 0 any")
    }

    @Test(arguments: [
        "runtime: runsc", "isolation: hyperv", "security_opt: [seccomp=none.json]", "security_opt: ['label:type:a_t']",
    ])
    func aMissingSandboxIsRefused(keys: String) throws {
        #expect(try warnings(webFile(keys)).count == 1)
        #expect(try refusals(webFile(keys)).contains("does not start without it"))
    }

    @Test func aRuntimeThatIsNoSandboxStaysAWarning() throws {
        #expect(try warnings(webFile("runtime: crun")).count == 1)
        #expect(try refusals(webFile("runtime: crun")).isEmpty)
    }

    @Test func ownAndUnsupportedKeysPass() throws {
        let text = "x-defaults: {a: b}\n" + webFile("x-team: shop\ncredential_spec: {file: a.json}")
        #expect(try warnings(text).count == 1)
        #expect(try refusals(text).isEmpty)
    }

    @Test(arguments: ["2026", "2028", "true", "''"]) func anUnknownYearIsRefused(year: String) {
        #expect(fault("x-swarm-edition: \(year)\n" + webFile("")).contains("write 2027"))
    }

    @Test func aMisspeltOrMisplacedEditionIsAHint() throws {
        for text in ["x-swarm-editon: 2027\n" + webFile(""), webFile(line)] {
            #expect(try load(text).warnings.map(\.cause) == [.hint])
        }
    }

    @Test func anIncludedFileGetsTheEditionButDoesNotSetIt() throws {
        let (main, part) = ("include: [/part.yml]\n", webFile("comand: a"))
        #expect(try load(main, files: ["/part.yml": line + part]).warnings.map(\.cause) == [.hint, .setting])
        #expect(containment(try load(line + main, files: ["/part.yml": part])) == "preferred 4096 no-metadata")
        #expect(try refusals(main, files: ["/part.yml": part]).contains("did you mean command?"))
        #expect(try refusals(main, files: ["/part.yml": "servces: {}"]).contains("did you mean services?"))
    }

    @Test func theOptionCountsAndIsPrinted() throws {
        var reader = loader(stack: "app", environment: [:], files: [:])
        reader.edition = .year2027
        #expect(
            containment(try load(try reader.merge(composeFiles([webFile("")])).text)) == "preferred 4096 no-metadata")
    }

    /// As stated values, they would replace the tasks of a service that does not have them yet.
    @Test func noDefaultIsPrinted() throws {
        let text = try loader().mergedText(composeFiles([webFile("x-http: shop.test")]))
        #expect(!text.contains("labels") && !text.contains("start-first") && !text.contains("compress"), "\(text)")
    }

    @Test(arguments: ["", "restart: always", "deploy: {replicas: 1}", "ports: ['80:80']", "x-http: shop.test"])
    func onlyAnUndecidedServiceCompletes(setting: String) throws {
        let expected: RestartCondition = setting.isEmpty ? .onFailure : .any
        #expect(try web(setting, rest: "  zoo: {image: a, restart: always}").spec.task.restart.condition == expected)
        #expect(try web(setting, rest: "  zoo: {image: a}").spec.task.restart == RestartPolicy())
    }
}
