import ClusterModel
import Compose
package import DockerSchema
import SwarmClient

/// The old and the new value of a service's field.
package struct FieldChange: Hashable, Encodable {
    /// The compose name if there is one, otherwise the spec's path.
    package var field: String
    /// nil where it is not set.
    package var old: String?
    package var new: String?

    package init(field: String, old: String? = nil, new: String? = nil) {
        (self.field, self.old, self.new) = (field, old, new)
    }

    private enum CodingKeys: String, CodingKey {
        case field = "Field"
        case old = "Old"
        case new = "New"
    }

    /// `image web:1 → web:2`
    package var text: String {
        switch (old, new) {
        case (let old?, let new?): "\(field) \(old) → \(new)"
        case (nil, let new?): new.isEmpty ? "\(field) added" : "\(field) \(new)"
        default: "\(field) removed"
        }
    }
}

/// A service's spec flattened to named strings, so that two specs can be compared field by field.
package struct SpecFields {
    package private(set) var texts: [String: String] = [:]
    /// The value of ``StackLabels/encrypted``.
    private let encrypted: String

    /// - Parameter network: returns a network's name for its ID.
    package init(_ spec: Docker.ServiceSpec, network: (String) -> String) {
        var spec = spec
        encrypted = spec.Labels?.removeValue(forKey: StackLabels.encrypted) ?? ""
        var container = spec.TaskTemplate?.ContainerSpec ?? Docker.ContainerSpec()
        container.Labels?[StackLabels.encrypted] = nil
        for line in container.Env ?? [] {
            let parts = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            add("environment.\(parts[0])", parts.count > 1 ? parts[1] : "")
        }
        for mount in container.Mounts ?? [] { add(mount) }
        for secret in container.Secrets ?? [] {
            add("secrets.\(secret.File?.Name ?? "")", SpecFields.text(secret.SecretName, secret.File))
        }
        for config in container.Configs ?? [] {
            add("configs.\(config.File?.Name ?? "")", SpecFields.text(config.ConfigName, config.File))
        }
        for limit in container.Ulimits ?? [] {
            add("ulimits.\(limit.Name ?? "")", "\(limit.Soft ?? 0):\(limit.Hard ?? 0)")
        }
        for setting in ContainerSettings.all {
            guard let value = setting.take(from: &container) else { continue }
            add(setting.key, (value as? String) ?? (try? DockerJSON.text(value)) ?? "")
        }
        for use in spec.TaskTemplate?.Networks ?? [] {
            let texts = (use.Aliases ?? []) + [use.IPv4Address].compactMap { $0 }
            add("networks.\(network(use.Target ?? ""))", texts.joined(separator: ", "))
        }
        for port in spec.EndpointSpec?.Ports ?? [] {
            let place = port.HostIP.map { $0 + ":" } ?? ""
            let mode = port.PublishMode == "host" ? " (mode host)" : ""
            add(
                "ports.\(port.TargetPort ?? 0)/\(port.portProtocol ?? "tcp")",
                place + (port.PublishedPort.map { String($0) } ?? "any") + mode)
        }
        container.Env = nil
        container.Mounts = nil
        container.Secrets = nil
        container.Configs = nil
        container.Ulimits = nil
        spec.TaskTemplate?.ContainerSpec = container
        spec.TaskTemplate?.Networks = nil
        // The platforms follow from the image.
        spec.TaskTemplate?.Placement?.Platforms = nil
        spec.EndpointSpec?.Ports = nil
        spec.Name = nil
        // These labels are not settings of the service.
        spec.Labels?[SharingGroup.label] = nil
        spec.Labels?[ServiceSpec.createdBindsLabel] = nil
        spec.Labels?[ServiceSpec.relativeBindsLabel] = nil
        spec.Labels?[StackLabels.folder] = nil
        spec.Labels?[StackLabels.templates] = nil
        spec.Labels?[ServiceSpec.containerNameLabel] = nil
        spec.Labels?[ServiceSpec.manualUpdatesLabel] = nil
        spec.Labels?[ExposedPorts.label] = nil
        spec.Labels?[OwnLabel.keepVisitors.name] = nil
        if spec.EndpointSpec?.Mode == "dnsrr", spec.Labels?[StableNames.label] == StableNames.value {
            spec.EndpointSpec?.Mode = StableNames.mode
            spec.Labels?[StableNames.label] = nil
        }
        // Stacks run all tasks of a job at once, so omit that default.
        if spec.Mode?.ReplicatedJob?.MaxConcurrent == spec.Mode?.ReplicatedJob?.TotalCompletions {
            spec.Mode?.ReplicatedJob?.MaxConcurrent = nil
        }
        // Encoding cannot fail for Docker's types.
        let rest = (try? DockerJSON.decode(JSONValue.self, from: DockerJSON.encode(spec))) ?? .null
        walk(rest, [])
    }

    /// Joins the values of a repeated field, such as two published ports with the same target.
    private mutating func add(_ field: String, _ text: String) {
        texts[field] = texts[field].map { "\($0), \(text)" } ?? text
    }

    /// Adds a mount, with the labels for backups and standby copies as fields of their own.
    private mutating func add(_ mount: Docker.Mount) {
        var mount = mount
        let keys = BackupPolicy.Label.allCases.map { ($0.rawValue, "x-backup.\($0.composeKey)") }
        for (label, key) in keys + [(Standby.label, "x-standby")] {
            guard let value = mount.VolumeOptions?.Labels?.removeValue(forKey: label) else { continue }
            // A volume may be mounted twice, with the same labels.
            texts["volumes.\(mount.Source ?? "").\(key)"] = value
        }
        mount.VolumeOptions?.Labels?[StackLabels.namespace] = nil
        if mount.VolumeOptions?.Labels?.isEmpty == true { mount.VolumeOptions?.Labels = nil }
        if mount.VolumeOptions == Docker.VolumeOptions() { mount.VolumeOptions = nil }
        add("volumes.\(mount.Target ?? "")", SpecFields.text(of: mount))
    }

    private mutating func walk(_ value: JSONValue, _ path: [String]) {
        if path.count == 2, path[0] == "Mode", value != .null, let mode = SpecFields.modes[path[1]] {
            add("deploy.mode", mode)
        }
        guard case .object(let members) = value else {
            if value != .null, !SpecFields.unsaid.contains(path) {
                add(ComposeFieldNames.name(of: path), ComposeFieldNames.text(of: value, at: path))
            }
            return
        }
        for (key, member) in members { walk(member, path + [key]) }
    }

    private static let modes = ["Global": "global", "GlobalJob": "global-job", "ReplicatedJob": "replicated-job"]
    /// Fields that are not shown. `ForceUpdate` only counts forced task replacements.
    private static let unsaid = [["TaskTemplate", "Runtime"], ["TaskTemplate", "ForceUpdate"]]

    private static func text(_ name: String?, _ file: Docker.FileTarget?) -> String {
        var text = name ?? ""
        if let user = file?.UID, user != "0" { text += ", uid \(user)" }
        if let group = file?.GID, group != "0" { text += ", gid \(group)" }
        if let mode = file?.Mode, mode != 0o444 { text += ", mode 0" + String(mode, radix: 8) }
        return text
    }

    private static func text(of mount: Docker.Mount) -> String {
        var text = mount.mountType == "tmpfs" ? "tmpfs" : mount.Source ?? "without a name"
        if mount.ReadOnly == true { text += ", read only" }
        let options: [(any Encodable)?] = [
            mount.BindOptions, mount.VolumeOptions, mount.TmpfsOptions, mount.ImageOptions,
        ]
        for case let options? in options { text += ", " + ((try? DockerJSON.text(options)) ?? "") }
        return text
    }

    /// The sorted names of the fields whose name and text satisfy the condition.
    func names(where condition: (String, String) -> Bool) -> [String] {
        texts.filter { condition($0.key, $0.value) }.keys.sorted()
    }

    // MARK: Comparing

    /// Ordered by field, the image first.
    package func changes(to other: SpecFields) -> [FieldChange] {
        var found = Set(texts.keys).union(other.texts.keys).compactMap { field -> FieldChange? in
            let (old, new) = (texts[field], other.texts[field])
            return old == new ? nil : FieldChange(field: field, old: old, new: new)
        }
        // The label only repeats the image as the file names it.
        if found.contains(where: { $0.field == "image" }) {
            found.removeAll { $0.field == "deploy.labels.\(StackLabels.image)" }
        }
        for index in found.indices where found[index].field == "image" { found[index].shortenDigests() }
        for index in found.indices where found[index].field.hasPrefix("environment.") { found[index].hideSecret() }
        for (index, change) in found.enumerated()
        where ",\(encrypted),\(other.encrypted),".contains(",\(change.field),") {
            found[index].old = change.old.map { _ in ClearText.mask }
            found[index].new = change.new.map { _ in ClearText.mask }
        }
        return found.sorted { ($0.field == "image" ? 0 : 1, $0.field) < ($1.field == "image" ? 0 : 1, $1.field) }
    }

    /// The fields that differ from a default service.
    package var chosen: [FieldChange] {
        var plain = ServiceSpec(name: "", task: TaskSpec(container: ContainerSpec(image: "")))
        plain.hasStableNames = texts["deploy.mode"]?.hasSuffix("-job") != true
        plain.labels[OwnLabel.undoesCrashes.name] = "true"
        return SpecFields(Docker.ServiceSpec(plain), network: { $0 }).changes(to: self)
            .filter { $0.new != nil && !$0.field.hasSuffix(StackLabels.namespace) }
            .map { FieldChange(field: $0.field, old: nil, new: $0.new) }
    }
}

