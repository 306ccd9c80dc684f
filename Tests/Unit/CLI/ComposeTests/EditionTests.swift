import ClusterModel
import Compose
import Testing

@Suite struct EditionTests {
    private let line = "x-swarm-edition: 2027\n"

    static let misspelt: [(String, String)] = [
        (webFile("enviroment: {A: b}"), "did you mean environment?"),
        (webFile("enviroment:"), "did you mean environment?"),
        (webFile("userns: auto"), "did you mean userns_mode?"),
        (webFile("replicas: 2"), "it belongs below deploy"),
        (webFile("deploy: {update_config: {oder: start-first}}"), "did you mean order?"),
        (webFile("ports: [{target: 80, publised: 80}]"), "did you mean published?"),
        (webFile("x-htpp: shop.test"), "the service's key x-http?"),
        (webFile("x-standby: 30s"), "it belongs to a volume"),
        (webFile("traefik.enable: true"), "begin it with x-"),
        (webFile("colour: blue"), "begin it with x-"),
        (webFile("") + "volumes: {data: {externel: true}}", "did you mean external?"),
        (webFile("") + "volumes: {my.data: {externel: true}}", "did you mean external?"),
        (webFile("") + "netwroks: {back: {}}", "did you mean networks?"),
        (webFile("") + "x-ship-file: true", "did you mean x-ship-files?"),
    ]

    @Test(arguments: misspelt) func aMisspeltKeyIsAnErrorOnlyWithTheEdition(text: String, advice: String) throws {
        #expect(try !warnings(text).isEmpty)
        let error = fault(line + text)
        #expect(error.contains(advice) && error.contains("an error with x-swarm-edition: 2027"))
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
        let spec = try load(line + webFile(keys)).services[0].spec
        #expect((spec.update.order == .startFirst) == startsFirst && spec.rollback.order == spec.update.order)
        #expect((spec.labels[UpdateOrder.fallbackLabel] != nil) == startsFirst)
        #expect(spec.task.container.labels[FirstAnswer.label] == request)
        #expect(spec.labels[OwnLabel.keepVisitors.name] == nil)
        let plain = try load(webFile(keys)).services[0].spec
        #expect(plain.update.order == .stopFirst && plain.task.container.labels[FirstAnswer.label] == nil)
    }

    @Test func theLabelForVisitorsOfAPortNamesItsReplacement() throws {
        let found = try warnings(line + webFile("deploy: {labels: [swarm.stack.keep-visitors=true]}"))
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
        let printed = try reader.merge(files).text.split(separator: "\n").filter { !$0.hasPrefix("x-swarm-edition") }
        #expect(containment(try load(printed.joined(separator: "\n"))) == expected)
    }

    @Test func containmentNeedsTheEdition() throws {
        #expect(containment(try load(webFile(""))) == "host 0 any")
    }

    @Test(arguments: [
        "runtime: runsc", "isolation: hyperv", "security_opt: [seccomp=none.json]", "security_opt: ['label:type:a_t']",
    ])
    func aMissingSandboxIsAnErrorOnlyWithTheEdition(keys: String) throws {
        #expect(try warnings(webFile(keys)).count == 1)
        #expect(fault(line + webFile(keys)).contains("does not start without it"))
    }

    @Test func aRuntimeThatIsNoSandboxStaysAWarning() throws {
        #expect(try warnings(line + webFile("runtime: nvidia")).count == 1)
    }

    @Test func ownAndUnsupportedKeysPass() throws {
        let text = line + "x-defaults: {a: b}\n" + webFile("x-team: shop\ncredential_spec: {file: a.json}")
        #expect(try warnings(text).count == 1)
    }

    @Test func theErrorNamesTheOtherPlaces() {
        let error = fault(line + webFile("comand: a"), "services: {web: {lables: [a=b]}}")
        #expect(error.hasPrefix("compose.yml:5:5: ") && error.hasSuffix("more at second.yml:1)"))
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
        #expect(fault(line + main, files: ["/part.yml": part]).contains("did you mean command?"))
        #expect(fault(line + main, files: ["/part.yml": "servces: {}"]).contains("did you mean services?"))
    }

    @Test func theOptionCountsAndIsPrinted() throws {
        var reader = loader(stack: "app", environment: [:], files: [:])
        reader.edition = .year2027
        let printed = try reader.merge(composeFiles([webFile("")])).text
        #expect(fault(printed, webFile("comand: a")).contains("did you mean command?"))
    }
}
