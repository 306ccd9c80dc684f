import ClusterModel
public import ClusterState
public import Primitives

/// The names of new services. Those that differ only in case count as the same, because DNS cannot tell them apart.
public enum ServiceName {
    /// Maximum length of the base name. Leaves room for a numeric suffix within the limit of 63 characters.
    private static let characters = 56

    /// - Returns: `web` for `registry:5000/team/web:1`, or `web-2` if that name is taken.
    public static func free(for image: String, in tables: ClusterTables) -> String {
        let path = image.prefix { $0 != "@" }.split(separator: "/").last ?? ""
        let name = path.prefix { $0 != ":" }.map { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") ? $0 : "-" }
        let words = String(name.prefix(characters)).split(separator: "-").joined(separator: "-")
        let base = words.isEmpty ? "service" : words
        let taken = Set(tables.services.sorted.map { $0.spec.name.lowercased() })
        if !taken.contains(base.lowercased()) { return base }
        var number = 2
        while taken.contains("\(base.lowercased())-\(number)") { number += 1 }
        return "\(base)-\(number)"
    }

    /// - Throws: ``Failure`` with code `alreadyExists`, naming the service that has the name.
    public static func checkIsFree(_ name: String, in tables: ClusterTables) throws(Failure) {
        let lowercased = name.lowercased()
        let owner =
            tables.service(named: name)
            ?? tables.services.filter {
                $0.spec.name.utf8.count == name.utf8.count && $0.spec.name.lowercased() == lowercased
            }.first
        guard let taken = owner?.spec.name else { return }
        let reason = taken == name ? "" : ", and DNS cannot tell \(name) from it: choose another name"
        throw Failure(.alreadyExists, TransactionRefusal.nameTaken(kind: "service", name: taken).description + reason)
    }
}
