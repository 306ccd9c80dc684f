import ClusterModel

/// A name that ends like those which `stack deploy` gives to secrets and configs: with the first digits of the content's
/// hash. These digits would confirm a guessed password, so viewers do not get them.
///
/// The form alone proves nothing: `shop_key-20260101` has it too.
public struct VersionedName: Hashable, Sendable {
    /// A secret and a config may have the same name. The raw values are those of policies.
    public enum Kind: String, CaseIterable, Sendable {
        case secret, config
    }

    /// Returns the name that a viewer sees of a secret or config.
    public typealias Naming = (String, Kind) -> String

    /// The label with the same digits, on an object whose name does not show that a deployment has made it.
    public static let label = OwnLabel.content.name
    public static let digits = 8

    public let stem: String
    public let version: String

    public init?(_ name: some StringProtocol) {
        let end = name.suffix(Self.digits + 1)
        guard name.count > Self.digits + 1, end.first == "-",
            end.dropFirst().allSatisfy({ "0123456789abcdef".contains($0) })
        else { return nil }
        (stem, version) = (String(name.dropLast(Self.digits + 1)), String(end.dropFirst()))
    }

    /// The name as a viewer sees it. The start of the object's id tells versions apart.
    ///
    /// - Parameter id: nil if the object is not known.
    public func outline(id: String?) -> String { "\(stem)-\(id?.prefix(Self.digits) ?? "hidden")" }

    /// Hides the version of any name that has the form.
    public static func outline(of name: String) -> String { VersionedName(name)?.outline(id: nil) ?? name }
}

extension String {
    /// A message without the versions of the secrets and configs that it names.
    public var withoutVersions: String {
        var (shown, rest) = ("", self[...])
        while !rest.isEmpty {
            var word = rest.prefix { $0.isLetter || $0.isNumber || "_.-".contains($0) }
            while word.last == "." { word.removeLast() }
            if word.isEmpty { word = rest.prefix(1) }
            // An underscore follows the stack's name, unless the name was cut before it.
            let isOfStack = word.contains("_") || word.count == ModelLimits.objectNameCharacters
            shown += isOfStack ? VersionedName.outline(of: String(word)) : String(word)
            rest = rest[word.endIndex...]
        }
        return shown
    }
}
