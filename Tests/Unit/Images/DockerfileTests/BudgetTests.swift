import Testing

@testable import Dockerfile

/// One budget covers every way in which a Dockerfile expands.
@Suite struct DockerfileBudgetTests {
    /// Defines `A` with 256 KiB.
    private static let large = "ARG A=xxxxxxxx\n" + String(repeating: "ARG A=$A$A\n", count: 15)

    @Test(arguments: ["RUN true\n", "ARG A\n", "FROM base\n"]) func repeatedInstructionsShareTheBudget(line: String) {
        let stages = (1...200).map { "FROM s\($0 - 1) AS s\($0)\n" }.joined()
        let text =
            Self.large + "FROM a AS s0\nARG A\n"
            + (line == "FROM base\n" ? stages : String(repeating: line, count: 200))
        let error = #expect(throws: DockerfileError.self) { try plan(text) }
        #expect(error?.message.contains("more than the limit of \(DockerfileLimits.expandedBytes) bytes") == true)
    }

    @Test func anInheritedShellCounts() {
        let base = "FROM a AS s0\nSHELL [\"" + String(repeating: "x", count: 256 << 10) + "\"]\n"
        let stages = (1...200).map { "FROM s\($0 - 1) AS s\($0)\nRUN true\n" }.joined()
        #expect(fault(base + stages).contains("more than the limit of \(DockerfileLimits.expandedBytes) bytes"))
    }

    @Test func portRangesCount() {
        #expect(fault("FROM a\nEXPOSE" + String(repeating: " 1-65535", count: 100)).contains("limit of 500000 values"))
    }

    @Test func patternsCount() throws {
        var budget = DockerfileBudget()
        try budget.spend(steps: DockerfileLimits.patternSteps - 100)
        var expansion = Expansion(escape: "\\") { _ in String(repeating: "a", count: 100) }
        expansion.budget = budget
        #expect(throws: Expansion.Fault.self) { try expansion.expand("${A//*b/c}") }
    }

    @Test func errorsDoNotRepeatLongText() {
        let error = fault("FROM a\nENV a=" + String(repeating: "${b:-", count: 5_000))
        #expect(error.count < 700 && error.hasSuffix("levels deep"))
    }
}
