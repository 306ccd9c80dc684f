import ClusterModel
import Primitives

/// An ignored key that nearly spells a known one, or a service's key at a wrong level.
public struct NearMiss: Hashable, Sendable {
    /// The object that the key belongs to, by its name in the cluster.
    public enum Owner: Hashable, Sendable {
        case stack
        case service(String)
        case volume(String)
    }

    public var owner: Owner
    /// `services.db.volume`
    public var path: String
    public var place: Place
    /// `volumes`
    public var meant: String
    public var isMisplaced: Bool
    /// Whether the owner's whole setting is missing because of it. Otherwise only its ``words`` are.
    public var isWholeSetting: Bool
    /// The names, paths and numbers in its value, or in the mount or port that it is a part of, in lower case.
    public var words: Set<String>
}

/// Finds the ``NearMiss``es of merged files.
struct NearMissSearch {
    private(set) var found: [NearMiss] = []
    private var budget: ComposeBudget
    private let readsProxySettings: Bool

    /// - Parameter volumes: the volumes' names by their keys.
    init(_ root: Field, stack: String, volumes: [String: String], budget: ComposeBudget) throws(ComposeError) {
        self.budget = budget
        readsProxySettings = root.written("x-http") != nil
        let sections = (KnownKeys.keys(below: "") ?? []) + ["x-http"]
        for field in Field.children(of: root) where !sections.contains(field.key) {
            try self.budget.checkTime(at: field.keyPlace)
            for meant in KnownKeys.meanings(of: field.key, among: sections) {
                let namesProxy = ReplacedProxy(rawValue: field.element.text ?? "") != nil
                add(field, meant, of: .stack, isWhole: root.written(meant) == nil && (meant == "include" || namesProxy))
            }
            for meant in KnownKeys.meanings(of: field.key, among: KnownKeys.ofService) where !sections.contains(meant) {
                add(field, meant, of: .stack, isWhole: false, isMisplaced: true)
            }
        }
        searchServices(outside: root)
        for service in Field.children(of: root["services"]) {
            let owner = NearMiss.Owner.service("\(stack)_\(service.key)")
            try search(service, shape: "services.*", in: service, owner)
            searchLabels(of: service, owner)
        }
        for volume in Field.children(of: root["volumes"]) {
            if let name = volumes[volume.key] { try search(volume, shape: "volumes.*", in: volume, .volume(name)) }
        }
    }

    /// - Parameter shape: the path without the object's key, which may contain dots.
    private mutating func search(_ parent: Field, shape: String, in object: Field, _ owner: NearMiss.Owner)
        throws(ComposeError)
    {
        guard parent.element.isMap else {
            for item in Field.children(of: parent) where item.element.isMap {
                try search(item, shape: shape + "[]", in: object, owner)
            }
            return
        }
        guard let known = shape == "services.*" ? KnownKeys.ofService : KnownKeys.keys(below: shape) else { return }
        let isTop = parent.path == object.path
        var itemWords: Set<String>?
        for field in Field.children(of: parent) where !field.element.isNull {
            if known.contains(field.key) {
                try search(field, shape: "\(shape).\(field.key)", in: object, owner)
                continue
            }
            try budget.checkTime(at: field.keyPlace)
            for meant in KnownKeys.meanings(of: field.key, among: known) where !Self.givesUp(meant, object) {
                if shape.hasSuffix("[]"), itemWords == nil { itemWords = Self.words(of: parent.element) }
                add(field, meant, of: owner, isWhole: isTop && lacks(meant, object), words: itemWords)
            }
            guard !isTop, case .service = owner else { continue }
            for meant in KnownKeys.meanings(of: field.key, among: KnownKeys.ofService)
            where !known.contains(meant) && !Self.givesUp(meant, object) {
                add(field, meant, of: owner, isWhole: lacks(meant, object), isMisplaced: true)
            }
        }
    }

    /// Finds services that are indented too little or too much, or are in another section.
    private mutating func searchServices(outside root: Field) {
        let parents = [root] + Field.children(of: root["services"]) + ["volumes", "networks"].compactMap { root[$0] }
        for field in parents.flatMap({ Field.children(of: $0) })
        where !field.key.hasPrefix("x-") && field.path != "services" {
            guard field.written("image") != nil || field.written("build") != nil else { continue }
            add(field, "services", of: .stack, isWhole: false, isMisplaced: true, words: [field.key.lowercased()])
        }
    }

    /// Finds a route's label that is misspelt, or is a label of the containers.
    private mutating func searchLabels(of service: Field, _ owner: NearMiss.Owner) {
        if Self.givesUp("x-http", service) { return }
        for (labels, isMisplaced) in [(service["deploy"]?["labels"], false), (service["labels"], true)] {
            for pair in (try? labels?.pairs()) ?? [] where isMisplaced || !HTTPRoute.isLabel(pair.key) {
                for meant in KnownKeys.meanings(of: pair.key, among: [HTTPRoute.label]) {
                    add(pair.field, meant, of: owner, isWhole: false, isMisplaced: isMisplaced)
                }
            }
        }
    }

    private func lacks(_ key: String, _ object: Field) -> Bool {
        // These files hold routes only as the settings of another proxy.
        object.written(key) == nil && (readsProxySettings || !["env_file", "label_file"].contains(key))
    }

    /// Whether the service says `x-http: []`.
    private static func givesUp(_ key: String, _ service: Field) -> Bool {
        key == "x-http" && service[key]?.element.content == .list([])
    }

    private mutating func add(
        _ field: Field, _ meant: String, of owner: NearMiss.Owner, isWhole: Bool, isMisplaced: Bool = false,
        words: Set<String>? = nil
    ) {
        found.append(
            NearMiss(
                owner: owner, path: field.path, place: field.keyPlace, meant: meant, isMisplaced: isMisplaced,
                isWholeSetting: isWhole, words: words ?? Self.words(of: field.element)))
    }

    private static func words(of element: Element) -> Set<String> {
        switch element.content {
        case .null: return []
        case .list(let items): return Set(items.flatMap { words(of: $0) })
        case .map(let entries): return Set(entries.flatMap { words(of: $0.value).union([$0.key.lowercased()]) })
        case .scalar(let scalar):
            let names = scalar.text.lowercased().split { !($0.isLetter || $0.isNumber || "._-/*".contains($0)) }
            // `8000-8010/udp` also names its numbers.
            let numbers = names.flatMap { $0.split { "-/".contains($0) } }.filter { UInt16($0) != nil }
            return Set((names + numbers).map { String($0) })
        }
    }
}
