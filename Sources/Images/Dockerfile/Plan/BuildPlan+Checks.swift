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
                // `${NAME:?}` requires a value, so there is no default to check.
                do throws(DockerfileError) { try defaults.define(arguments) } catch { return found }
            case .from(let from):
                isBeforeFirstStage = false
                found += warnings(about: from, scope, defaults)
            default: break
            }
        }
        return found.filter(file.directives.wants)
    }

    private static func warnings(
        about from: FromInstruction, _ scope: GlobalScope, _ defaults: GlobalScope
    ) -> [DockerfileWarning] {
        let (word, place) = (from.base.text, from.base.place)
        var found = scope.undeclared(in: from.base).map {
            DockerfileWarning("UndefinedArgInFrom", "FROM argument '\($0)' is not declared", at: place)
        }
        do throws(DockerfileError) {
            if word.contains("$"), !isImageName(try defaults.expand(from.base)) {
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
