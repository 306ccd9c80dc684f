/// The stages of a Dockerfile, their dependencies, and the stages that the target needs.
public struct BuildPlan: Sendable {
    public struct Stage: Hashable, Sendable {
        public enum Base: Hashable, Sendable {
            /// No files at all.
            case scratch
            /// An earlier stage, by number.
            case stage(Int)
            /// An image, or a context with that name.
            case image(String)
        }

        public var number: Int
        public var name: String?
        public var base: Base
        public var from: Instruction
        public var instructions: [Instruction] = []

        /// The name shown to users.
        public var title: String { name ?? "stage-\(number)" }

        /// The number of steps shown in the progress output: FROM, and those that change files.
        public var visibleSteps: Int { 1 + instructions.count { $0.changesFiles } }
    }

    public let file: ParsedDockerfile
    public let stages: [Stage]
    /// The stage to build.
    public let target: Int
    /// The stages that the target needs, in ascending order.
    public let needed: [Int]
    public let scope: GlobalScope
    /// Warnings of the checks that need no image.
    public let warnings: [DockerfileWarning]

    /// - Throws: ``DockerfileError`` with file, line and column.
    public init(
        _ file: ParsedDockerfile, _ options: BuildOptions, platform: BuildPlatform
    ) throws(DockerfileError) {
        self.file = file
        do throws(DockerfileError) {
            var scope = GlobalScope(
                options, platform: platform, lastStage: BuildPlan.lastStage(of: file), escape: file.directives.escape)
            let stages = try BuildPlan.stages(of: file, &scope, options.contextNames)
            self.stages = stages
            self.scope = scope
            try BuildPlan.checkNumbers(in: stages, options.contextNames)
            target = try BuildPlan.target(options.target, in: stages)
            needed = try BuildPlan.needed(by: target, in: stages)
            // Check only needed stages: the file may also have stages for other platforms.
            for number in needed {
                guard case .from(let from) = stages[number].from.action else { continue }
                try BuildPlan.checkPlatform(from, scope, platform)
            }
            let found = BuildPlan.warnings(aboutImagesIn: file, scope, options, platform)
            if file.directives.failsOnWarnings, let first = found.first { throw first.asError }
            warnings = (file.warnings + found).sorted { ($0.place, $0.check) < ($1.place, $1.check) }
            try checkBudget(options)
        } catch { throw error.named(file.name) }
    }

    static func lastStage(of file: ParsedDockerfile) -> String? {
        let last = file.instructions.last { if case .from = $0.action { true } else { false } }
        if case .from(let from) = last?.action { return from.stage }
        return nil
    }

    private static func stages(
        of file: ParsedDockerfile, _ scope: inout GlobalScope, _ contexts: Set<String>
    ) throws(DockerfileError) -> [Stage] {
        var stages: [Stage] = []
        for instruction in file.instructions {
            if case .from(let from) = instruction.action {
                do throws(DockerfileError) {
                    if let platform = from.platform { _ = try scope.spend(on: platform) }
                } catch {
                    // Other errors count only in the stages that are needed.
                    if scope.budget.isExceeded { throw error }
                }
                let base = try scope.spend(on: from.base)
                guard !base.isEmpty else {
                    throw DockerfileError(
                        "base name (\(from.base.text)) should not be blank: give its ARG a value before the first FROM, or "
                            + "with --build-arg", at: from.base.place)
                }
                let name = from.stage.flatMap { contexts.contains($0) ? nil : $0 }
                stages.append(
                    Stage(number: stages.count, name: name, base: Stage.Base(base, after: stages), from: instruction))
            } else if !stages.isEmpty {
                stages[stages.count - 1].instructions.append(instruction)
            } else if case .arguments(let arguments) = instruction.action {
                try scope.define(arguments)
            } else {
                throw DockerfileError(
                    "no build stage in current context: only ARG may stand before the first FROM", at: instruction.place
                )
            }
        }
        guard !stages.isEmpty else {
            throw DockerfileError("the file has no FROM", at: file.instructions[0].place)
        }
        return stages
    }

    /// Rejects a numeric `--from` that is no valid stage index, instead of pulling an image of that name.
    private static func checkNumbers(in stages: [Stage], _ contexts: Set<String>) throws(DockerfileError) {
        for instruction in stages.flatMap(\.instructions) {
            guard case .copy(let copy) = instruction.action, let from = copy.from, Int(from.text) != nil,
                !contexts.contains(from.text), number(of: from.text, in: stages) == nil
            else { continue }
            throw DockerfileError(
                "invalid stage index \(from.text): the file's stages are 0 to \(stages.count - 1)", at: from.place)
        }
    }

