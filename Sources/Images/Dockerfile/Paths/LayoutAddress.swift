/// A build context that is an image in a folder: `oci-layout://FOLDER[:TAG][@DIGEST]`.
public enum LayoutAddress {
    public static let scheme = "oci-layout://"

    /// - Returns: nil for another kind of address. The reference is the digest, or else the tag, or empty.
    public static func parts(of address: String) -> (folder: String, reference: String)? {
        guard address.hasPrefix(scheme) else { return nil }
        let rest = address.dropFirst(scheme.count)
        let name = rest[(rest.lastIndex(of: "/") ?? rest.startIndex)...]
        let end = name.firstIndex { $0 == ":" || $0 == "@" } ?? rest.endIndex
        return (String(rest[..<end]), String(rest[(name.firstIndex(of: "@") ?? end)...].dropFirst()))
    }
}
