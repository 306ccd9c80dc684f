import Compose
import Testing

/// Errors, with file, line and column.
@Suite struct ErrorTests {
    @Test(arguments: [
        (
            "services:\n  web:\n   image: [a",
            "compose.yml:4:1: not YAML: the [ in line 3 is not closed, or a comma is missing"
        ),
        ("services:\n\tweb: 1", "compose.yml:2:1: not YAML: indent with spaces, not with tabs"),
        ("a: 1\n---\n- b", "compose.yml:3:1: the file must be a map of keys, not a list"),
        ("a: *none", "compose.yml:1:4: not YAML: found undefined alias"),
        (
            "services:\n  web: {image: a}\n  web: {image: b}",
            "compose.yml:2:3: the key \"web\" appears twice in the same map"
        ),
        (
            "services:\n  a: &a {image: a}\n  b: {<<: *a, <<: *a}",
            "compose.yml:3:7: the key \"<<\" appears twice in the same map: write <<: [*one, *other]"
        ),
        ("- a", "compose.yml:1:1: the file must be a map of keys, not a list"),
        ("services: [a]", "compose.yml:1:11: services must be a map of keys, not a list"),
        ("services:\n  web: !custom {image: a}", "compose.yml:2:8: the tag !custom is not supported here"),
        ("services:\n  web:\n    <<: text\n    image: a", "compose.yml:3:9: << must name a map or a list of maps"),
    ])
    func malformedFilesAreRefused(text: String, message: String) {
        #expect(fault(text).hasPrefix(message), "\(fault(text))")
    }

    @Test(arguments: [
        ("build: .", ""),
        ("ports: [\"70000:80\"]", "compose.yml:4:13: services.web.ports[0] must be [[ADDRESS:]PUBLISHED:]TARGET"),
        ("ports: [\"80-81:80-82\"]", "compose.yml:4:13: services.web.ports[0] has ranges of 2 published and 3 target"),
        ("ports: [\"80:80/icmp\"]", "compose.yml:4:13: services.web.ports[0] has the protocol \"icmp\""),
        ("ports: [\"x:80:80\"]", "compose.yml:4:13: services.web.ports[0] has the address \"x\""),
        ("ports: [\"80:80\", \"80:81\"]", "compose.yml:4:22: services.web.ports[1] publishes 80/tcp a second time"),
        ("ports:\n- published: 80", "compose.yml:5:7: services.web.ports[0] has no target"),
        (
            "ports:\n- {target: 0}",
            "compose.yml:5:16: services.web.ports[0].target must be a whole number from 1 to 65535"
        ),
        ("volumes: [data:/data]", "compose.yml:4:15: services.web.volumes[0] names the volume \"data\", which is not"),
        ("volumes: [.:data]", "compose.yml:4:15: services.web.volumes[0] \"data\" is not an absolute path"),
        ("networks: [back]", "compose.yml:4:16: services.web.networks[0]: the network \"back\" is not declared"),
        ("networks: {back: }", "compose.yml:4:16: services.web.networks.back: the network \"back\" is not declared"),
        ("secrets: [key]", "compose.yml:4:15: services.web.secrets[0] names the secret \"key\", which is not declared"),
        ("configs: [{source: key}]", "compose.yml:4:24: services.web.configs[0].source names the config \"key\""),
        ("deploy: {replicas: many}", "compose.yml:4:24: services.web.deploy.replicas must be a whole number from 0"),
        ("deploy: {mode: all}", "compose.yml:4:20: services.web.deploy.mode must be one of replicated, global"),
        (
            "deploy: {placement: {constraints: [node=foo]}}",
            "compose.yml:4:40: services.web.deploy.placement.constraints[0]: constraint \"node=foo\" has no operator"
        ),
        (
            "deploy: {resources: {limits: {memory: lots}}}",
            "compose.yml:4:43: services.web.deploy.resources.limits.memory"
        ),
        (
            "deploy: {update_config: {order: both}}",
            "compose.yml:4:37: services.web.deploy.update_config.order must be one"
        ),
        ("deploy: {update_config: {max_failure_ratio: 2}}", "compose.yml:4:49: services.web.deploy.update_config.max_"),
        ("deploy: text", "compose.yml:4:13: services.web.deploy must be a map of keys, not text"),
        ("healthcheck: {test: [curl, x]}", "compose.yml:4:25: services.web.healthcheck.test must begin with NONE, CMD"),
        ("healthcheck: {interval: 10}", "compose.yml:4:29: services.web.healthcheck.interval must be a duration"),
        ("command: \"a 'b\"", "compose.yml:4:14: services.web.command has a quote that is not closed"),
        ("restart: sometimes", "compose.yml:4:14: services.web.restart must be one of no, always"),
        ("tty: maybe", "compose.yml:4:10: services.web.tty must be true or false, not \"maybe\""),
        ("dns: [resolver]", "compose.yml:4:11: services.web.dns[0] \"resolver\" is not an IP address"),
        ("extra_hosts: [name]", "compose.yml:4:19: services.web.extra_hosts[0] must be NAME:ADDRESS"),
        (
            "cap_add: [SYS_TIME, NET_ADMINN]",
            "compose.yml:4:25: services.web.cap_add[1] \"NET_ADMINN\" is not a capability; did you mean NET_ADMIN?"
        ),
        (
            "cap_drop: [everything]",
            "compose.yml:4:16: services.web.cap_drop[0] \"everything\" is not a capability; capabilities(7) has their names"
        ),
        (
            "ulimits: {nofiles: 1024}",
            "compose.yml:4:15: services.web.ulimits: \"nofiles\" is not a limit of processes; did you mean nofile?"
        ),
        ("ulimits: {nofile: {soft: 1}}", "compose.yml:4:23: services.web.ulimits.nofile needs both soft and hard"),
        ("env_file: none.env", "compose.yml:4:15: services.web.env_file names none.env, which cannot be read: no such"),
        ("hostname: ${NAME:?say it}", "compose.yml:4:15: services.web.hostname needs the variable NAME: say it"),
    ])
    func malformedValuesAreRefusedWithTheirPlace(lines: String, message: String) {
        let found = fault(webFile(lines))
        #expect(message.isEmpty ? found == "no error" : found.hasPrefix(message), "\(found)")
    }

