import Compose
import Testing

/// The summary of warnings that users see.
@Suite struct SummaryTests {
    private func lines(_ text: String, files: [String: String] = [:]) throws -> [String] {
        WarningSummary.lines(try load(text, files: files).warnings)
    }

    @Test func warningsOfOneKindAreGroupedIntoOneLine() throws {
        let text = """
            services:
              a: {image: "a:${TAG:-1}", mac_address: a, hostname: "$HOST$NAME", environment: [KEY, OTHER]}
              b: {image: b, mac_address: b, hostname: "$HOST"}
              c:
                image: c
                mac_address: c
                runtime: kata
            """
        #expect(
            try lines(text) == [
                "variables that are not set are replaced by nothing, 3 times: HOST compose.yml:2, 3; NAME compose.yml:2",
                "services.*.mac_address is not supported and ignored, 3 times: compose.yml:2, 3, 6",
                "variables without a value here are unset in the containers, 2 times: KEY compose.yml:2; OTHER compose.yml:2",
                "compose.yml:7: services.c.runtime is not supported and ignored",
            ])
    }

    /// The values in env files are often passwords.
    @Test func `Warnings for env files explain how to keep a dollar sign`() throws {
        let file = "A=pa$word\nB='pa$word'\nC=\"x$other\"\n"
        #expect(
            try lines("services: {a: {image: a, hostname: $HOST, env_file: a.env}}", files: ["/srv/stack/a.env": file])
                == [
                    "compose.yml:1: services.a.hostname: the variable HOST is not set and replaced by nothing",
                    "variables that are not set are replaced by nothing (single quotes keep a $ as it is), 2 times: "
                        + "word a.env:1; other a.env:3",
                ])
    }

    @Test func theNumberOfPlacesIsBounded() throws {
        let services = (0..<455).map { "  s\($0): {image: a, mac_address: a}\n" }
        let lines = try lines("services:\n" + services.joined())
        #expect(lines.count == 1 && lines[0].contains("ignored, 455 times: compose.yml:2, 3, "))
        #expect(lines.first?.hasSuffix(", 101 and 355 more") == true)
    }

    @Test(arguments: [
        ("enviroment: {A: 1}", "services.web.enviroment is not supported and ignored; did you mean environment?"),
        ("deploy: {replica: 3}", "services.web.deploy.replica is not supported and ignored; did you mean replicas?"),
        ("portss: [80]", "services.web.portss is not supported and ignored; did you mean ports?"),
        ("cpu: 1", "services.web.cpu is not supported and ignored; did you mean cpus?"),
        ("mac_address: web", "services.web.mac_address is not supported and ignored"),
        ("replicas: 3", "services.web.replicas is not supported and ignored; it belongs below deploy"),
        ("something: 1", "services.web.something is not supported and ignored"),
        // Keys without a value are reported too: a comma starts another key.
        (
            "deploy: {resources: {limits: {memory: 64M, cpus: 0,5}}}",
            "services.web.deploy.resources.limits.5 is not supported and ignored; did you mean cpus: 0.5?"
        ),
        (
            "deploy: {replicas: , replica: }",
            "services.web.deploy.replica is not supported and ignored; did you mean replicas?"
        ),
        (
            "healthcheck: {test: a, intervall: }",
            "services.web.healthcheck.intervall is not supported and ignored; did you mean interval?"
        ),
        (
            "volumes: [{type: bind, source: /a, target: /a, readonly}]",
            "services.web.volumes[0].readonly is not supported and ignored; did you mean read_only?"
        ),
        (
            "x-readiness: {tcp: 80, retires: }",
            "services.web.x-readiness.retires is not supported and ignored; did you mean retries?"
        ),
    ])
    func misspeltKeysAreNamedWithTheRightOne(lines: String, message: String) throws {
        #expect(try warnings(webFile(lines)) == ["compose.yml:4: " + message])
    }

    @Test(arguments: [
        ("deploy: {replicas: \"${N}\"}", "not \"\": the variable N is not set"),
        ("ports: [\"${N}:80:${M}\"]", "not \":80:\": the variables N and M are not set"),
        ("deploy: {resources: {limits: {memory: $N}}}", "not \"\": the variable N is not set"),
        ("deploy: {placement: {constraints: [\"node.id == ${N}\"]}}", ": the variable N is not set"),
        ("volumes: [\"${N}:/data\"]", "not \":/data\": the variable N is not set"),
    ])
    func aFaultNamesTheVariableThatIsNotSet(lines: String, end: String) {
        #expect(fault(webFile(lines)).hasSuffix(end), "\(fault(webFile(lines)))")
    }

    @Test func anImageWithoutItsTagIsRefused() {
        #expect(
            fault("services: {web: {image: \"web:${TAG}\"}}")
                == "compose.yml:1:25: services.web.image \"web:\" is not an image's name: the variable TAG is not set")
        for image in ["web:", "a//b", "/web", "web@", ":1"] {
            #expect(fault("services: {web: {image: \"\(image)\"}}").hasSuffix("is not an image's name"))
        }
        for image in ["[::1]:5000/a/web:1@sha256:00", "localhost/web:V1", "Host/web", "host:5000/web"] {
            #expect(fault("services: {web: {image: \"\(image)\"}}") == "no error")
        }
        #expect(fault("services: {web: {image: \"web:1:2\"}}").hasSuffix("is not an image's name: it has two tags"))
        for image in ["Web", "Web:1", "team/Web", "host:5000/Web:1"] {
            #expect(fault("services: {web: {image: \"\(image)\"}}").hasSuffix("must be in lower case"))
        }
    }
}
