import ClusterModel
import Compose
import DockerSchema
import StackClient
import SwarmClient

/// Turns the plan of a branch into that of its preview, which shares nothing with production. Pure.
///
/// The plan is loaded under the preview's name, so only the objects that the files name themselves need new names. The
/// managers refuse the same things: these rules only make a file for production deployable.
struct PreviewRules {
    private(set) var plan: StackPlan
    /// The changes that may surprise the branch's author.
    private(set) var notes: [String] = []
    private let host: String
    /// The external secrets that the preview gets.
    private let sharedSecrets: Set<String>
    /// The preview's host for each host of the files.
    private var hosts: [HostName: String] = [:]

    /// Binds that give a container the node's time zone.
    private static let timeZoneFiles = ["/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo"]

    /// - Parameter host: the preview's host name.
    /// - Throws: ``CommandFailure`` if a service cannot get a host name.
    init(_ plan: StackPlan, host: String, sharedSecrets: [String] = []) throws {
        self.sharedSecrets = Set(sharedSecrets)
        self.plan = plan
        self.host = host
        dropSchedules()
        try assignHosts()
        for index in self.plan.services.indices {
            var service = self.plan.services[index]
            restrictRoutes(of: &service)
            restrictRunning(of: &service)
            restrictMounts(of: &service)
            restrictPayloads(of: &service)
            for use in service.networks.indices {
                service.networks[use].network = own(service.networks[use].network)
                (service.networks[use].address, service.networks[use].addressPlace) = (nil, nil)
            }
            self.plan.services[index] = service
        }
        restrictObjects()
    }

    /// The name of the preview's own object in place of `name`.
    private func own(_ name: String) -> String {
        let prefix = plan.name + "_"
        return name.hasPrefix(prefix) ? name : PreviewRules.cut(prefix + name, to: ModelLimits.objectNameCharacters)
    }

    /// Shortens a name, and keeps it unique by a digest of the whole.
    private static func cut(_ name: String, to limit: Int) -> String {
        if name.count <= limit { return name }
        return "\(name.prefix(limit - 8))\(CommitBuilds.digest(of: Array(name.utf8)).prefix(8))"
    }

    /// A job without its schedule would run at once, so the job is left out.
    private mutating func dropSchedules() {
        let keys = plan.services.filter { $0.spec.labels.keys.contains(where: JobSchedule.isLabel) }.map(\.key)
        plan.services.removeAll { keys.contains($0.key) }
        for index in plan.services.indices {
            plan.services[index].dependencies.removeAll { keys.contains($0.service) }
        }
        notes += keys.map { "service \($0) has a schedule, and is left out" }
    }

    // MARK: Hosts

    /// Gives the shortest host the preview's name, and each other one `SERVICE-` before it, so that one wildcard covers
    /// all. The hosts of one route become one.
    private mutating func assignHosts() throws {
        let routes = plan.services.flatMap { service in
            service.spec.httpRoutes.map { (key: service.key, hosts: $0.hosts) }
        }
        let ordered = routes.enumerated().sorted { first, second in
            let lengths = [first, second].map { $0.element.hosts.map(\.description.count).min() ?? 0 }
            return (lengths[0], first.offset) < (lengths[1], second.offset)
        }
        for (_, route) in ordered {
            var name = route.hosts.compactMap { hosts[$0] }.first
            var attempt = 0
            while name == nil {
                attempt += 1
                let candidate = hosts.isEmpty ? host : try host(for: route.key, attempt: attempt)
                if !hosts.values.contains(candidate) { name = candidate }
            }
            for known in route.hosts where hosts[known] == nil { hosts[known] = name }
        }
        if routes.isEmpty { notes.append("a service needs x-http to have an address and to sleep, and none has it") }
    }

    private func host(for key: String, attempt: Int) throws -> String {
        let letters = key.lowercased().split { !$0.isASCII || !$0.isLetter && !$0.isNumber }.joined(separator: "-")
        let word = letters + (attempt > 1 ? "-\(attempt)" : "")
        guard (try? HostName("\(word)-\(host)")) != nil else {
            throw CommandFailure(
                "service \(key) needs a host of its own in the preview, but \(word)-\(host) is no host name: shorten "
                    + "the name of the branch or the service")
        }
        return "\(word)-\(host)"
    }

