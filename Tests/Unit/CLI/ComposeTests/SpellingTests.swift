import ClusterModel
import Compose
import Testing

/// Values that Docker's clients take, or that mean something else than they seem to.
@Suite struct SpellingTests {
    @Test(arguments: [
        ("400", true), ("440", true), ("500", true), ("644", true), ("755", true), ("1777", true), ("0400", false),
        ("\"400\"", false), ("0o400", false), ("256", false), ("288", false), ("365", false), ("420", false),
    ])
    func decimalModesThatLookOctalAreWarnedOf(mode: String, warns: Bool) throws {
        for text in [
            webFile("volumes: [{type: tmpfs, target: /t, tmpfs: {mode: \(mode)}}]"),
            webFile("secrets: [{source: a, mode: \(mode)}]") + "secrets: {a: {content: x}}",
        ] {
            #expect(try warnings(text).contains { $0.contains("is a decimal number") } == warns)
        }
    }

    @Test func emptyItemsNameNothing() throws {
        let container = try web("dns_search: \"\"\ndns_opt: [\"\"]\ngroup_add: [\"\"]").spec.task.container
        #expect(container.dns.search.isEmpty && container.dns.options.isEmpty && container.groups.isEmpty)
        let found = try warnings(webFile("dns_search: a..b\ndns_opt: [use-vc]"))
        #expect(found.count == 1 && found[0].hasPrefix("compose.yml:4: services.web.dns_search: DNS search"))
    }

    @Test func portsMayBeInUpperCase() throws {
        let port = try #require(try web("ports: [{target: 81, protocol: UDP, mode: Host}]").spec.ports.first)
        #expect(port.protocol == .udp && port.mode == .host)
    }

    @Test func theSameLineTwiceCountsOnce() throws {
        let service = try web("volumes: [/a:/a, /a:/a]\nsecrets: [a, a]", rest: "secrets: {a: {content: x}}")
        #expect(service.spec.task.container.mounts.count == 1 && service.secrets.count == 1)
    }

    @Test(arguments: ["", "# nothing", "version: \"3\"\nservices:"]) func anEmptyFileIsWarnedOf(text: String) throws {
        let merged = try loader().merge(composeFiles([text]))
        #expect(merged.warnings.count == 1 && merged.text != "null\n")
    }

    @Test func interpretedLinesOfEnvFilesAreNoted() throws {
        let file = "A=pa$$word\nB=abc #def\nC='quoted'\nD=plain\nE=a$$b\n"
        let plan = try load(webFile("env_file: a.env\nenvironment: {E: own}"), files: ["/srv/stack/a.env": file])
        let lines = plan.interpretedLines["app_web"] ?? []
        #expect(lines.map(\.literal) == ["pa$$word", "abc #def", "'quoted'"])
        #expect(lines.map(\.losesCharacters) == [true, true, false])
    }
}
