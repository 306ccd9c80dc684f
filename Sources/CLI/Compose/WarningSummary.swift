/// Summarizes warnings as one line per kind, with all positions.
public enum WarningSummary {
    /// A kind's only warning is printed unchanged; several become `KIND, N times: compose.yml:4, 9`.
    public static func lines(_ warnings: [ComposeWarning]) -> [String] {
        var order: [ComposeWarning.Kind] = []
        var groups: [ComposeWarning.Kind: [ComposeWarning]] = [:]
        for warning in warnings {
            if groups[warning.kind] == nil { order.append(warning.kind) }
            groups[warning.kind, default: []].append(warning)
        }
        return order.map { kind in
            let group = groups[kind] ?? []
            if group.count == 1, let only = group.first { return only.description }
            return "\(kind.title), \(group.count) times: \(places(of: group))"
        }
    }

    /// Formats `compose.yml:4, 9, db.yml:2`, or grouped by subject: `TAG compose.yml:4, 9; PORT compose.yml:5`.
    private static func places(of warnings: [ComposeWarning]) -> String {
        var order: [String] = []
        var subjects: [String: [Place]] = [:]
        for warning in warnings.prefix(ComposeLimits.warningPlaces) {
            if subjects[warning.subject] == nil { order.append(warning.subject) }
            subjects[warning.subject, default: []].append(warning.place)
        }
        var text = order.map { subject in
            (subject.isEmpty ? "" : subject + " ") + lines(of: subjects[subject] ?? [])
        }.joined(separator: "; ")
        if warnings.count > ComposeLimits.warningPlaces {
            text += " and \(warnings.count - ComposeLimits.warningPlaces) more"
        }
        return text
    }

    private static func lines(of places: [Place]) -> String {
        var parts: [String] = []
        var last: Place?
        for place in places where place.line != last?.line || place.file != last?.file {
            parts.append(place.file == last?.file && place.line > 0 ? String(place.line) : place.lineDescription)
            last = place
        }
        return parts.joined(separator: ", ")
    }

    /// Replaces object names and list indexes with wildcards: `services.*.volumes[*] …`.
    static func general(_ message: String) -> String {
        let path = message.prefix { !$0.isWhitespace && $0 != ":" }
        var parts = path.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard parts.count > 2, ["services", "networks", "volumes", "secrets", "configs"].contains(parts[0]) else {
            return message
        }
        parts[1] = "*"
        parts = parts.map { part in
            part.hasSuffix("]") ? String(part.prefix { $0 != "[" }) + "[*]" : part
        }
        return parts.joined(separator: ".") + message[path.endIndex...]
    }
}