    @Test(arguments: [
        ("services: {web: {}}", "compose.yml:1:12: services.web.image is missing; every service needs one"),
        ("services: {web: {build: {args: 1}}}", "compose.yml:1:32: services.web.build.args must be a list, not text"),
        (
            "services: {web: {build: {secrets: [key]}}}",
            "compose.yml:1:36: services.web.build.secrets[0] names a secret that is not declared"
        ),
        (
            "services: {a.b: {image: a}, a-b: {image: a}}",
            "compose.yml:1:12: services.a.b: \"app_a.b\" is not a service's name"
        ),
        ("services: {web: {image: \"a b\"}}", "compose.yml:1:25: services.web.image \"a b\" is not an image's name"),
        ("secrets: {k: {}}", "compose.yml:1:11: secrets.k has no content: write file"),
        ("secrets: {k: {file: k.txt}}", "compose.yml:1:21: secrets.k.file names k.txt, which cannot be read"),
        ("secrets: {k: {environment: K}}", "compose.yml:1:28: secrets.k.environment names K, which is not set"),
        ("configs: {k: {content: a, environment: B}}", "compose.yml:1:14: configs.k has more than one of file"),
        (
            "networks: {n: {ipam: {config: [{subnet: ten}]}}}",
            "compose.yml:1:41: networks.n.ipam.config[0].subnet \"ten\""
        ),
        ("networks: {n: {name: \"a b\"}}", "compose.yml:1:22: networks.n: \"a b\" is not a network's name"),
    ])
    func malformedObjectsAreRefusedWithTheirPlace(text: String, message: String) {
        #expect(fault(text).hasPrefix(message), "\(fault(text))")
    }

