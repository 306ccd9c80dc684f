import ClusterModel
import Compose
import Testing

/// Loads YAML texts as the files `compose.yml`, `second.yml`, ….
func load(
    _ texts: String..., stack: String? = "app", environment: [String: String] = [:], files: [String: String] = [:]
) throws(ComposeError) -> StackPlan {
    try loader(stack: stack, environment: environment, files: files).load(composeFiles(texts))
}

func composeFiles(_ texts: [String]) -> [ComposeFile] {
    zip(["compose.yml", "second.yml", "third.yml"], texts).map { ComposeFile(name: $0, bytes: Array($1.utf8)) }
}

func loader(
    stack: String? = "app", environment: [String: String] = [:], files: [String: String] = [:]
) -> ComposeLoader {
    ComposeLoader(stack: stack, environment: environment, folder: "/srv/stack") { path in
        guard let text = files[path] else { throw UnreadableFile.isMissing }
        return Array(text.utf8)
    }
}

extension ComposeLoader {
    func mergedText(_ files: [ComposeFile]) throws(ComposeError) -> String { try merge(files).text }
}

/// Loads a single service `web` with these lines as its settings, indented by four.
func web(
    _ lines: String, environment: [String: String] = [:], files: [String: String] = [:], rest: String = ""
) throws -> ServicePlan {
    let plan = try load(webFile(lines) + rest, environment: environment, files: files)
    return try #require(plan.services.first)
}

func webFile(_ lines: String) -> String {
    let body = lines.split(separator: "\n", omittingEmptySubsequences: false).map { "    " + $0 + "\n" }.joined()
    return "services:\n  web:\n    image: web:1\n" + body
}

/// The error from loading the files, as it is printed.
func fault(
    _ texts: String..., stack: String? = "app", environment: [String: String] = [:], files: [String: String] = [:]
) -> String {
    do throws(ComposeError) {
        _ = try loader(stack: stack, environment: environment, files: files).load(composeFiles(texts))
        return "no error"
    } catch {
        return error.description
    }
}

func warnings(_ text: String, environment: [String: String] = [:]) throws -> [String] {
    try load(text, environment: environment).warnings.map(\.description)
}
