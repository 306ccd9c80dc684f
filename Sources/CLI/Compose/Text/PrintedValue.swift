import DockerSchema

/// Decides which values are printed without quotes. Docker requires a number or boolean for some settings, and rejects
/// them where it expects a string.
enum PrintedValue {
    /// - Parameter path: the keys that lead to the value.
    /// - Returns: nil for a text that needs quotes.
    static func text(of scalar: Element.Scalar, at path: [String]) -> String? {
        guard needsQuotesAsString(scalar.text) else {
            return scalar.isPlain && Element.isSafe(scalar.text) ? scalar.text : nil
        }
        switch meaning(at: path) {
        case .text: return nil
        case .both: return scalar.isPlain && Element.isSafe(scalar.text) ? scalar.text : nil
        case .value:
            if let isTrue = Scalars.bool(scalar.text) { return String(isTrue) }
            return Scalars.integer(scalar.text) != nil || Double(scalar.text) != nil ? scalar.text : nil
        }
    }

    /// Whether YAML may read the unquoted text as a number, boolean, date or null.
    static func needsQuotesAsString(_ text: String) -> Bool {
        guard let first = text.first else { return false }
        return first.isNumber || "+-.".contains(first) || text == "~" || text.lowercased() == "null"
            || Scalars.bool(text) != nil
    }

    private enum Meaning {
        case text
        /// A number or boolean, never a string.
        case value
        /// Printed as written, because quotes change the meaning.
        case both
    }

    private static func meaning(at path: [String]) -> Meaning {
        // The first two keys are a section and a user-defined name.
        let setting = path.dropFirst(2)
        guard let key = setting.last else { return .text }
        if setting.dropLast().contains(where: { maps.contains($0) }) { return .text }
        if ["ports", "expose", "mode"].contains(key) { return .both }
        if setting.first == "ulimits" { return .value }
        let pair = setting.suffix(2).joined(separator: ".")
        return values.contains(key) || values.contains(pair) ? .value : .text
    }

    /// Maps with user-defined keys and string values.
    private static let maps: Set<String> = [
        "environment", "labels", "annotations", "driver_opts", "options", "sysctls", "extra_hosts", "args",
        "aux_addresses", "storage_opt",
    ]

    private static let values = Set(
        [
            "replicas", "parallelism", "max_failure_ratio", "max_attempts", "max_replicas_per_node", "limits.pids",
            "discrete_resource_spec.value", "retries", "disable", "ports.target", "ports.published", "nocopy",
            "create_host_path", "tmpfs.size", "privileged", "scale", "pids_limit", "external", "internal", "attachable",
            "enable_ipv6", "required", "priority",
        ] + ContainerSettings.switches.map(\.key) + ContainerSettings.numbers.map(\.setting.key))
}