    private func restrictRoutes(of service: inout ServicePlan) {
        let routes = service.spec.httpRoutes
        for route in routes {
            func label(_ key: HTTPRoute.Key?) -> String { HTTPRoute.label(key, ofRoute: route.number) }
            service.spec.labels[label(nil)] = hosts[route.hosts[0]]
            service.spec.labels[label(.redirectFrom)] = nil
            if case .secret = route.certificate { service.spec.labels[label(.certificate)] = nil }
            // An external password file stays: the managers let a preview's routes use those of its stack.
            guard let auth = route.auth, plan.secrets.contains(where: { $0.name == auth && $0.source != .external })
            else { continue }
            service.spec.labels[label(.auth)] = own(auth)
        }
        if !routes.isEmpty, !service.spec.mode.isJob, service.spec.labels[Sleep.label] == nil {
            service.spec.labels[Sleep.label] = CommitLimits.previewSleep
        }
    }

    // MARK: Services

    private mutating func restrictRunning(of service: inout ServicePlan) {
        if !service.spec.ports.isEmpty { notes.append("service \(service.key) publishes no ports") }
        service.spec.ports = []
        service.spec.labels = service.spec.labels.filter { name, _ in
            !name.hasPrefix(AutoscaleRule.labelPrefix) && !CanaryRule.isLabel(name) && name != ClientAddress.label
        }
        if !service.spec.mode.isJob, service.spec.mode != .replicated(0) { service.spec.mode = .replicated(1) }
    }

    private mutating func restrictMounts(of service: inout ServicePlan) {
        var mounts: [Mount] = []
        for var mount in service.spec.task.container.mounts {
            switch mount.source {
            case .volume(let name, let copies, let definition):
                var labels = definition.labels.filter { definition.policyLabels[$0.key] == nil }
                if !name.isEmpty {
                    labels[StackLabels.namespace] = plan.name
                    labels[VolumeName.previewLabel] = plan.name
                }
                // A driver and its options lead to the same data under any name.
                let isMemory = definition.driver.isEmpty && definition.options["type"] == "tmpfs"
                let plain = VolumeDefinition(options: isMemory ? definition.options : [:], labels: labels)
                mount.source = .volume(
                    name: name.isEmpty ? "" : own(name), copiesImageContent: copies, definition: plain)
                if !name.isEmpty, own(name) != name { notes.append("volume \(name) is replaced by \(own(name))") }
            case .bind(let path, _, _):
                if PreviewRules.timeZoneFiles.contains(path) {
                    mount.readOnly = true
                } else if !service.relativeBinds.contains(where: { $0.target == mount.target }) {
                    notes.append("service \(service.key) does not get the node's \(path)")
                    continue
                }
            case .tmpfs, .image: break
            }
            mounts.append(mount)
        }
        service.spec.task.container.mounts = mounts
    }

    private mutating func restrictPayloads(of service: inout ServicePlan) {
        let key = service.key
        func restricted(_ uses: [FileUse], _ payloads: [PayloadPlan], kind: String, shared: Set<String>) -> [FileUse] {
            uses.compactMap { use in
                guard payloads.contains(where: { $0.name == use.name && $0.source != .external }) else {
                    if shared.contains(use.name) { return use }
                    notes.append("service \(key) does not get the external \(kind) \(use.name)")
                    return nil
                }
                var use = use
                use.name = own(use.name)
                return use
            }
        }
        service.secrets = restricted(service.secrets, plan.secrets, kind: "secret", shared: sharedSecrets)
        service.configs = restricted(service.configs, plan.configs, kind: "config", shared: [])
    }

    // MARK: Objects

    private mutating func restrictObjects() {
        func restricted(_ payloads: [PayloadPlan]) -> [PayloadPlan] {
            payloads.filter { $0.source != .external }.map { payload in
                var payload = payload
                payload.name = own(payload.name)
                return payload
            }.sorted { $0.name < $1.name }
        }
        let shared = plan.secrets.filter { $0.source == .external && sharedSecrets.contains($0.name) }
        (plan.secrets, plan.configs) = (restricted(plan.secrets), restricted(plan.configs))
        plan.secrets = (plan.secrets + shared).sorted { $0.name < $1.name }
        var networks: [String: NetworkSpec] = [:]
        for network in plan.networks {
            // Production has the subnet already.
            var spec = NetworkSpec(name: own(network.name), labels: [StackLabels.namespace: plan.name])
            switch network {
            case .created(let given):
                (spec.labels, spec.isInternal, spec.driverOptions) = (
                    given.labels, given.isInternal, given.driverOptions
                )
            case .external(let name, _): notes.append("network \(name) is replaced by \(spec.name)")
            }
            networks[spec.name] = spec
        }
        let used = Set(plan.services.flatMap(\.networks).map(\.network))
        plan.networks = networks.values.filter { used.contains($0.name) }.sorted { $0.name < $1.name }.map {
            .created($0)
        }
        (plan.volumeMoves, plan.externalVolumes) = ([], [:])
        var seen: Set<String> = []
        notes.removeAll { !seen.insert($0).inserted }
    }
}
