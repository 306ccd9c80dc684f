import Compose
import DockerSchema

/// Warns about lines of an `env_file` that Compose's format reads differently than `docker stack deploy`, which passes
/// their text on unchanged. Pure. The values are never shown, because they may be passwords.
enum EnvFileNotice {
    static func warnings(_ survey: StackSurvey) -> [String] {
        var running: [String: [String]] = [:]
        for service in survey.deployed {
            running[service.Spec.Name ?? ""] = service.Spec.TaskTemplate?.ContainerSpec?.Env
        }
        return warnings(survey.plan.interpretedLines, running: running)
    }

    /// - Parameter running: the `KEY=VALUE` of the existing services, by service name.
    static func warnings(_ lines: [String: [InterpretedLine]], running: [String: [String]]) -> [String] {
        var changed: Set<InterpretedLine> = []
        var shortened: Set<InterpretedLine> = []
        for (service, lines) in lines {
            let environment = Set(running[service] ?? [])
            for line in lines where !environment.contains("\(line.variable)=\(line.value)") {
                if environment.contains("\(line.variable)=\(line.literal)") {
                    changed.insert(line)
                } else if line.losesCharacters {
                    shortened.insert(line)
                }
            }
        }
        let advice = "single quotes, or format: raw for the file, keep a value as it is written"
        return [
            (changed, "running values change, because quotes, $ and # comments are interpreted"),
            (shortened.subtracting(changed), "$$ becomes $, and a # after a space begins a comment"),
        ].compactMap { lines, text in lines.isEmpty ? nil : "env_file: \(text): \(places(of: lines)); \(advice)" }
    }

    private static func places(of lines: Set<InterpretedLine>) -> String {
        let sorted = lines.sorted { ($0.place.file, $0.place.line) < ($1.place.file, $1.place.line) }
        var seen: Set<Place> = []
        return sorted.filter { seen.insert($0.place).inserted }.map { "\($0.variable) (\($0.place.lineDescription))" }
            .joined(separator: ", ")
    }
}
