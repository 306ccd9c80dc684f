import ClusterModel

/// Placement settings other than constraints and preferences.
extension ServiceReader {
    /// Reads `platform`, and translates the extension keys that Docker lacks into their equivalent labels.
    mutating func readPlacementKeys() throws(ComposeError) {
        if let platform = service["platform"], !platform.isNullOrEmpty { try readPlatform(platform) }
        if let affinity = service["x-affinity"] { try readAffinity(affinity) }
        if let pause = service["x-rebalance"], !pause.element.isNull {
            if Scalars.bool(try pause.text()) == false {
                spec.labels[OwnLabel.statedRebalance.name] = "true"
            } else {
                _ = try pause.duration()
                spec.labels[Rebalance.label] = try pause.text()
            }
        }
        if let sticky = service["x-sticky"], !sticky.element.isNull {
            spec.labels[SlotHomes.label] = try sticky.bool() ? "true" : "false"
        }
        if let group = service["x-quorum"], !group.element.isNull { spec.labels[MemberGroup.label] = try group.text() }
        for member in try service["x-disconnect"]?.members() ?? [] {
            guard let disconnect = Disconnect(rawValue: member.key) else {
                let names = Disconnect.allCases.map(\.rawValue).joined(separator: ", ")
                throw ComposeError("\(member.path) must be one of \(names)", at: member.keyPlace)
            }
            _ = try member.duration()
            spec.labels[disconnect.label] = try member.text()
        }
        try readAutoscaling()
    }

    /// Turns `linux/arm64` into an architecture constraint. The spec's list of platforms would not do, because it is
    /// replaced when the image changes.
    private mutating func readPlatform(_ field: Field) throws(ComposeError) {
        let parts = try field.text().lowercased().split(separator: "/").map(String.init)
        guard parts.first == "linux" else {
            return ignore(field, because: "nodes run Linux: write linux/amd64 or linux/arm64")
        }
        guard parts.count > 1 else { return }
        // 64-bit nodes also run 32-bit programs.
        let wanted = ["386": "amd64", "arm": "arm64"][parts[1]] ?? parts[1]
        if wanted != parts[1], service.written("build") != nil {
            stack.diagnostics.warn(
                "\(field.path): the image is built for \(wanted), unless its base image exists only for \(parts[1])",
                at: field.place, cause: .hint)
        }
        let constraint = Constraint(key: .architecture, .equal(Platform.goName(ofArchitecture: wanted)))
        if !spec.task.placement.constraints.contains(constraint) {
            spec.task.placement.constraints.append(constraint)
        }
    }

    /// `{with: db, prefer-without: [batch, search]}`.
    private mutating func readAffinity(_ field: Field) throws(ComposeError) {
        for member in try field.members() {
            guard let affinity = Affinity(rawValue: member.key) else {
                let names = Affinity.allCases.map(\.rawValue).joined(separator: ", ")
                throw ComposeError("\(member.path) must be one of \(names)", at: member.keyPlace)
            }
            var names: [String] = []
            for item in try member.itemsOrSelf() {
                let name = try item.nonEmptyText()
                if name.contains(",") { throw item.error("names several services: write a list") }
                names.append(name)
            }
            spec.labels[affinity.label] = names.joined(separator: ",")
        }
    }

    /// Reads a list of `discrete_resource_spec: {kind: gpu, value: 2}`.
    mutating func genericResources(_ list: Field) throws(ComposeError) -> [GenericResource] {
        var resources: [GenericResource] = []
        for item in try list.items() {
            for member in try item.members() where member.key != "discrete_resource_spec" {
                stack.diagnostics.unsupported(member)
            }
            guard let spec = item["discrete_resource_spec"] else { throw item.error("has no discrete_resource_spec") }
            guard let kind = spec["kind"], let value = spec["value"] else {
                throw spec.error("needs both kind and value")
            }
            let resource = GenericResource(
                kind: try kind.nonEmptyText(), amount: .count(try value.integer(in: 0...Int64.max)))
            if let fault = resource.fault { throw ComposeError("\(kind.path): \(fault)", at: kind.place) }
            guard !resources.contains(where: { $0.kind == resource.kind }) else {
                throw kind.error("is given twice: \(resource.kind)")
            }
            resources.append(resource)
        }
        return resources.sorted { $0.kind < $1.kind }
    }
}
