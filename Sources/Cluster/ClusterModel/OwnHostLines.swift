public import Primitives

/// A container's own entries in /etc/hosts: one line per address, all with the same names.
public enum OwnHostLines {
    /// The container label with a task's domain name, for which Docker's services have no field.
    public static let domainLabel = OwnLabel.domainName.name
    /// The kernel's limit.
    public static let domainBytes = 64

    public static func isDomain(_ text: String) -> Bool {
        text.utf8.count <= domainBytes && text.allSatisfy { $0.isLetter || $0.isNumber || "._-".contains($0) }
    }

    /// The host name of a container that was given none: its short id, continued up to the first letter. The C library
    /// takes a name of digits for an address, and does not look it up.
    public static func hostname(ofContainer id: String) -> String {
        String(id.prefix(max(12, id.prefix { $0.isNumber }.count + 1)))
    }

    /// - Parameter domainName: appended to the hostname; empty if none.
    public static func names(hostname: String, domainName: String = "") -> String {
        let whole = domainName.isEmpty ? hostname : "\(hostname).\(domainName)"
        // Programs also resolve the short form of a dotted name.
        let short = whole.prefix { $0 != "." }
        return short.isEmpty || short.count == whole.count ? whole : "\(whole) \(short)"
    }

    public static func line(_ address: IPv4Address, names: String) -> String { "\(address)\t\(names)" }

    /// Returns the file updated for the container's new addresses. All other lines are preserved.
    ///
    /// - Parameter names: used if no line of a former address supplies the names.
    public static func changed(
        _ text: String, from former: [IPv4Address], to current: [IPv4Address], names: String
    ) -> String {
        func split(_ line: Substring) -> (address: IPv4Address, names: String)? {
            let address = line.prefix { $0 != "\t" && $0 != " " }
            return IPv4Address(String(address)).map { ($0, String(line.dropFirst(address.count + 1))) }
        }
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        if lines.last?.isEmpty == true { lines.removeLast() }
        let known = lines.lazy.compactMap(split).first { former.contains($0.address) }?.names
        lines.removeAll { line in
            split(line).map { former.contains($0.address) && !current.contains($0.address) } ?? false
        }
        let new = current.filter { !former.contains($0) }.map { line($0, names: known ?? names) }
        return (lines.map(String.init) + new).map { $0 + "\n" }.joined()
    }
}
