import ClusterModel
package import DockerSchema
package import Primitives

/// A request's path and query, decoded.
package struct RequestTarget: Sendable {
    /// nil if the path has no version prefix.
    package var version: APIVersion?
    package var path: [String]
    package var query: Query

    /// - Throws: ``Failure`` with code `invalidArgument` for an invalid percent escape or an unsupported API version.
    package init(_ target: String) throws(Failure) {
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        var path: [String] = []
        for segment in (parts.first ?? "").split(separator: "/") {
            guard let decoded = PercentCoding.decode(segment, plusIsSpace: false) else {
                throw Failure(.invalidArgument, "the path has a broken escape: \(segment)")
            }
            path.append(decoded)
        }
        if let first = path.first, first.hasPrefix("v"), let version = APIVersion(String(first.dropFirst())) {
            guard version >= Docker.oldestAPIVersion else {
                throw Failure(
                    .invalidArgument,
                    "client version \(version) is too old. Minimum supported API version is "
                        + "\(Docker.oldestAPIVersion), please upgrade your client to a newer version")
            }
            guard version <= Docker.apiVersion else {
                throw Failure(
                    .invalidArgument,
                    "client version \(version) is too new. Maximum supported API version is \(Docker.apiVersion)")
            }
            self.version = version
            path.removeFirst()
        }
        self.path = path
        query = try Query(parts.count > 1 ? parts[1] : "")
    }

    /// Whether the request's API version is older than 1.`minor`. A request without a version counts as the newest.
    package func isOlder(thanMinor minor: Int) -> Bool {
        version.map { $0 < APIVersion(major: 1, minor: minor) } ?? false
    }

    /// Whether the path names this version or a newer one. New refusals ask this, so that scripts without a version
    /// keep working.
    package func namesVersion(fromMinor minor: Int) -> Bool { version != nil && !isOlder(thanMinor: minor) }
}

/// The parameters after the question mark.
package struct Query: Sendable {
    private var values: [String: [String]] = [:]

    package init(_ pairs: [(String, String)]) { for (name, value) in pairs { values[name, default: []].append(value) } }

    package init(_ text: Substring) throws(Failure) {
        for pair in text.split(separator: "&") {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard let name = PercentCoding.decode(parts[0], plusIsSpace: true),
                let value = PercentCoding.decode(parts.count > 1 ? parts[1] : "", plusIsSpace: true)
            else { throw Failure(.invalidArgument, "the query has a broken escape: \(pair)") }
            values[name, default: []].append(value)
        }
    }

    package subscript(name: String) -> String? { values[name]?.first.flatMap { $0.isEmpty ? nil : $0 } }

    /// Returns the names that occur in the query.
    package func given(_ names: String...) -> Set<String> { Set(names.filter { values[$0] != nil }) }

    package func all(_ name: String) -> [String] { values[name] ?? [] }

    /// Docker's rule for booleans: true unless the value is empty, 0, no, false or none.
    package func flag(_ name: String, default: Bool = false) -> Bool {
        guard let value = values[name]?.first else { return `default` }
        return !["", "0", "no", "false", "none"].contains(value.lowercased())
    }

    /// The version that an update is based on.
    package func version() throws(Failure) -> UInt64 {
        guard let version = UInt64(self["version"] ?? "") else {
            throw Failure(
                .invalidArgument, "invalid version \"\(self["version"] ?? "")\": give the object's Version.Index")
        }
        return version
    }

    /// Parses a time in seconds since 1970, with an optional fraction, or in RFC 3339; nil if it is missing or `0`.
    package func time(_ name: String) throws(Failure) -> Timestamp? {
        guard let text = self[name], text != "0" else { return nil }
        return try Query.time(text, name)
    }

    /// Like ``time(_:)``, but also accepts an age such as `24h`.
    package static func timeOrAge(_ text: String, _ name: String, now: Timestamp) throws(Failure) -> Timestamp {
        if let age = Duration(goNotation: text) { return now - age }
        return try time(text, name)
    }

    private static func time(_ text: String, _ name: String) throws(Failure) -> Timestamp {
        if let time = Timestamp(rfc3339: text) { return time }
        let parts = text.split(separator: ".", maxSplits: 1)
        guard let seconds = parts.first.flatMap({ Int64($0) }) else {
            throw Failure(.invalidArgument, "\(name): \"\(text)\" is not a time between the years 1678 and 2261")
        }
        var nanoseconds: Int64 = 0
        if parts.count == 2 {
            let digits = (parts[1] + "000000000").prefix(9)
            guard let fraction = Int64(digits) else {
                throw Failure(.invalidArgument, "\(name): \"\(text)\" is not a time")
            }
            nanoseconds = fraction
        }
        return Timestamp(nanoseconds: nanoseconds) + .seconds(seconds)
    }
}

extension Query {
    package func required(_ name: String) throws(Failure) -> String {
        guard let value = self[name], !value.isEmpty else {
            throw Failure(.invalidArgument, "the parameter \(name) is missing")
        }
        return value
    }
}
