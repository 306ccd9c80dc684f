public import ClusterModel
import ClusterState
import Primitives
import SettingParsers

extension Confinement {
    private static let decidedRouteKeys: Set<HTTPRoute.Key> = [
        .path, .port, .protocol, .certificate, .auth, .rate, .headers, .stripPath, .redirectFrom, .maxBody,
        .requestHeaders, .allow, .forwardAuth, .forwardAuthHeaders, .compress, .sticky, .redirects,
    ]
    /// Proxies that take their routes from the labels of all services, by the word in their images and labels.
    private static let labelProxies = ["traefik", "caddy"]
    private static let localLogDrivers = ["", "json-file", "local", "none"]
    private static let localLogOptions = [
        "max-size", "max-file", "compress", "mode", "max-buffer-size", "tag", "labels", "labels-regex", "env",
        "env-regex",
    ]

    /// Checks a service of the stack, except for its name and the stack's limits.
    public func refusals(of spec: ServiceSpec) -> [PolicyRefusal] {
        var findings = Findings("service \(spec.name)", policy)
        let task = spec.task
        findings.check(spec)
        findings.check(task.limits)
        findings.check(task.reservations)
        findings.check(task.placement)
        findings.check(task.logDriver)
        findings.check(all: spec.ports)
        checkAccess(of: spec, &findings)
        checkImages(of: task.container, &findings)
        checkLabels(of: spec, &findings)
        checkRoutes(of: spec, &findings)
        checkPorts(of: spec, &findings)
        checkNames(inSharedNetworksOf: spec, &findings)
        checkVolumeLabels(of: spec, &findings)
        checkPriorities(of: task.container, &findings)
        if let driver = task.logDriver?.name, !Self.localLogDrivers.contains(driver) {
            findings.need(.logDriver, driver, "the log driver \(driver) makes the daemon connect to a collector")
        }
        if let driver = task.logDriver, driver.name.isEmpty,
            !driver.options.keys.allSatisfy(Self.localLogOptions.contains)
        {
            findings.need(.logDriver, "default", "its log options may give the node's default driver another collector")
        }
        if hasWorkers, let reason = reasonForManager(spec) {
            findings.need(.managers, "", "\(reason), which hold the secrets of all stacks")
        }
        if isPreview, spec.labels.keys.contains(where: JobSchedule.isLabel) {
            findings.refuse("a preview has no scheduled jobs")
        }
        return findings.refusals
    }

    /// Checks the services of a deployment: their names, their specs, and the stack's limits.
    ///
    /// - Parameter removed: the names of services that the deployment removes.
    public func refusals(ofDeploying specs: [ServiceSpec], removing removed: [String]) -> [PolicyRefusal] {
        let present = tables.services(ofStack: stack).map(\.spec)
        let gone = Set(removed + specs.map(\.name))
        var trial = self
        trial.planned = specs
        return specs.flatMap { spec in
            refusals(ofCreating: spec.name, "service", existing: tables.service(named: spec.name)?.spec.labels)
                + trial.refusals(of: spec)
        } + refusals(ofUsage: present.filter { !gone.contains($0.name) } + specs, before: present)
    }

    private func checkImages(of container: ContainerSpec, _ findings: inout Findings) {
        // A preview runs the images of its stack that it does not build.
        let parent = tables.stack(named: stack)?.source?.previewOf
        let ownership = ImageOwnership(tables) { [stack] in $0 == stack || $0 == parent }
        for image in container.imageNames {
            guard let reason = ownership.refusal(ofUsing: image) else { continue }
            let isLifted = !ImageOwnership.isID(image) && ownership.ownStack(of: image) == nil
            findings.refuse(reason, lift: isLifted ? Allowance(.image, ImageOwnership.repository(of: image)) : nil)
        }
    }