    @Test func bytesThatAreNotTextAreRefused() {
        let file = ComposeFile(name: "compose.yml", bytes: Array("a: 1\nb: x".utf8) + [0xff])
        #expect(throws: ComposeError("not UTF-8 text", at: Place(file: "compose.yml", line: 2, column: 5))) {
            try loader().load([file])
        }
    }

    @Test func growthByAliasesIsBounded() {
        var text = "x-a: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
        for level in 1..<12 {
            let items = Array(repeating: "*a\(level - 1)", count: 10).joined(separator: ", ")
            text += "x-\(level): &a\(level) [\(items)]\n"
        }
        text += "services:\n  web:\n    image: web\n    command: *a11\n"
        #expect(fault(text).contains("more than the limit of 400000 values"), "\(fault(text))")
    }

    @Test func nestingIsBounded() {
        let flow = "a: " + String(repeating: "[", count: 100_000)
        #expect(fault(flow).contains("more than 100 levels"), "\(fault(flow))")
        let deep = "a: " + String(repeating: "[", count: 200) + String(repeating: "]", count: 200)
        #expect(fault(deep).hasPrefix("compose.yml:1:"), "\(fault(deep))")
        #expect(fault(deep).contains("levels of lists and maps"))
    }

    @Test func filesTooLargeAreRefused() {
        let file = ComposeFile(name: "compose.yml", bytes: Array(repeating: UInt8(ascii: "#"), count: 5 << 20))
        #expect(throws: ComposeError.self) { try loader().load([file]) }
    }

    /// Typos and text copied from web pages. The YAML parser's own messages would only describe its grammar.
    @Test(arguments: [
        ("```yaml\nservices: {}\n```", "1:1: not YAML: ``` is not part of the file, but of the page"),
        ("services: {}\n```", "2:1: not YAML: ``` is not part of the file, but of the page"),
        ("services: {}\n<<<<<<< HEAD\na: 1\n=======\n", "not YAML: git has left the marks of a conflict"),
        ("services:\r\n  web:\r\n  \timage: a", "not YAML: indent with spaces, not with tabs"),
        ("services:\n\u{a0}\u{a0}web:\n\u{a0}\u{a0}\u{a0}image: a", "2:1: the line begins with no-break spaces"),
        ("services:\n  web:\n    image:\u{a0}a", "text: after \"image:\" comes a no-break space"),
        (
            "services:\n  web:\n    image:a",
            "3:5: services.web must be a map of keys, not text: \"image:…\" is text: a space"
        ),
        ("services:\n  web:\n    image:a\n    tty: true", "3:5: not YAML: \"image:…\" is text: a space is missing"),
        ("services:\n  web:\n    image:\u{a0}a\n    tty: true", "3:5: not YAML: after \"image:\" comes a no-break"),
        ("services:\n  web:\n    image: a\n    tty:true", "not YAML: \"tty:…\" is text: a space is missing"),
        (
            "services:\n  web:\n    image: a\n    ports:\n    -\"80:80\"\n",
            "not YAML: a space is missing after the dash"
        ),
        (
            "services:\n  web:\n    image: a\n    ports:\n      -80:80",
            "must be a list, not text: a space is missing after the"
        ),
        ("services:\n  web:\n    image: a\n     tty: true", "not YAML: the line is indented further than line 3"),
        (
            "services:\n  web:\n    image: a\n   tty: true",
            "not YAML: the indentation does not match any enclosing level"
        ),
        ("services:\n  web:\n    hostname: a: b", "3:16: not YAML: text with a colon and a space in it needs quotes"),
        ("services:\n  web:\n    command: \"a\" b", "not YAML: something follows a closing quote"),
        ("services:\n  web:\n    command: \"a", "not YAML: the quote in line 3 is not closed"),
        ("services:\n  web:\n    command: \"\\d\"", "not YAML: in double quotes \\ begins an escape"),
        ("services:\n  web:\n    image: @a", "3:12: not YAML: text that begins with @ needs quotes"),
        ("services:\n  web:\n    domainname: *.example", "not YAML: text that begins with * needs quotes"),
        ("services:\n  web:\n    hostname: {{.Node}}", "a template in {{ }} needs quotes"),
    ])
    func mistakesAreNamedInPlainWords(text: String, message: String) {
        #expect(fault(text).contains(message), "\(fault(text))")
    }

    @Test func aPasswordIsNotShownWhereASpaceIsMissing() {
        #expect(!fault(webFile("environment:\n  PASSWORD:hunter2")).contains("hunter2"))
    }

    @Test func aStackNeedsAName() {
        #expect(fault("services: {}", stack: nil).hasPrefix("compose.yml:1:1: the stack has no name"))
        #expect(fault("name: a b", stack: nil).hasPrefix("compose.yml:1:7: \"a b\" is not a stack's name"))
        #expect(fault("", stack: "a/b").hasPrefix("the given name: \"a/b\" is not a stack's name"))
    }
}