extension FieldChange {
    /// Masks passwords, because diffs also end up in CI logs.
    package mutating func hideSecret() {
        let words = field.dropFirst("environment.".count).uppercased().split { !$0.isLetter }
        let isSecret =
            words.last != "FILE"
            && words.contains { word in
                FieldChange.secretWords.contains { word.hasSuffix($0) } || word == "KEY" || word == "PASS"
            }
        func hidden(_ value: String) -> String {
            if isSecret { return value.isEmpty ? "" : "***" }
            // Mask the password in a URL such as `postgres://user:password@db/shop`.
            guard let start = value.firstRange(of: "://")?.upperBound,
                case let authority = value[start...].prefix(while: { $0 != "/" }),
                let end = authority.lastIndex(of: "@"), let colon = authority[..<end].firstIndex(of: ":")
            else { return value }
            return "\(value[...colon])***\(value[end...])"
        }
        (old, new) = (old.map(hidden), new.map(hidden))
    }

    private static let secretWords = ["PASSWORD", "PASSWD", "PASSPHRASE", "SECRET", "TOKEN", "CREDENTIALS", "APIKEY"]

    /// Removes the digests unless the image names are the same.
    fileprivate mutating func shortenDigests() {
        let (before, after) = (old.map(ImageText.withoutDigest), new.map(ImageText.withoutDigest))
        if before != after { (old, new) = (before, after) }
    }
}