    private static func checkPlatform(
        _ from: FromInstruction, _ scope: GlobalScope, _ platform: BuildPlatform
    ) throws(DockerfileError) {
        guard let word = from.platform else { return }
        let wanted = try scope.expand(word)
        guard !wanted.isEmpty else {
            throw DockerfileError("--platform: \(word.text) is empty", at: word.place)
        }
        guard platform.isMeant(by: wanted) else {
            throw DockerfileError(
                "--platform=\(wanted): images are built for this node's platform, \(platform.description)",
                at: word.place)
        }
    }

    private static func target(_ text: String, in stages: [Stage]) throws(DockerfileError) -> Int {
        if text.isEmpty { return stages.count - 1 }
        if let number = number(of: text, in: stages) { return number }
        let names = stages.map(\.title).joined(separator: ", ")
        throw DockerfileError(
            "target stage \"\(text)\" could not be found: there are \(names)", at: SourcePlace(line: 1, column: 1))
    }

    /// Finds a stage by name (the last one wins) or by number.
    static func number(of text: String, in stages: [Stage]) -> Int? {
        let name = text.lowercased()
        if let stage = stages.last(where: { $0.name == name }) { return stage.number }
        return Int(text).flatMap { stages.indices.contains($0) ? $0 : nil }
    }

    // MARK: Dependencies

    /// Nil if there is no such stage.
    public func stage(named text: String) -> Int? { BuildPlan.number(of: text, in: stages) }

    private static func needed(by target: Int, in stages: [Stage]) throws(DockerfileError) -> [Int] {
        var done: Set<Int> = []
        var path: [Int] = []
        func visit(_ number: Int, _ place: SourcePlace) throws(DockerfileError) {
            guard !path.contains(number) else {
                throw DockerfileError("circular dependency detected on stage: \(stages[number].title)", at: place)
            }
            guard done.insert(number).inserted else { return }
            path.append(number)
            for (other, place) in stages[number].needs(in: stages) { try visit(other, place) }
            path.removeLast()
        }
        try visit(target, stages[target].from.place)
        return done.sorted()
    }

    /// The given stages and all their transitive dependencies.
    public func needed(by numbers: some Sequence<Int>) -> Set<Int> {
        var open = Array(numbers)
        var seen: Set<Int> = []
        while let next = open.popLast() {
            if seen.insert(next).inserted { open += stages[next].needs(in: stages).map(\.0) }
        }
        return seen
    }

    /// The upper bound for the image's timestamps, in seconds since 1970. Comes from a build argument, or from an ARG
    /// before the first stage.
    public var sourceDateEpoch: String? {
        let text = scope.given["SOURCE_DATE_EPOCH"] ?? scope.values["SOURCE_DATE_EPOCH"]
        return text.flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Build arguments that no ARG in the file declares.
    public var unusedArguments: [String] {
        var declared = scope.declared
        for stage in stages {
            for instruction in stage.instructions {
                if case .arguments(let arguments) = instruction.action { declared.formUnion(arguments.map(\.name)) }
            }
        }
        let known = declared.union(GlobalScope.proxies).union(GlobalScope.builders).union(scope.values.keys)
        return scope.given.keys.filter { !known.contains($0) }.sorted()
    }
}

extension BuildPlan.Stage.Base {
    fileprivate init(_ text: String, after stages: [BuildPlan.Stage]) {
        let name = text.lowercased()
        if let stage = stages.last(where: { $0.name == name }) {
            self = .stage(stage.number)
        } else {
            self = text == "scratch" ? .scratch : .image(text)
        }
    }
}

extension BuildPlan.Stage {
    /// The stages that this one depends on directly, each with the position of the reference.
    fileprivate func needs(in stages: [BuildPlan.Stage]) -> [(Int, SourcePlace)] {
        var needs: [(Int, SourcePlace)] = []
        if case .stage(let number) = base { needs.append((number, from.place)) }
        for instruction in instructions {
            for name in instruction.sources {
                if let number = BuildPlan.number(of: name, in: stages) { needs.append((number, instruction.place)) }
            }
        }
        return needs
    }
}

extension Instruction {
    /// The names in `--from` and `from=`.
    var sources: [String] {
        switch action {
        case .copy(let copy): copy.from.map { [$0.text] } ?? []
        case .run(let run): run.mounts.compactMap(\.from)
        default: []
        }
    }

