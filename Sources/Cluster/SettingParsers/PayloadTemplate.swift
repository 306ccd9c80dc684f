public import ClusterModel
public import Primitives

/// Expands the placeholders of templated secrets and configs for one task.
///
/// Supports a subset of Go templates, namely Docker's additions for such files and string literals:
/// `{{.Service.Name}}`, `{{env "NAME"}}`, `{{secret "target"}}`, `{{config "target"}}`, `{{"{{"}}`.
public struct PayloadTemplate {
    private let spec: ContainerSpec
    private let secrets: [Secret]
    private let configs: [Config]
    private let expanded: (String) -> String

    /// - Parameters:
    ///   - spec: the spec of the task's container. A template can refer only to secrets and configs listed in it.
    ///   - expanded: expands the placeholders that are also valid in hostname and environment, and leaves others
    ///     unchanged.
    public init(
        _ spec: ContainerSpec, secrets: [Secret], configs: [Config], expanded: @escaping (String) -> String
    ) {
        self.spec = spec
        self.secrets = secrets
        self.configs = configs
        self.expanded = expanded
    }

    /// - Parameter what: names the file in errors, such as `config web.conf`.
    public func filled(_ data: [UInt8], of what: String) throws(Failure) -> [UInt8] {
        guard let text = String(validating: data, as: UTF8.self) else {
            throw Failure(.invalidArgument, "the \(what) is a template, but is not valid UTF-8")
        }
        var result = ""
        var rest = text[...]
        while let action = TemplateAction(in: rest) {
            result += action.before
            result += try value(of: action, of: what)
            rest = action.after
        }
        if rest.contains("{{") {
            throw Failure(.invalidArgument, "the \(what) is a template with {{ that is not closed")
        }
        return Array((result + rest).utf8)
    }

    private func value(of action: TemplateAction, of what: String) throws(Failure) -> String {
        if let constant = action.constant { return constant }
        let placeholder = "{{\(action.body)}}"
        let known = expanded(placeholder)
        if known != placeholder { return known }
        let name = action.body.prefix(while: \.isLetter)
        if let argument = TemplateAction.text(action.body[name.endIndex...]) {
            switch name {
            case "env": return environment(argument)
            case "secret", "config":
                guard let data = name == "secret" ? secret(argument) : config(argument) else {
                    throw Failure(
                        .invalidArgument,
                        "the \(what) is a template that names the \(name) \(argument), which the service does not use: "
                            + "add the \(name) to the service, or correct the name")
                }
                return String(decoding: data, as: UTF8.self)
            default: break
            }
        }
        throw Failure(
            .unimplemented,
            "the \(what) is a template with the unsupported placeholder \(placeholder): "
                + "use only fields such as .Service.Name, the functions env, secret and config, and quoted strings")
    }

    private func environment(_ name: String) -> String {
        let line = spec.environment.last { $0.hasPrefix(name + "=") }
        return line.map { expanded(String($0.dropFirst(name.count + 1))) } ?? ""
    }

    private func secret(_ target: String) -> [UInt8]? {
        let id = spec.secrets.first { $0.target == target }?.id
        return secrets.first { $0.id == id }?.data
    }

    private func config(_ target: String) -> [UInt8]? {
        let id = spec.configs.first { $0.target == target || $0.target == "/" + target }?.id
        return configs.first { $0.id == id }?.data
    }
}
