public import Primitives

/// An external build cache, as given by `--cache-from` or `--cache-to`.
public struct CacheLocation: Hashable, Sendable {
    /// The name of an image or cache in a registry; nil means the image being built.
    public var reference: String?
    /// `mode=max`: includes the steps of all stages, not only those that make up the image.
    public var hasAllStages = false
    /// `ignore-error`: the build succeeds even if the cache cannot be pushed.
    public var mayFail = false
    /// A bare image name, as in Docker's classic builder. The node may have that image locally.
    public var isPlainName = false
    /// The original text.
    public var text: String

    private init(text: String) { self.text = text }

    /// Parses `type=registry,ref=registry:5000/web:cache,mode=max`, `type=inline`, or a comma-separated list of names.
    ///
    /// - Throws: ``Failure`` saying what is not supported.
    public static func read(_ text: String, isTarget: Bool = false) throws(Failure) -> [CacheLocation] {
        let fields = MountOption.parts(text)
        if !fields.contains(where: { $0.contains("=") }) {
            return fields.map { name in
                var place = CacheLocation(text: name)
                place.reference = name
                place.isPlainName = true
                return place
            }
        }
        return [try place(text, fields, isTarget)]
    }

    private static func place(_ text: String, _ fields: [String], _ isTarget: Bool) throws(Failure) -> CacheLocation {
        func failure(_ problem: String) -> Failure {
            Failure(.invalidArgument, "--cache-\(isTarget ? "to" : "from") \(text): \(problem)")
        }
        var place = CacheLocation(text: text)
        var type = ""
        for field in fields {
            let pair = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(\.trimmed)
            let (key, value) = (pair[0].lowercased(), pair.count > 1 ? pair[1] : "")
            switch (key, value) {
            case ("type", _): type = value
            case ("ref", _): place.reference = value.isEmpty ? nil : value
            case ("mode", "min") where isTarget: place.hasAllStages = false
            case ("mode", "max") where isTarget: place.hasAllStages = true
            case ("ignore-error", "true") where isTarget: place.mayFail = true
            case ("ignore-error", "false") where isTarget: place.mayFail = false
            // Accepted without effect: the cache is always written this way.
            case ("image-manifest", "true"), ("oci-mediatypes", "true"), ("compression", "gzip"): break
            default: throw failure("\"\(field)\" is not supported")
            }
        }
        switch type {
        case "registry":
            guard place.reference != nil else { throw failure("type=registry requires ref=NAME") }
        case "inline":
            guard isTarget else { throw failure("to import an inline cache, give the name of its image instead") }
            guard place.reference == nil, !place.hasAllStages else {
                throw failure("type=inline supports neither ref nor mode=max: use type=registry")
            }
        default: throw failure("type must be registry\(isTarget ? " or inline" : "")")
        }
        return place
    }
}
