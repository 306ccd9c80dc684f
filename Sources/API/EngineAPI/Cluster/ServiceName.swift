import ClusterState

/// Generates names for services that are created without one.
enum ServiceName {
    /// Maximum length of the base name. Leaves room for a numeric suffix within the limit of 63 characters.
    private static let characters = 56

    /// - Returns: `web` for `registry:5000/team/web:1`, or `web-2` if that name is taken.
    static func free(for image: String, in tables: ClusterTables) -> String {
        let path = image.prefix { $0 != "@" }.split(separator: "/").last ?? ""
        let name = path.prefix { $0 != ":" }.map { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") ? $0 : "-" }
        let words = String(name.prefix(characters)).split(separator: "-").joined(separator: "-")
        let base = words.isEmpty ? "service" : words
        if tables.service(named: base) == nil { return base }
        var number = 2
        while tables.service(named: "\(base)-\(number)") != nil { number += 1 }
        return "\(base)-\(number)"
    }
}
