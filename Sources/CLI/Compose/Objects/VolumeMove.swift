public import ClusterModel
import Primitives

/// A volume that a service uses and that has a driver or driver options. Explains how to migrate if the volume already
/// exists as a plain directory on the nodes.
public struct VolumeMove: Hashable, Sendable {
    /// The volume's name on the nodes.
    public var volume: String
    /// The volume's key in the file.
    public var key: String
    public var definition: VolumeDefinition
    /// The setting that defines the driver or options: `volumes.data.driver_opts`.
    public var field: String
    public var place: Place

    /// Describes the conflict and the two ways to resolve it.
    ///
    /// - Parameters:
    ///   - folder: the volume's directory on each node.
    ///   - nodes: the names of the nodes on which services have used the volume.
    ///   - services: the services that use it.
    public func message(folder: String, nodes: [String], services: [String]) -> String {
        let isPlugin = !definition.driver.isEmpty
        let type = definition.options["type"].map { " (type \($0))" } ?? ""
        let what = isPlugin ? "\(field) \(definition.driver)" : field + type
        let holders = nodes.isEmpty ? "the nodes where it was used" : nodes.joined(separator: ", ")
        let folder = folder.shellWord
        var lines = [
            "\(place): \(what): volume \(volume) exists as a folder on nodes and cannot be converted; nothing was deployed",
            "  Its data is in \(folder) on \(holders).",
            "  To keep using these folders, remove \(isPlugin ? "driver and driver_opts" : "driver_opts") of "
                + "volumes.\(key) from the file.",
            "  Otherwise, stop the services that use it: swarmctl service rm \(services.shellLine)",
        ]
        if let copy = copy(from: folder) {
            lines.append("  Wait until `swarmctl ps` on the nodes no longer lists their containers.")
            lines.append("  Copy the data, on the node whose data you want to keep:")
            lines.append("    " + copy)
        }
        lines.append("  Then, on \(holders): swarmctl volume rm \(volume.shellWord)")
        lines.append("  Finally, deploy again.")
        return lines.joined(separator: "\n")
    }

    /// Returns the command that copies the data; nil for tmpfs, which persists nothing.
    private func copy(from folder: String) -> String? {
        let copy = "cp -a \(folder)/. "
        guard definition.driver.isEmpty, let type = definition.options["type"],
            var device = definition.options["device"]
        else {
            // The path of a plugin's volume is only known once it is mounted.
            return copy + "/var/tmp/\(volume)/    # and from there into the volume, once a service uses it"
        }
        if type == "tmpfs" { return nil }
        if mountOptions.contains(where: { $0 == "bind" || $0 == "rbind" }) {
            let target = device.shellWord
            return "mkdir -p \(target) && \(copy)\(target)/"
        }
        // Docker takes the server of `:/export` from the options.
        if device.hasPrefix(":"), let server = mountOptions.first(where: { $0.hasPrefix("addr=") }) {
            device = server.dropFirst(5) + device
        }
        let others = mountOptions.filter { !$0.hasPrefix("addr=") }.joined(separator: ",")
        let options = others.isEmpty ? "" : "-o \(others.shellWord) "
        return
            "mount -t \(type.shellWord) \(options)\(device.shellWord) /mnt && \(copy)/mnt/ && umount /mnt"
    }

    private var mountOptions: [String] {
        (definition.options["o"] ?? "").split(separator: ",").map(String.init)
    }
}

extension ServiceSpec {
    func mounts(_ volume: String) -> Bool {
        task.container.mounts.contains { if case .volume(volume, _, _) = $0.source { true } else { false } }
    }
}

extension StackReader {
    /// Reads a volume's definition.
    ///
    /// - Returns: the definition, and a ``VolumeMove`` if the volume has a driver or driver options.
    mutating func definition(
        of volume: Field, named name: String
    ) throws(ComposeError) -> (definition: VolumeDefinition, move: VolumeMove?) {
        var definition = VolumeDefinition(labels: try labels(volume["labels"]))
        var source: (field: Field, place: Place)?
        if let field = volume["driver_opts"], try !field.members().isEmpty {
            definition.options = try field.labels()
            source = (field, field.keyPlace)
        }
        if let field = volume["driver"], !field.element.isNull {
            let driver = VolumeDefinition(driver: try field.text()).driver
            if !driver.isEmpty {
                definition.driver = driver
                source = (field, field.place)
            }
        }
        guard let source else { return (definition, nil) }
        return (
            definition,
            VolumeMove(
                volume: name, key: volume.key, definition: definition, field: source.field.path, place: source.place)
        )
    }
}
