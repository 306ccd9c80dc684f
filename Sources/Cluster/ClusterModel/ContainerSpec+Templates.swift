public import Primitives

/// The fields that Docker's placeholders can refer to.
enum TaskField: String, CaseIterable {
    case serviceID = ".Service.ID"
    case serviceName = ".Service.Name"
    case nodeID = ".Node.ID"
    case nodeHostname = ".Node.Hostname"
    case nodeArchitecture = ".Node.Platform.Architecture"
    case nodeOS = ".Node.Platform.OS"
    case taskID = ".Task.ID"
    case taskName = ".Task.Name"
    case taskSlot = ".Task.Slot"
}

extension TemplateAction {
    var field: TaskField? { TaskField(rawValue: name) }

    /// Returns the path that an action starts with, if it is clearly meant for Docker: `.Node.ID`, but also
    /// `.Task.Slott`.
    ///
    /// - Parameter body: the text after the opening braces.
    fileprivate static func path(in body: Substring) -> Substring? {
        var rest = body.drop { $0.isWhitespace || $0 == "-" }
        if rest.hasPrefix("index ") { rest = rest.dropFirst("index ".count).drop(while: \.isWhitespace) }
        let path = rest.prefix { $0.isLetter || $0.isNumber || $0 == "." || $0 == "_" }
        if [".Service.", ".Node.", ".Task."].contains(where: { path.hasPrefix($0) }) { return path }
        // Templates of other programs also have names without a leading dot, so accept only exact field names.
        return TaskField(rawValue: ".\(path)") == nil ? nil : path
    }

    /// Whether the action is clearly meant for Docker, but Docker would reject it.
    fileprivate var isMistaken: Bool {
        guard field == nil, serviceLabel == nil, let path = TemplateAction.path(in: body) else { return false }
        // `.Service.Labels` and `.Node.Platform` are not strings, but Go's template functions accept them.
        let isKnown = TaskField(rawValue: String(path)) != nil || [".Service.Labels", ".Node.Platform"].contains(path)
        return !isKnown || !TemplateAction.mayFollow(body[path.endIndex...]) || body.first == "-"
    }

    /// Whether Go's parser accepts `rest` after a name: template punctuation directly, or anything except a bare word
    /// after whitespace.
    private static func mayFollow(_ rest: Substring) -> Bool {
        guard let first = rest.first else { return true }
        guard first.isWhitespace else { return "|,:()".contains(first) }
        guard let next = rest.first(where: { !$0.isWhitespace }) else { return true }
        return !next.isLetter && next != "'"
    }

    /// Whether the action opens a block, whose content may never be evaluated or may have a different context.
    fileprivate var isBlock: Bool {
        ["if", "range", "with", "define", "block"].contains(body.prefix(while: \.isLetter))
    }
}

extension ClusterTask {
    /// The task with all placeholders expanded, as its container has them.
    public func withoutPlaceholders(on node: NodeNames) -> ClusterTask {
        var task = self
        task.spec.container.changeTemplates { expanded($0, on: node) }
        return task
    }
}

extension ContainerSpec {
    /// Transforms all strings that may contain Docker's placeholders.
    fileprivate mutating func changeTemplates(_ change: (String) -> String) {
        hostname = change(hostname)
        environment = environment.map(change)
        for index in mounts.indices { mounts[index].fill(change) }
    }

    /// Escapes the value of `KEY=VALUE`, so that it is not expanded.
    public static func literal(variable: String) -> String {
        guard variable.mayBeTemplate, let end = variable.firstIndex(of: "=") else { return variable }
        return String(variable[...end]) + TemplateAction.saying(String(variable[end...].dropFirst()))
    }

    /// The strings that contain double braces.
    public var templates: [String] {
        var (copy, templates) = (self, [String]())
        copy.changeTemplates { text in
            if text.mayBeTemplate { templates.append(text) }
            return text
        }
        return templates
    }

    /// Whether any template refers to the task's slot.
    public var namesSlot: Bool {
        templates.contains { TemplateAction.all(in: $0).contains { $0.field == .taskSlot } }
    }

    /// Finds template errors that Docker would reject. Only checks actions clearly meant for Docker, because other text
    /// in braces may be meant for the program.
    ///
    /// - Returns: a human-readable error; nil if there is none.
    public static func fault(inTemplate text: String) -> String? {
        let actions = TemplateAction.all(in: text)
        for action in actions {
            if action.isMistaken {
                let fields = TaskField.allCases.map(\.rawValue).joined(separator: ", ")
                return
                    "\(text[action.range]) is no placeholder: there are \(fields) and index .Service.Labels \"NAME\"; "
                    + "to keep {{ in a text, write {{\"{{\"}} for it"
            }
            if action.isBlock { return nil }
        }
        let rest = text[(actions.last?.range.upperBound ?? text.startIndex)...]
        guard let open = rest.firstRange(of: "{{"), let path = TemplateAction.path(in: rest[open.upperBound...]) else {
            return nil
        }
        return "the placeholder {{\(path) has no }} at its end"
    }
}

extension ServiceSpec {
    /// ``task`` as given to new tasks, with service label placeholders substituted, because tasks do not know the
    /// service's labels.
    public var taskWithLabels: Shared<TaskSpec> {
        func asks(_ text: String) -> Bool { TemplateAction.all(in: text).contains { $0.serviceLabel != nil } }
        guard task.container.templates.contains(where: asks) else { return sharedTask }
        var spec = task
        spec.container.changeTemplates { text in
            text.fillingPlaceholders { action in
                // Escape the label value, so that it is not expanded as a placeholder.
                action.serviceLabel.map { TemplateAction.saying(labels[$0] ?? "") }
            }
        }
        return Shared(spec)
    }

    /// Upper bound on the bytes that substituted labels add to each task.
    public var bytesOfLabelsInTask: Int {
        let names = task.container.templates.flatMap { TemplateAction.all(in: $0).compactMap(\.serviceLabel) }
        // In the worst case every character is escaped with a backslash.
        return names.reduce(0) { $0 + 2 * (labels[$1]?.utf8.count ?? 0) }
    }
}

extension ClusterTask {
    /// The spec with the placeholders of the service and the slot filled in, for another service to use.
    public var specWithOwnNames: TaskSpec {
        let node = NodeNames(nodeID ?? NodeID(value: 0), nil)
        var result = spec
        result.container.changeTemplates { text in
            text.fillingPlaceholders { action in
                guard let field = action.field, [.serviceID, .serviceName, .taskSlot].contains(field) else {
                    return nil
                }
                return value(of: field, on: node)
            }
        }
        return result
    }
}
