import Primitives

/// Converts a `--mount` option into a mount, expanding its variables.
struct MountParser {
    private var values: [String: String] = [:]
    private let place: SourcePlace
    private let workingDirectory: String
    private let agents: Int

    private static let aliases = [
        "src": "source", "dst": "target", "destination": "target", "ro": "readonly", "rw": "readwrite",
    ]

    /// The valid keys for each mount type, besides `type`.
    private static let allowed: [String: Set<String>] = [
        "bind": ["from", "source", "target", "readonly", "readwrite"],
        "cache": ["id", "from", "source", "target", "readonly", "readwrite", "sharing", "mode", "uid", "gid"],
        "tmpfs": ["target", "size", "readwrite"],
        "secret": ["id", "source", "target", "required", "mode", "uid", "gid", "env"],
        "ssh": ["id", "target", "required", "mode", "uid", "gid"],
    ]

    /// - Parameter agents: the number of SSH mounts that the command already has; each gets its own default path.
    static func mount(
        _ option: MountOption, workingDirectory: String, agents: Int,
        _ expand: (String) throws(DockerfileError) -> String
    ) throws(DockerfileError) -> RunMount {
        var reading = MountParser(place: option.place, workingDirectory: workingDirectory, agents: agents)
        for field in option.fields {
            let key = aliases[field.key] ?? field.key
            guard let value = field.value else {
                guard ["readonly", "readwrite", "required"].contains(key) else {
                    throw reading.error("\"\(field.key)\" needs a value")
                }
                reading.values[key] = "true"
                continue
            }
            reading.values[key] = try expand(value)
        }
        return try reading.mount()
    }

    private init(place: SourcePlace, workingDirectory: String, agents: Int) {
        self.place = place
        self.workingDirectory = workingDirectory
        self.agents = agents
    }

    private func error(_ message: String) -> DockerfileError { DockerfileError("--mount: \(message)", at: place) }

    private func mount() throws(DockerfileError) -> RunMount {
        let type = values["type"]?.lowercased() ?? "bind"
        guard let allowed = MountParser.allowed[type] else {
            throw error("type=\(type) is not one of \(MountParser.allowed.keys.sorted().joined(separator: ", "))")
        }
        if let key = values.keys.sorted().first(where: { $0 != "type" && !allowed.contains($0) }) {
            throw error("\(key) means nothing for type=\(type)")
        }
        let target = values["target"].map { UnixPath.joined(workingDirectory, $0) } ?? ""
        switch type {
        case "secret": return try secret(target)
        case "ssh": return try agent(target)
        default: break
        }
        guard !target.isEmpty else { throw error("target is missing") }
        guard target != "/" else { throw error("target=/ would hide all of the image") }
        switch type {
        case "cache": return RunMount(kind: .cache(try cache(target)), target: target)
        case "tmpfs": return RunMount(kind: .memory(sizeBytes: try size()), target: target)
        default:
            let isWritable = try flag("readwrite", otherwise: try !flag("readonly", otherwise: true))
            return RunMount(
                kind: .files(from: source, path: UnixPath.joined("/", values["source"] ?? ""), isReadOnly: !isWritable),
                target: target)
        }
    }

    private var source: String? { values["from"].flatMap { $0.isEmpty ? nil : $0 } }

    private func flag(_ key: String, otherwise: Bool = false) throws(DockerfileError) -> Bool {
        switch values[key]?.lowercased() {
        case nil: return otherwise
        case "true", "1", "t": return true
        case "false", "0", "f": return false
        case let other?: throw error("\(key)=\(other) is neither true nor false")
        }
    }

    private func number(_ key: String, radix: Int = 10, otherwise: UInt32 = 0) throws(DockerfileError) -> UInt32 {
        guard let text = values[key] else { return otherwise }
        guard let number = UInt32(text, radix: radix), radix == 10 || number <= 0o7777, !text.hasPrefix("+") else {
            throw error("\(key)=\(text) is no \(radix == 8 ? "octal mode" : "number")")
        }
        return number
    }

    private func size() throws(DockerfileError) -> Int64 {
        guard let text = values["size"] else { return 0 }
        guard let bytes = Int64(dockerSize: text) else { throw error("size=\(text) is not a size like 64m") }
        return bytes
    }

    private func cache(_ target: String) throws(DockerfileError) -> CacheMount {
        let sharing = values["sharing"]?.lowercased() ?? "shared"
        guard let sharing = CacheMount.Sharing(rawValue: sharing) else {
            throw error("sharing=\(sharing) is not one of shared, private, locked")
        }
        return CacheMount(
            id: values["id"].flatMap { $0.isEmpty ? nil : $0 } ?? target, sharing: sharing,
            isReadOnly: try flag("readonly", otherwise: try !flag("readwrite", otherwise: true)), from: source,
            source: UnixPath.joined("/", values["source"] ?? ""), mode: try number("mode", radix: 8, otherwise: 0o755),
            user: try number("uid"), group: try number("gid"))
    }

    private func secret(_ target: String) throws(DockerfileError) -> RunMount {
        if values["id"] != nil, values["source"] != nil { throw error("id and source mean the same: give one of them") }
        let named = values["id"] ?? values["source"] ?? ""
        let id = named.isEmpty ? UnixPath.name(of: target) : named
        guard !id.isEmpty else { throw error("id is missing") }
        let variable = values["env"].flatMap { $0.isEmpty ? nil : $0 }
        let place = target.isEmpty && variable == nil ? "/run/secrets/\(UnixPath.name(of: id))" : target
        return RunMount(
            kind: .secret(
                SecretMount(
                    id: id, isRequired: try flag("required"), variable: variable,
                    mode: try number("mode", radix: 8, otherwise: 0o400), user: try number("uid"),
                    group: try number("gid"))), target: place)
    }

    private func agent(_ target: String) throws(DockerfileError) -> RunMount {
        let id = values["id"].flatMap { $0.isEmpty ? nil : $0 } ?? "default"
        return RunMount(
            kind: .agent(
                id: id, isRequired: try flag("required"), user: try number("uid"), group: try number("gid"),
                mode: try number("mode", radix: 8, otherwise: 0o600)),
            target: target.isEmpty ? "/run/buildkit/ssh_agent.\(agents)" : target)
    }
}