    /// Whether the instruction changes files. The others change only the image configuration.
    public var changesFiles: Bool {
        switch action {
        case .run, .copy, .workingDirectory: true
        default: false
        }
    }
}

extension BuildPlatform {
    /// Whether the text names this platform. An omitted variant matches any.
    public func isMeant(by text: String) -> Bool {
        let parts = text.split(separator: "/").map { $0.lowercased() }
        let aliases = ["x86_64": "amd64", "x86-64": "amd64", "aarch64": "arm64"]
        switch parts.count {
        case 1:
            let name = aliases[parts[0]] ?? parts[0]
            return name == os || name == architecture || name == "local"
        case 2, 3:
            return parts[0] == os && (aliases[parts[1]] ?? parts[1]) == architecture
                && (parts.count == 2 || variant.isEmpty || parts[2] == variant)
        default: return false
        }
    }
}

/// Checks that need the values of variables.
extension BuildPlan {
    /// Names of the images that the result is built on.
    public var baseImages: Set<String> {
        Set(needed.compactMap { if case .image(let name) = stages[$0].base { name } else { nil } })
    }

    /// The warnings that a build would produce.
    ///
    /// - Parameter environments: the `NAME=value` variables of each base image. A stage whose base image is missing
    ///   here is not checked for undefined variables, because the image may define them.
    public func warnings(
        _ options: BuildOptions, environments: [String: [String]]
    ) throws(DockerfileError) -> [DockerfileWarning] {
        var found = warnings
        // Stages inherit the ARGs of the stage that they are based on, too.
        var variables: [Int: [String]] = [:]
        for number in needed {
            let inherited: [String]? =
                switch stages[number].base {
                case .scratch: []
                case .stage(let base): variables[base]
                case .image(let name): environments[name]
                }
            guard let inherited else { continue }
            // Every command has a PATH.
            var scope = StageScope(
                self, options, environment: ["PATH="] + inherited, workingDirectory: "", user: "", shell: [])
            do throws(DockerfileError) {
                for instruction in stages[number].instructions { _ = try scope.step(for: instruction) }
            } catch { throw error.named(file.name) }
            found += scope.warnings
            variables[number] = scope.environment
        }
        return found.sorted { ($0.place, $0.check) < ($1.place, $1.check) }
    }

    static func warnings(
        aboutImagesIn file: ParsedDockerfile, _ scope: GlobalScope, _ options: BuildOptions, _ platform: BuildPlatform
    ) -> [DockerfileWarning] {
        var options = options
        options.arguments = [:]
        var defaults = GlobalScope(
            options, platform: platform, lastStage: lastStage(of: file), escape: file.directives.escape)
        var found: [DockerfileWarning] = []
        var isBeforeFirstStage = true
        for instruction in file.instructions {
            switch instruction.action {
            case .arguments(let arguments) where isBeforeFirstStage:
                // An ARG that uses `${NAME:?}` fails without build arguments, which leaves no defaults to check.
                do throws(DockerfileError) { try defaults.define(arguments) } catch { return found }
            case .from(let from):
                isBeforeFirstStage = false
                found += warnings(about: from, scope, &defaults)
            default: break
            }
        }
        return found.filter(file.directives.wants)
    }

    private static func warnings(
        about from: FromInstruction, _ scope: GlobalScope, _ defaults: inout GlobalScope
    ) -> [DockerfileWarning] {
        let (word, place) = (from.base.text, from.base.place)
        var found = scope.undeclared(in: from.base).map {
            DockerfileWarning("UndefinedArgInFrom", "FROM argument '\($0)' is not declared", at: place)
        }
        do throws(DockerfileError) {
            if word.contains("$"), !isImageName(try defaults.spend(on: from.base)) {
                let message = "Default value for ARG \(word) results in empty or invalid base image name"
                found.append(DockerfileWarning("InvalidDefaultArgInFrom", message, at: place))
            }
        } catch { return found }
        return found
    }

    /// Whether the name is complete. An empty variable leaves a component missing.
    private static func isImageName(_ text: String) -> Bool {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
            .flatMap { $0.split(separator: "@", omittingEmptySubsequences: false) }
            .flatMap { $0.split(separator: ":", omittingEmptySubsequences: false) }
        return parts.allSatisfy { part in
            guard let first = part.first, let last = part.last else { return false }
            return !".-".contains(first) && !".-".contains(last)
        }
    }
}
