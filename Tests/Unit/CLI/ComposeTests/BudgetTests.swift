import ClusterModel
import Primitives
import Testing

@testable import Compose

/// One budget covers every way in which a stack's files expand.
@Suite struct BudgetTests {
    /// An env file whose variable `K<count>` has `8 << count` bytes.
    private static func doubling(_ count: Int) -> String {
        "K0=xxxxxxxx\n" + (1...count).map { "K\($0)=${K\($0 - 1)}${K\($0 - 1)}\n" }.joined()
    }

    private static func services(_ count: Int, _ settings: String) -> String {
        "services:\n" + (0..<count).map { "  s\($0): {image: a, \(settings)}\n" }.joined()
    }

    @Test func envFilesAreRefusedWithTheirLine() {
        for key in ["env_file", "label_file"] {
            let error = fault(webFile("\(key): a.env"), files: ["/srv/stack/a.env": Self.doubling(40)])
            #expect(error == "a.env:21:5: " + ComposeBudget.bytesFault)
        }
        var loader = loader(files: ["/srv/stack/.env": Self.doubling(40)])
        #expect(throws: ComposeError.self) { try loader.addEnvironment(beside: "compose.yml") }
    }

    @Test(arguments: [
        "env_file: a.env", "hostname: $BIG", "environment: [BIG]", "environment: {BIG: }", "volumes: [\"v:/v\"]",
        "extends: {file: base.yml, service: base}",
    ])
    func servicesShareTheBudget(settings: String) {
        let files = ["/srv/stack/a.env": Self.doubling(16), "/srv/stack/base.yml": "services: {base: {user: $BIG}}"]
        let error = fault(
            Self.services(20, settings) + "volumes: {v: {labels: {a: $BIG}}}",
            environment: ["BIG": String(repeating: "x", count: 1 << 20)], files: files)
        #expect(error.hasSuffix(ComposeBudget.bytesFault), "\(error)")
    }

    @Test func manyServicesShareAnEnvFileWithLongComments() throws {
        let comments = String(repeating: "# " + String(repeating: "x", count: 97) + "\n", count: 700)
        let plan = try load(Self.services(100, "env_file: a.env"), files: ["/srv/stack/a.env": comments + "A=1"])
        #expect(plan.services.count == 100)
    }

    @Test func prefixesOfTagsCount() {
        let directive = "%TAG !e! " + String(repeating: "a", count: 100_000) + "\n---\n"
        for node in ["x", "[]", "{}"] {
            let text = directive + "x-a: [" + String(repeating: "!e!b \(node), ", count: 200) + "]"
            #expect(fault(text).hasSuffix(ComposeBudget.bytesFault))
        }
    }

    @Test func theFirstServiceTooManyEndsTheParsing() {
        let error = fault(Self.services(ComposeLimits.services + 1, "") + "[ no YAML")
        #expect(
            error.hasSuffix(":4002:3: the file has more than the limit of 4000 services: split the stack into several"))
        let keys = (0...ComposeLimits.services).map { "s\($0): a" }.joined(separator: ", ")
        #expect(throws: Never.self) { try load(Self.services(1, "") + "x-a: {services: {\(keys)}}") }
    }

    @Test(arguments: [(16, false), (17, true), (100_000, true)])
    func variablesInsideEachOtherAreLimited(levels: Int, isRefused: Bool) {
        let text = String(repeating: "${A:-", count: levels) + "${B}" + String(repeating: "}", count: levels)
        let interpolation = Interpolation(variables: ["B": "b"])
        if isRefused {
            #expect(throws: Interpolation.Problem.tooDeep) { try interpolation.apply(to: text) }
        } else {
            #expect((try? interpolation.apply(to: text))?.text == "b")
        }
    }

    @Test func portRangesCount() {
        #expect(fault(Self.services(3, "ports: [1-60000]")).hasSuffix(ComposeBudget.valuesFault))
    }

    @Test func keysAndChainsOfAliasesAreMeasuredBeforeTheyAreBuilt() {
        func chain(_ count: Int, _ list: (String) -> String) -> String {
            "x-0: &a0 x\n" + (1...count).map { "x-\($0): &a\($0) [\(list("*a\($0 - 1) "))]\n" }.joined()
        }
        #expect(fault(chain(60) { $0 + "," + $0 } + "? *a60\n: 1").hasSuffix(ComposeBudget.valuesFault))
        #expect(fault(chain(300) { $0 }).hasSuffix(YAMLReader.depthFault))
        #expect(fault("a: " + String(repeating: "[", count: 5_000)).hasSuffix(YAMLReader.depthFault))
    }

    @Test func aRefusalIsFinal() {
        var budget = ComposeBudget()
        budget.startClock(seconds: 0)
        #expect(throws: ComposeError.self) { try budget.checkTime(at: Place(file: "a")) }
        #expect(throws: ComposeError.self) { try budget.check() }
    }

    @Test func aLargeFileIsRefusedWithItsOwnLimit() {
        let loader = ComposeLoader(stack: "app", environment: [:], folder: "/") { _ in
            throw UnreadableFile.isLarger(thanBytes: ComposeLoader.fileBytes)
        }
        for (text, limit) in [
            ("secrets: {a: {file: big}}", "a secret has at most 512000 bytes"),
            (webFile("env_file: [{path: big, required: false}]"), "a file has at most 4194304 bytes"),
        ] {
            let error = #expect(throws: ComposeError.self) { try loader.load(composeFiles([text])) }
            #expect(error?.message.hasSuffix(limit) == true)
        }
    }

    @Test func messagesAreShortLines() {
        let error = fault(webFile("tty: \"a\\nb" + String(repeating: "x", count: 5_000) + "\""))
        #expect(error.count < 1_100 && error.contains("must be true or false, not \"a\\nb"))
    }

    /// The limit of an interpolation changes no result, it only refuses.
    @Test(arguments: UInt64(0)..<20) func aLimitOnlyRefuses(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let parts = ["$A", "${A}", "${N:-$A}", "${A:+$A$A}", "${A:-x}", "$N", " "]
        let text = (0..<8).compactMap { _ in parts.randomElement(using: &random) }.joined()
        let whole = try Interpolation(variables: ["A": "12345"]).apply(to: text)
        let taken = whole.text.count { $0 != " " }
        #expect(try Interpolation(variables: ["A": "12345"], limitBytes: taken).apply(to: text) == whole)
        #expect(throws: Interpolation.Problem.tooLong) {
            try Interpolation(variables: ["A": "12345"], limitBytes: taken).apply(to: text + "$A")
        }
    }
}
