import ClusterModel

/// Writes the values of `env_file` and `label_file` into the output of `stack config`. The files may use variables
/// that are set only here.
enum InlinedFiles {
    /// - Parameter unread: the paths of the settings with a required file that could not be read. They stay as they are.
    static func inline(in root: inout Element, from plan: StackPlan, except unread: Set<String>) throws(ComposeError) {
        let containers = Dictionary(plan.services.map { ($0.key, $0.spec.task.container) }) { first, _ in first }
        try root.change(["services"]) { section in
            guard case .map(var services) = section.content else { return }
            for index in services.indices {
                let key = services[index].key
                guard let container = containers[key] else { continue }
                if !unread.contains("services.\(key).env_file") {
                    let variables = container.environment.map { line -> (String, String?) in
                        guard let sign = line.firstIndex(of: "=") else { return (line, nil) }
                        return (String(line[..<sign]), String(line[sign...].dropFirst()))
                    }
                    replace("env_file", with: "environment", variables, in: &services[index].value)
                }
                if !unread.contains("services.\(key).label_file") {
                    let names = container.labels.keys.filter { $0 != StackLabels.namespace }.sorted()
                    let labels: [(String, String?)] = names.map { ($0, container.labels[$0]) }
                    replace("label_file", with: "labels", labels, in: &services[index].value)
                }
            }
            section.content = .map(services)
        }
    }

    private static func replace(
        _ fileKey: String, with key: String, _ values: [(String, String?)], in service: inout Element
    ) {
        guard case .map(var entries) = service.without(key).content,
            let index = entries.firstIndex(where: { $0.key == fileKey })
        else { return }
        let place = entries[index].keyPlace
        let members = values.map { name, value -> Element.Entry in
            let content = value.map { Element.Content.scalar(Element.Scalar(text: $0, isPlain: false)) } ?? .null
            return Element.Entry(key: name, keyPlace: place, value: Element(content: content, place: place))
        }
        entries[index] = Element.Entry(key: key, keyPlace: place, value: Element(content: .map(members), place: place))
        service.content = .map(entries)
    }
}
