/// Translates syntax that Compose accepts but Docker's client does not into syntax that both accept, for deployments
/// and for the output of `stack config`.
enum ComposeSpelling {
    static func translate(in root: inout Element) throws(ComposeError) {
        for path in [["extra_hosts"], ["build", "extra_hosts"]] {
            try root.change((["services", "*"] + path)[...]) { translate(hosts: &$0) }
        }
        try root.change(["services", "*", "deploy", "restart_policy", "condition"]) { condition in
            guard case .scalar(var scalar) = condition.content, let name = conditions[scalar.text] else { return }
            scalar.text = name
            condition.content = .scalar(scalar)
        }
    }

    /// Maps values of `restart` to restart conditions.
    private static let conditions = ["always": "any", "unless-stopped": "any", "no": "none"]

    /// `{api: [10.7.0.1, 10.7.0.2]}` becomes a list with a line for each address.
    private static func translate(hosts: inout Element) {
        guard case .map(let entries) = hosts.content else { return }
        var hasList = false
        var lines: [Element] = []
        for entry in entries {
            var addresses = [entry.value]
            if case .list(let items) = entry.value.content { (addresses, hasList) = (items, true) }
            for address in addresses {
                // The reader reports anything else as an error.
                guard case .scalar(var scalar) = address.content else { return }
                scalar.text = "\(entry.key):\(scalar.text)"
                lines.append(Element(content: .scalar(scalar), place: address.place))
            }
        }
        if hasList { hosts.content = .list(lines) }
    }

    /// Fills in variables without a value from the caller's environment, so that the output means the same elsewhere.
    static func complete(_ root: inout Element, from variables: [String: String]) throws(ComposeError) {
        for path in [["environment"], ["build", "args"], ["x-pre-deploy", "environment"]] {
            try root.change((["services", "*"] + path)[...]) { ProjectReader.complete(&$0, from: variables) }
        }
        for key in ["pre_start", "post_start", "pre_stop"] {
            try root.change(["services", "*", key]) { hooks throws(ComposeError) in
                guard case .list(var items) = hooks.content else { return }
                for index in items.indices {
                    try items[index].change(["environment"]) { ProjectReader.complete(&$0, from: variables) }
                }
                hooks.content = .list(items)
            }
        }
    }
}
