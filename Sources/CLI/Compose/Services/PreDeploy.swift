import Primitives

/// `x-pre-deploy`: a command that runs to completion before a service is created or updated.
public struct PreDeploy: Hashable, Sendable {
    /// Replaces the image's command, and is appended to the entrypoint.
    public var command: [String]
    /// If empty, the service's entrypoint applies, or that of ``image`` if one is set.
    public var entrypoint: [String] = []
    /// If nil, the service's new image.
    public var image: String?
    /// `KEY=VALUE` pairs that add to and override the service's.
    public var environment: [String] = []
    /// If nil, the deployment's timeout applies.
    public var timeout: Duration?
    /// The command before interpolation, if it contains variables. Their values may be secrets.
    public private(set) var written: String?

    public init(command: [String]) { self.command = command }
}

extension PreDeploy {
    /// The command as shown to the user.
    public var title: String {
        let words = written ?? (entrypoint + command).joined(separator: " ")
        return [image ?? "", words].filter { !$0.isEmpty }.joined(separator: " ")
    }

    /// Sets ``written`` if any of `parts`, the entrypoint and the command, contains variables.
    fileprivate mutating func note(_ parts: [Field]) {
        guard parts.contains(where: { $0.element.written != nil }) else { return }
        written = parts.map { $0.element.written ?? $0.element.words }.joined(separator: " ")
    }
}

extension Element {
    fileprivate var words: String {
        if case .list(let items) = content { return items.compactMap(\.text).joined(separator: " ") }
        return text ?? ""
    }
}

extension ServiceReader {
    /// Reads a command such as `[./manage, migrate]`, or a map with more options.
    func preDeploy() throws(ComposeError) -> PreDeploy? {
        guard let hook = service.written("x-pre-deploy") else { return nil }
        var result = PreDeploy(command: [])
        if case .map = hook.element.content {
            for field in try hook.members() where !field.element.isNull {
                switch field.key {
                case "command": result.command = try field.command()
                case "entrypoint": result.entrypoint = try field.command()
                case "image": result.image = try field.nonEmptyText()
                case "environment": result.environment = try variables(field)
                case "timeout": result.timeout = try field.duration()
                default:
                    throw ComposeError(
                        "\(field.path) is not one of command, entrypoint, image, environment, timeout",
                        at: field.keyPlace)
                }
            }
            result.note([hook.written("entrypoint"), hook.written("command")].compactMap { $0 })
        } else {
            result.command = try hook.command()
            result.note([hook])
        }
        guard !result.command.isEmpty || !result.entrypoint.isEmpty || result.image != nil else {
            throw hook.error("has no command")
        }
        return result
    }

    private func variables(_ field: Field) throws(ComposeError) -> [String] {
        try field.pairs().compactMap { pair in
            let value = pair.value ?? stack.environment(at: pair.field.place)[pair.key]
            return value.map { "\(pair.key)=\($0)" }
        }
    }
}
