import Testing

@testable import Dockerfile

let platform = BuildPlatform(os: "linux", architecture: "amd64")

func plan(_ text: String, _ change: (inout BuildOptions) -> Void = { _ in }) throws(DockerfileError) -> BuildPlan {
    var options = BuildOptions()
    change(&options)
    return try BuildPlan(ParsedDockerfile(text), options, platform: platform)
}

/// Returns the steps of the target stage, on a base image with this environment.
func steps(
    _ text: String, on environment: [String] = [], _ change: (inout BuildOptions) -> Void = { _ in }
) throws -> [Step] {
    var options = BuildOptions()
    change(&options)
    let plan = try plan(text, change)
    var scope = StageScope(plan, options, environment: environment, workingDirectory: "", user: "", shell: [])
    return try plan.stages[plan.target].instructions.map { try scope.step(for: $0) }
}

/// Returns the Dockerfile's error as it is printed.
func fault(_ text: String, _ change: (inout BuildOptions) -> Void = { _ in }) -> String {
    do {
        _ = try steps(text, change)
        return "no error"
    } catch { return "\(error)" }
}

extension Step {
    var run: RunStep? { if case .run(let run) = work { run } else { nil } }
    var copy: CopyStep? { if case .copy(let copy) = work { copy } else { nil } }
}
