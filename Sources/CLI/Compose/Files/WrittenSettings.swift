import ClusterModel

/// One value of the merged compose files. Two sets of files can be compared by these without a cluster, whichever file
/// has a value, and whether it is written in a list of `KEY=VALUE` or in a map.
public struct WrittenSetting: Hashable, Sendable {
    /// Such as `services.web.environment.TITLE`. All items of a list have the list's path.
    public var path: String
    /// The text before interpolation.
    public var written: String
    public var text: String
    /// The variables without a value whose defaults apply.
    public var defaulted: [String] = []
    public var place: Place
}

extension WrittenSetting {
    private static let filePrefix: String = "file "

    /// The content of a file that was written in a browser, and that a service mounts.
    public init(file name: String, bytes: [UInt8]) {
        let text = String(decoding: bytes, as: UTF8.self)
        self.init(path: Self.filePrefix + name, written: text, text: text, place: Place(file: name))
    }

    /// The name of the file whose content has this path; nil for another setting.
    public static func fileName(in path: String) -> String? {
        path.hasPrefix(filePrefix) ? String(path.dropFirst(filePrefix.count)) : nil
    }
}

/// Flattens merged files into their ``WrittenSetting``s.
struct WrittenSettings {
    /// The top-level keys with an effect of their own. Others only hold anchors.
    private static let sections: Set<String> = [
        "services", "networks", "volumes", "secrets", "configs", "x-http", StackReader.shippingKey,
        StackReader.autoUpdateKey, Edition.key,
    ]
    private static let listsOfPairs: Set<String> = ["environment", "labels", "annotations", "sysctls", "args"]
    /// The order of these lists matters, so each is one value.
    private static let commands: Set<String> = ["command", "entrypoint", "test", "exec", "x-pre-deploy"]

    /// By path, to which an item of a list adds its written text.
    private(set) var all: [String: WrittenSetting] = [:]
    private let project: Project
    private let loader: ComposeLoader

    init(_ root: Element, of project: Project, _ plan: StackPlan, _ loader: ComposeLoader) {
        self.project = project
        self.loader = loader
        guard case .map(let sections) = root.content else { return }
        for section in sections where Self.sections.contains(section.key) {
            add(section.value, at: section.key, key: section.key)
        }
        for service in plan.services { addLinesOfEnvFiles(of: service, at: root.place) }
        guard let kept = loader.kept, kept.notes.isFromBrowser else { return }
        for path in Field(root: root).payloads.compactMap({ $1["file"]?.element.text }) {
            let file = WrittenSetting(file: kept.name(of: path), bytes: kept.files[path] ?? [])
            all[file.path] = file
        }
    }

    private mutating func add(_ element: Element, at path: String, key: String) {
        switch element.content {
        case .map(let entries):
            for entry in entries { add(entry.value, at: "\(path).\(entry.key)", key: entry.key) }
        case .list(let items) where Self.listsOfPairs.contains(key):
            for item in items {
                var pair: WrittenSetting = setting(item, at: path)
                let name: Substring = pair.text.prefix { $0 != "=" }
                pair.path += ".\(name)"
                pair.written = String(pair.written.drop { $0 != "=" }.dropFirst())
                pair.text = String(pair.text.dropFirst(name.count + 1))
                all[pair.path] = pair
            }
        case .list(let items) where !Self.commands.contains(key):
            for item in items.map({ setting($0, at: path) }) { all["\(path) \(item.written)"] = item }
        case .list, .scalar, .null: all[path] = setting(element, at: path)
        }
    }

    /// Joins the scalars of an element. Relative paths stay relative, so that two checkouts have equal settings.
    private func setting(_ element: Element, at path: String) -> WrittenSetting {
        var written: [String] = []
        var texts: [String] = []
        var defaulted: [String] = []
        element.visit { part in
            guard case .scalar(let scalar) = part.content else { return }
            let text: String = scalar.wasRelative ? scalar.text.replacing(loader.folder, with: ".") : scalar.text
            let template: String? = scalar.written ?? scalar.writtenInList
            written.append(template ?? text)
            texts.append(text)
            guard template != nil else { return }
            let variables: [String: String] = project.environments[part.place.file] ?? loader.environment
            defaulted += Element.variableNames(in: template).filter {
                !$0.isEmpty && variables[$0, default: ""].isEmpty && !scalar.unset.contains($0)
            }
        }
        return WrittenSetting(
            path: path, written: written.joined(separator: " "), text: texts.joined(separator: " "),
            defaulted: defaulted, place: element.place)
    }

    private mutating func addLinesOfEnvFiles(of service: ServicePlan, at place: Place) {
        for line in service.spec.task.container.environment {
            let name = String(line.prefix { $0 != "=" })
            let path: String = "services.\(service.key).environment.\(name)"
            guard all[path] == nil else { continue }
            let value = String(line.dropFirst(name.count + 1))
            let written: String = loader.stored[name] == value ? "${\(name)}" : value
            all[path] = WrittenSetting(path: path, written: written, text: value, place: place)
        }
    }
}
