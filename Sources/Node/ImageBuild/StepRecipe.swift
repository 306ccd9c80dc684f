import ImageStore

/// All inputs of a step except the layers below it. The same recipe on the same layers gives the same result.
struct StepRecipe: Hashable, Sendable {
    private var text = ""

    init(_ kind: String) { add("kind", kind) }

    mutating func add(_ name: String, _ value: String) { add(name, [value]) }

    /// Each value is prefixed with its length, so that different inputs never encode to the same bytes.
    mutating func add(_ name: String, _ values: [String]) {
        text += "\(name) \(values.count)\n"
        for value in values { text += "\(value.utf8.count):\(value)\n" }
    }

    /// - Parameter stages: the digests of the stages that the step takes files from.
    func digest(taking stages: [ContentDigest] = []) -> ContentDigest {
        var recipe = self
        if !stages.isEmpty { recipe.add("stages", stages.map(\.hex)) }
        return ContentDigest(hashing: Array(recipe.text.utf8))
    }
}

extension ContentDigest {
    /// Part of every key. Changing it invalidates all caches, as needed when recipes, keys or step results change their
    /// form.
    private static let version = "2"

    /// The cache key of a step with this recipe on the given layers.
    ///
    /// - Parameter scope: see `BuildConfinement.cacheScope`.
    func key(onto layers: [StoredLayer], in scope: String? = nil) -> ContentDigest {
        var key = StepRecipe("step")
        key.add("version", ContentDigest.version)
        key.add("layers", layers.map(\.diffID.hex))
        key.add("recipe", hex)
        if let scope { key.add("scope", scope) }
        return key.digest()
    }

    /// The digest that identifies a built or cached stage by its layers.
    init(of layers: [StoredLayer]) {
        var recipe = StepRecipe("files")
        recipe.add("layers", layers.map(\.diffID.hex))
        self = recipe.digest()
    }
}

/// Encodes a step's recipe in the image history, so that any builder with the image can use it as a cache.
enum RecipeMark {
    private static let start = "swarm.step:"

    static func text(of recipe: ContentDigest) -> String { start + recipe.hex }

    static func recipe(in comment: String) -> ContentDigest? {
        guard comment.hasPrefix(start) else { return nil }
        return ContentDigest(hex: String(comment.dropFirst(start.count)))
    }
}