    private func checkLabels(of spec: ServiceSpec, _ findings: inout Findings) {
        let container = spec.task.container.labels
        if let named = container[ClusterTask.stackLabel], named != stack {
            findings.refuse("its containers have the label of the stack \(named)")
        }
        for label in container.keys.sorted() where label.hasPrefix("com.docker.swarm.") {
            findings.refuse("the label \(label) of containers is set by the cluster")
        }
        for label in spec.labels.keys.sorted() where label.hasPrefix(OwnLabel.prefix) && !Self.isDecided(label) {
            findings.need(.label, label, "the label \(label) has no known meaning")
        }
        for affinity in Affinity.allCases {
            for name in affinity.names(in: spec.labels) { checkAffinity(to: name, of: spec, &findings) }
        }
        for proxy in Self.labelProxies
        where [spec.labels, container].joined().contains(where: { $0.key.lowercased().hasPrefix(proxy) }) {
            var users: [String] = []
            tables.services.forEachUnordered { other in
                let program = other.spec.task.container.image.split(separator: "/").last ?? ""
                if other.spec.stack != stack, program.hasPrefix(proxy) { users.append(other.spec.name) }
            }
            guard let user = users.min() else { continue }
            findings.need(.label, proxy, "its \(proxy) labels could claim any host name at the proxy \(user)")
        }
    }

    private static func isDecided(_ label: String) -> Bool {
        guard HTTPRoute.isLabel(label) else { return OwnLabel.isForDeployers(label, on: .service) }
        // The route's parser refuses what is no key.
        let last = label.split(separator: ".").last.flatMap { HTTPRoute.Key(rawValue: String($0)) }
        return last.map(decidedRouteKeys.contains) ?? true
    }

    /// `without` keeps the other service off nodes too. A name may get its service later, so its form counts as well.
    private func checkAffinity(to name: String, of spec: ServiceSpec, _ findings: inout Findings) {
        let isShort = !spec.task.stack.isEmpty
        if let found = spec.namesakes(of: name).lazy.compactMap(tables.service(named:)).first {
            checkReference(toService: found.spec.name, "affinity", &findings)
        } else if !isShort || otherStacks.contains(where: { name.hasPrefix($0 + "_") }) {
            checkReference(toService: name, "affinity", &findings)
        }
    }

    func checkReference(toService name: String, _ use: String, _ findings: inout Findings) {
        if owns(name, labels: tables.service(named: name)?.spec.labels) { return }
        findings.need(.service, name, "its \(use) names the service \(name), which is not the stack's")
    }

    // MARK: Host names and ports

    /// A page's scripts run with the cookies of its hosts, so a deployer sets one only where it could deploy a route.
    func refusals(ofMaintenance new: StackMaintenance?) -> [PolicyRefusal] {
        guard let page = new?.page, !page.isEmpty, page != tables.stack(named: stack)?.maintenance?.page else {
            return []
        }
        var findings = Findings("the maintenance page", policy)
        checkHosts(of: tables.services(ofStack: stack).flatMap(\.spec.httpRoutes), &findings)
        return findings.refusals
    }

    private func checkHosts(of routes: [HTTPRoute], _ findings: inout Findings) {
        let served = tables.routedServices.filter { $0.spec.stack != stack }.flatMap { $0.spec.httpClaims.map(\.host) }
        let allowed = policy.values(.host)
        for host in routes.flatMap(\.claims).map(\.host) where !allowed.contains(host.description) {
            let lift = Allowance(.host, host.description)
            if !allowed.contains(where: { Rights.pattern($0, matches: host.description) }) {
                findings.refuse("the host name \(host) is not the stack's", lift: lift)
            } else if served.contains(where: { $0 == host || $0.isWildcard && Self.covers($0, host) }) {
                // A longer path or an exact name wins at the front door.
                findings.refuse("another stack serves the host name \(host)", lift: lift)
            }
        }
    }

    private func checkRoutes(of spec: ServiceSpec, _ findings: inout Findings) {
        let routes = spec.httpRoutes
        if routes.isEmpty { return }
        checkHosts(of: routes, &findings)
        for route in routes {
            for name in route.secrets where name != route.auth || production?.hasPasswordFile(name) != true {
                checkSecret(name, labels: tables.secret(named: name)?.labels, &findings)
            }
            if let service = route.forwardAuth?.service, production?.mayAsk(service) != true {
                checkReference(toService: service, "forward_auth", &findings)
            }
        }
    }

