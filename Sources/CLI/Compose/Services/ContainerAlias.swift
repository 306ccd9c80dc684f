import ClusterModel

/// A service's `container_name`. Its containers keep their own names, so it becomes an alias in its networks.
public struct ContainerAlias: Hashable, Sendable {
    public var name: String
    /// The setting's path, such as `services.db.container_name`.
    public var path: String
    public var place: Place
}

extension ServiceReader {
    /// The `container_name`, if a container could have it.
    var lookupName: String? {
        guard let field = service["container_name"], !field.isNullOrEmpty, let name = try? field.text() else {
            return nil
        }
        return name.utf8.count <= ComposeLimits.nameBytes && name.hasOnlyNameCharacters ? name : nil
    }

    /// Nil if the service has none, or answers to that name anyway.
    mutating func containerName() throws(ComposeError) -> ContainerAlias? {
        // A sidecar has no name in a network with Docker either.
        guard let field = service["container_name"], !field.isNullOrEmpty, service.sidecarMode == nil else {
            return nil
        }
        guard case .scalar = field.element.content else {
            ignore(field, because: "it is not a name")
            return nil
        }
        let name = try field.text()
        // An alias would lead the clients of the host name to the virtual IPs instead of the container.
        if [service.key, spec.name, spec.task.container.hostname].contains(where: name.isSameName) { return nil }
        let labels = name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard name.utf8.count <= ComposeLimits.nameBytes,
            labels.allSatisfy({ (1...ComposeLimits.nameLabelBytes).contains($0.count) }),
            name.hasOnlyNameCharacters
        else {
            ignore(field, because: "DNS cannot resolve such a name")
            return nil
        }
        guard uses.contains(where: { PredefinedNetwork(rawValue: $0.network) == nil }) else { return nil }
        return ContainerAlias(name: name, path: field.path, place: field.keyPlace)
    }
}

extension StackReader {
    /// Adds each `container_name` as the last alias, in the networks where no other service of the files has that name.
    mutating func applyContainerNames(to services: inout [ServicePlan]) {
        guard services.contains(where: { $0.containerName != nil }) else { return }
        // The key of a service that has a name, by network and name in lower case.
        var holders: [String: [String: String]] = [:]
        for service in services {
            for use in service.networks {
                for name in use.aliases + [service.spec.name] + service.spec.replicaHostnames {
                    holders[use.network, default: [:]][name.lowercased()] = service.key
                }
            }
        }
        for (index, service) in services.enumerated() {
            guard let wanted = service.containerName else { continue }
            for (position, use) in service.networks.enumerated()
            where PredefinedNetwork(rawValue: use.network) == nil
                && !use.aliases.contains(where: wanted.name.isSameName)
            {
                if let other = holders[use.network]?[wanted.name.lowercased()] {
                    diagnostics.warn(
                        "\(wanted.path) is ignored: the service \(other) has that name", at: wanted.place)
                    continue
                }
                holders[use.network, default: [:]][wanted.name.lowercased()] = service.key
                services[index].networks[position].aliases.append(wanted.name)
                services[index].networks[position].hasContainerName = true
            }
            if !services[index].networks.contains(where: \.hasContainerName) { services[index].containerName = nil }
        }
    }
}

extension String {
    fileprivate var hasOnlyNameCharacters: Bool {
        allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }

    fileprivate func isSameName(as other: String) -> Bool { lowercased() == other.lowercased() }
}
