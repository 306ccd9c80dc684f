import ClusterModel
import DockerSchema
import Primitives
import SettingParsers

extension ServiceReader {
    /// - Returns: false if the key is not a scalar setting of the container.
    mutating func readContainer(_ field: Field) throws(ComposeError) -> Bool {
        // `key:` without a value counts as absent.
        if field.element.isNull, Self.singleKeys.contains(field.key) { return true }
        switch field.key {
        case "command":
            spec.task.container.arguments = try field.command()
            // An empty command only takes effect together with an entrypoint, which clears the image's command.
            if spec.task.container.arguments.isEmpty, try service.written("entrypoint")?.command().isEmpty ?? true {
                stack.diagnostics.warn("\(field.path) is empty: the image's own command stays", at: field.keyPlace)
            }
        case "entrypoint":
            spec.task.container.command = try field.command()
            // An empty list would keep the image's entrypoint.
            if spec.task.container.command.isEmpty { spec.task.container.command = [""] }
        case "stop_grace_period": spec.task.container.stopGracePeriod = try field.duration()
        default: return try readSimple(field)
        }
        return true
    }

    private static let singleKeys = Set(
        ["command", "entrypoint", "stop_grace_period"] + ContainerSettings.all.map(\.key))

    private mutating func readSimple(_ field: Field) throws(ComposeError) -> Bool {
        if let setting = ContainerSettings.texts.first(where: { $0.key == field.key }) {
            spec.task.container[keyPath: setting.model] = try field.text()
        } else if let setting = ContainerSettings.switches.first(where: { $0.key == field.key }) {
            spec.task.container[keyPath: setting.model] = try field.bool()
        } else if let (setting, range) = ContainerSettings.numbers.first(where: { $0.setting.key == field.key }) {
            spec.task.container[keyPath: setting.model] = try field.integer(in: range)
        } else {
            return false
        }
        return true
    }

    /// - Returns: false for a key that is not a list or map of the container.
    mutating func readLists(_ field: Field) throws(ComposeError) -> Bool {
        let earlierFault = spec.task.container.dns.fault
        switch field.key {
        case "environment", "env_file":
            // Both are read at once, because the files come first whatever the order of the keys.
            guard field.key == "environment" || service["environment"] == nil else { return true }
            spec.task.container.environment = try environment()
        case "labels", "label_file":
            guard field.key == "labels" || service["labels"] == nil else { return true }
            spec.task.container.labels = try containerLabels()
        case "cap_add": spec.task.container.capabilitiesAdded = try capabilities(field)
        case "cap_drop": spec.task.container.capabilitiesDropped = try capabilities(field)
        case "dns": spec.task.container.dns.nameservers = try addresses(field)
        case "sysctls": spec.task.container.sysctls = try field.labels()
        case "ulimits": spec.task.container.ulimits = try ulimits(field)
        case "extra_hosts": spec.task.container.hosts = try extraHosts(field)
        case let key:
            guard let setting = ContainerSettings.lists.first(where: { $0.key == key }) else { return false }
            // An empty text, often from an unset variable, names nothing.
            spec.task.container[keyPath: setting.model] = try field.texts().filter { !$0.stripped.isEmpty }
        }
        // Not an error, because the managers accept the values that a service already has.
        if let fault = spec.task.container.dns.fault, fault != earlierFault {
            stack.diagnostics.warn(
                "\(field.path): \(fault); new DNS settings with it are refused", at: field.place, cause: .hint)
        }
        return true
    }

    private func capabilities(_ field: Field) throws(ComposeError) -> [String] {
        var names: [String] = []
        for item in try field.items() {
            let text = try item.nonEmptyText()
            if let fault = KernelNames.fault(ofCapability: text) { throw item.error(fault) }
            let upper = text.uppercased()
            let name = upper == "ALL" || upper.hasPrefix("CAP_") ? upper : "CAP_" + upper
            if !names.contains(name) { names.append(name) }
        }
        return names.sorted()
    }

    private func addresses(_ field: Field) throws(ComposeError) -> [String] {
        var addresses: [String] = []
        for item in try field.itemsOrSelf() where !item.isNullOrEmpty {
            let text = try item.text()
            guard IPv4Address(text) != nil || text.contains(":") else {
                throw item.error("\"\(text)\" is not an IP address")
            }
            addresses.append(text)
        }
        return addresses
    }

    func ulimits(_ field: Field) throws(ComposeError) -> [Ulimit] {
        var limits: [Ulimit] = []
        for limit in try field.members() {
            if let fault = KernelNames.fault(ofResourceLimit: limit.key) {
                throw ComposeError("\(field.path): \(fault)", at: limit.keyPlace)
            }
            guard case .map = limit.element.content else {
                let value = try limit.integer(in: -1...Int64.max)
                limits.append(Ulimit(name: limit.key, soft: value, hard: value))
                continue
            }
            guard let soft = limit["soft"], let hard = limit["hard"] else {
                throw limit.error("needs both soft and hard")
            }
            limits.append(
                Ulimit(
                    name: limit.key, soft: try soft.integer(in: -1...Int64.max),
                    hard: try hard.integer(in: -1...Int64.max)))
        }
        return limits.sorted { $0.name < $1.name }
    }

    /// Converts each `NAME:ADDRESS` or `NAME=ADDRESS` to a line of /etc/hosts.
    private func extraHosts(_ field: Field) throws(ComposeError) -> [String] {
        var lines: [String] = []
        for pair in try field.pairs(separators: [":", "="]) {
            let addresses: [String] = (pair.value ?? "").split(separator: ",").map { String($0) }
            guard !addresses.isEmpty, !pair.key.isEmpty else { throw pair.field.error("must be NAME:ADDRESS") }
            for var address in addresses {
                if address.hasPrefix("["), address.hasSuffix("]") { address = String(address.dropFirst().dropLast()) }
                guard IPv4Address(address) != nil || address.contains(":") || address == HostGateway.name else {
                    throw pair.field.error("\"\(address)\" is not an IP address")
                }
                lines.append("\(address) \(pair.key)")
            }
        }
        return lines
    }
}