    /// The confinement of a preview's stack, whose logins the preview's routes may use. Only the front door reads them.
    private var production: Confinement? {
        guard let name = tables.stack(named: stack)?.source?.previewOf, !name.isEmpty else { return nil }
        return Confinement(of: name, in: tables)
    }

    private func hasPasswordFile(_ name: String) -> Bool {
        guard let secret = tables.secret(named: name), (try? PasswordFile(secret.data)) != nil else { return false }
        return owns(name, labels: secret.labels) || policy.allows(.secret, name)
    }

    /// A service of the stack counts only if the stack's own routes ask it about logins.
    private func mayAsk(_ service: String) -> Bool {
        policy.allows(.service, service)
            || tables.services(ofStack: stack).flatMap(\.spec.httpRoutes).contains {
                $0.forwardAuth?.service == service
            }
    }

    private static func covers(_ wildcard: HostName, _ host: HostName) -> Bool {
        wildcard.description.dropFirst() == host.description.drop { $0 != "." }
    }

    /// A port without a number gets a free one from the cluster.
    private func checkPorts(of spec: ServiceSpec, _ findings: inout Findings) {
        if spec.ports.isEmpty { return }
        if isPreview { return findings.refuse("a preview publishes no ports") }
        let spans = policy.values(.port).compactMap { PortSpan($0) }
        for port in spec.ports where port.publishedPort != 0 {
            if spans.contains(where: { $0.transport == port.protocol && $0.numbers.contains(port.publishedPort) }) {
                continue
            }
            let text = PortSpan(port).description
            findings.refuse("the port \(text) is not the stack's", lift: Allowance(.port, text))
        }
    }

    // MARK: Limits

    /// Checks what the stack's services need together. A stack above a limit may still change, if it does not grow.
    public func refusals(ofUsage specs: [ServiceSpec], before: [ServiceSpec]) -> [PolicyRefusal] {
        func tasks(_ specs: [ServiceSpec]) -> Int64 { Self.sum(specs.map(mostTasks)) }
        func memory(_ specs: [ServiceSpec]) -> Int64 {
            Self.sum(
                specs.map { spec in
                    let product = mostTasks(of: spec).multipliedReportingOverflow(by: spec.task.limits.memoryBytes)
                    return product.overflow ? .max : product.partialValue
                })
        }
        var findings = Findings("stack \(stack)", policy)
        let count = tasks(specs)
        if count > policy.effectiveReplicaLimit, count > tasks(before) {
            findings.refuse(
                "\(count) tasks are above its limit of \(policy.effectiveReplicaLimit)",
                lift: Allowance(.replicas, String(count)))
        }
        guard let limit = policy.memoryLimitBytes else { return findings.refusals }
        for spec in specs where mostTasks(of: spec) > 0 && !before.contains(spec) {
            guard spec.task.limits.memoryBytes <= 0 || spec.task.limits.swapBytes == -1 else { continue }
            findings.refuse(
                "it is limited to \(Allowance.size(limit)), so the service \(spec.name) needs a limit on memory and swap: "
                    + "set deploy.resources.limits.memory", lift: Allowance(.memory, Allowance.unlimited))
        }
        let bytes = memory(specs)
        if bytes > limit, bytes > memory(before) {
            let isUnlimited = findings.refusals.contains { $0.lift?.kind == .memory }
            findings.refuse(
                "the memory limits of its tasks add up to \(Allowance.size(bytes)), above its limit of \(Allowance.size(limit))",
                lift: Allowance(.memory, isUnlimited ? Allowance.unlimited : Allowance.size(bytes)))
        }
        return findings.refusals
    }

    private static func sum(_ amounts: [Int64]) -> Int64 {
        amounts.reduce(0) { $0.addingReportingOverflow($1).overflow ? .max : $0 + $1 }
    }

    private func mostTasks(of spec: ServiceSpec) -> Int64 {
        switch spec.mode {
        case .replicated(let count): Int64(clamping: max(count, spec.autoscaling?.replicas.upperBound ?? 0))
        case .replicatedJob(let completions, let concurrent): Int64(clamping: min(completions, concurrent))
        case .global, .globalJob: Int64(tables.nodes.count)
        }
    }
}
