import ClusterModel

extension WebDefaults {
    /// Gives each service the protections about which its files say nothing, and makes those that they ask for binding.
    mutating func contain(_ services: inout [ServicePlan], writtenIn section: Field, for loader: ComposeLoader) {
        for index in services.indices {
            guard let written = section[services[index].key], !exempt.contains(written.key) else { continue }
            func isStated(_ field: Field?) -> Bool { field?.isNullOrEmpty == false }
            let path = ["services", written.key]
            var task = services[index].spec.task
            defer { services[index].spec.task = task }
            if !isStated(written["pids_limit"]), !isStated(written["deploy"]?["resources"]?["limits"]?["pids"]) {
                task.limits.pids = Edition.processLimit
                filled.append((path + ["pids_limit"], String(Edition.processLimit)))
            }
            if !["", HostSettings.noAppArmorProfile].contains(task.container.host.appArmorProfile),
                task.container.labels[HostSettings.appArmorRequiredLabel] == nil
            {
                task.container.labels[HostSettings.appArmorRequiredLabel] = "true"
                filled.append((path + ["labels", HostSettings.appArmorRequiredLabel], "true"))
            }
            if task.container.userNamespace == .auto {
                task.container.userNamespace = .required
                filled.append((path + ["userns_mode"], UserNamespace.required.rawValue))
            }
            // The spec has no label for `host`. Invalid labels are refused where they are read.
            let labels: [String: String] = (try? written["labels"]?.labels()) ?? [:]
            if !isStated(written["userns_mode"]), labels[UserNamespace.label] == nil,
                task.container.userNamespace == .host
            {
                task.container.userNamespace = .preferred
                filled.append((path + ["userns_mode"], UserNamespace.preferred.rawValue))
            }
            // Sidecars are in the network none, and follow their owner's rule.
            let unfiltered = loader.macvlanNetworks.union([PredefinedNetwork.host, .loopback].map(\.rawValue))
            if !isStated(written["x-egress"]), task.container.labels[EgressRule.label] == nil,
                !services[index].networks.contains(where: { unfiltered.contains($0.network) })
            {
                task.container.labels[EgressRule.label] = EgressRule.Reach.allButMetadata.rawValue
                services[index].hasDefaultEgress = true
                filled.append((path + ["x-egress"], EgressRule.Reach.allButMetadata.rawValue))
            }
        }
    }
}
