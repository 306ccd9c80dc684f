/// The bytes, values and work that a Dockerfile may expand to, whether by variables, patterns, port ranges or the
/// environment that each command gets.
struct DockerfileBudget: Hashable, Sendable {
    private var bytesLeft = DockerfileLimits.expandedBytes
    private var valuesLeft = DockerfileLimits.expandedValues
    private var stepsLeft = DockerfileLimits.patternSteps

    var isExceeded: Bool { bytesLeft < 0 || valuesLeft < 0 || stepsLeft < 0 }

    mutating func spend(bytes: Int = 0, values: Int = 0, steps: Int = 0) throws(Expansion.Fault) {
        bytesLeft -= bytes
        valuesLeft -= values
        stepsLeft -= steps
        guard isExceeded else { return }
        if stepsLeft < 0 {
            throw Expansion.Fault(
                "the file's patterns and arguments need more than the limit of \(DockerfileLimits.patternSteps) steps")
        }
        let limit =
            bytesLeft < 0 ? "\(DockerfileLimits.expandedBytes) bytes" : "\(DockerfileLimits.expandedValues) values"
        throw Expansion.Fault(
            "the file expands to more than the limit of \(limit), with variables and port ranges written out")
    }

    mutating func spend(
        bytes: Int = 0, values: Int = 0, steps: Int = 0, at place: SourcePlace
    ) throws(DockerfileError) {
        do { try spend(bytes: bytes, values: values, steps: steps) } catch {
            throw DockerfileError(error.message, at: place)
        }
    }

    /// Spends a list of `NAME=value`.
    mutating func spend(environment: [String], at place: SourcePlace) throws(DockerfileError) {
        try spend(bytes: environment.reduce(0) { $0 + $1.utf8.count }, values: environment.count, at: place)
    }
}

extension BuildPlan {
    /// Expands all needed stages with one budget, before anything is pulled or run. The variables of base images are
    /// unknown here, so other errors are left to the build, in which each stage has the budget again.
    func checkBudget(_ options: BuildOptions) throws(DockerfileError) {
        var budget = scope.budget
        var ends: [Int: StageScope] = [:]
        for number in needed {
            var base: StageScope?
            if case .stage(let earlier) = stages[number].base { base = ends[earlier] }
            let inherited = base?.environment ?? []
            try budget.spend(environment: inherited, at: stages[number].from.place)
            var scope = StageScope(
                self, options, environment: inherited, workingDirectory: base?.workingDirectory ?? "",
                user: base?.user ?? "", shell: base?.shell ?? [])
            scope.budget = budget
            do throws(DockerfileError) {
                for instruction in stages[number].instructions { _ = try scope.step(for: instruction) }
            } catch {
                if scope.budget.isExceeded { throw error }
            }
            budget = scope.budget
            ends[number] = scope
        }
    }
}
