import ClusterModel

/// The tag of a container's log lines, and the labels and environment variables that are attached to them.
public struct LogAttributes: Hashable, Sendable {
    /// Placeholders such as `{{.Name}}` are expanded; nil means the driver's default.
    public var tag: String?
    public var labels: [String] = []
    public var labelPattern: String?
    public var variables: [String] = []
    public var variablePattern: String?

    init() {}

    init(_ options: inout LogOptionReader) throws(LogDriver.Fault) {
        tag = options.text("tag")
        if let tag, let unknown = LogSource.unknownPlaceholder(in: tag) {
            throw options.fault(
                "tag", tag, "a text with the placeholders \(LogSource.placeholders.joined(separator: ", ")): \(unknown)"
            )
        }
        func list(_ text: String?) -> [String] { text?.split(separator: ",").map(String.init) ?? [] }
        labels = list(options.text("labels"))
        variables = list(options.text("env"))
        labelPattern = try LogAttributes.pattern("labels-regex", &options)
        variablePattern = try LogAttributes.pattern("env-regex", &options)
    }

    private static func pattern(
        _ name: String, _ options: inout LogOptionReader
    ) throws(LogDriver.Fault) -> String? {
        guard let text = options.text(name) else { return nil }
        guard (try? Regex(text)) != nil else { throw options.fault(name, text, "a regular expression") }
        return text
    }

    /// Returns the selected labels and variables by name. A variable overrides a label of the same name.
    public func chosen(labels all: [String: String], environment: [String]) -> [String: String] {
        var values: [String: String] = [:]
        for variable in environment {
            guard let split = variable.firstIndex(of: "=") else { continue }
            values[String(variable[..<split])] = String(variable[variable.index(after: split)...])
        }
        return LogAttributes.pick(all, labels, labelPattern)
            .merging(LogAttributes.pick(values, variables, variablePattern)) { $1 }
    }

    private static func pick(_ all: [String: String], _ names: [String], _ pattern: String?) -> [String: String] {
        let pattern = pattern.flatMap { try? Regex($0) }
        return all.filter { name, _ in
            names.contains(name) || pattern.map { name.firstMatch(of: $0) != nil } ?? false
        }
    }
}

/// The container metadata that is sent to collectors with its log lines.
public struct LogSource: Hashable, Sendable {
    /// 64 hexadecimal digits.
    public var containerID: String
    public var containerName: String
    /// `sha256:…`.
    public var imageID: String
    public var imageName: String
    public var command: String
    /// RFC 3339.
    public var created: String
    public var labels: [String: String]
    public var environment: [String]

    public init(containerID: String, containerName: String, imageID: String, imageName: String) {
        self.containerID = containerID
        self.containerName = containerName
        self.imageID = imageID
        self.imageName = imageName
        command = ""
        created = ""
        labels = [:]
        environment = []
    }

    static let placeholders = [
        "{{.ID}}", "{{.FullID}}", "{{.Name}}", "{{.ImageID}}", "{{.ImageFullID}}", "{{.ImageName}}", "{{.DaemonName}}",
        "{{.ContainerID}}", "{{.ContainerName}}", "{{.ContainerImageID}}", "{{.ContainerImageName}}",
    ]

    public var shortID: String { String(containerID.prefix(12)) }

    private var values: [String] {
        let image = imageID.hasPrefix("sha256:") ? imageID.dropFirst(7) : imageID[...]
        return [
            shortID, containerID, containerName, String(image.prefix(12)), imageID, imageName, "docker", containerID,
            "/" + containerName, imageID, imageName,
        ]
    }

    public func expanded(_ text: String) -> String {
        var result = LogSource.tight(text)
        for (placeholder, value) in zip(LogSource.placeholders, values) {
            result = result.split(separator: placeholder, omittingEmptySubsequences: false).joined(separator: value)
        }
        return result
    }

    /// Removes whitespace inside braces, as in `{{ .Name }}`.
    private static func tight(_ text: String) -> String { text.fillingPlaceholders { "{{\($0.name)}}" } }

    static func unknownPlaceholder(in text: String) -> String? {
        var rest = tight(text)[...]
        while let open = rest.firstRange(of: "{{") {
            guard let close = rest[open.upperBound...].firstRange(of: "}}") else {
                return String(rest[open.lowerBound...])
            }
            let placeholder = String(rest[open.lowerBound..<close.upperBound])
            if !placeholders.contains(placeholder) { return placeholder }
            rest = rest[close.upperBound...]
        }
        return nil
    }
}
