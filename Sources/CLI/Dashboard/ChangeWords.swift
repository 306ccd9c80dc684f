import StackClient

/// A change of a service as people say it: without digests, and without the values of variables. Pure.
enum ChangeWords {
    /// The change with its digests. The page shows environments only on request, because they may hold passwords.
    static func exact(_ change: FieldChange) -> String {
        guard change.field.hasPrefix("environment."), change.new != nil else { return change.text }
        return "\(change.field) \(change.old == nil ? "added" : "changed")"
    }

    /// Nil for a label that a deployment keeps for itself.
    static func plain(_ change: FieldChange) -> String? {
        if ownLabels.contains(where: change.field.contains) { return nil }
        if change.field.hasPrefix("environment.") { return exact(change) }
        var short = change
        (short.old, short.new) = (change.old.map(withoutDigests), change.new.map(withoutDigests))
        guard short.old == short.new, change.old != change.new else { return short.text }
        let name = change.field.drop { $0 != "." }.dropFirst()
        return switch change.field.prefix(while: { $0 != "." }) {
        case "image": "another build of \(short.new ?? "")"
        case "secrets": "other content in the secret \(name)"
        case "configs": "other content in the config \(name)"
        case "volumes": "other files in \(name)"
        default: "\(change.field) changed"
        }
    }

    /// The detail of an entry in the audit log, such as `image web:1 → web:2, replicas 1 → 2`.
    static func plain(auditDetail text: String) -> String {
        text.split(separator: ", ").map { part in
            guard part.contains("@sha256:") else { return String(part) }
            let words = withoutDigests(String(part)).split(separator: " ")
            let isRebuilt = words.count == 4 && words[0] == "image" && words[1] == words[3]
            return isRebuilt ? "another build of \(words[1])" : words.joined(separator: " ")
        }.joined(separator: ", ")
    }

    private static let ownLabels = ["labels.swarm.stack.", "labels.com.docker.stack."]

    /// Removes an image's digest, a tag that is a commit or a hash, and the version of a stack's secret or config.
    private static func withoutDigests(_ text: String) -> String {
        let digest = /@sha256:[0-9a-f]+|:(?=[0-9]*[a-f])[0-9a-f]{12,}\b|-[0-9a-f]{8}(?=$|,)/
        return text.replacing(digest.wordBoundaryKind(.simple), with: "")
    }
}
