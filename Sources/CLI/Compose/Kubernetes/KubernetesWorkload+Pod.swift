import ClusterModel
import Primitives
import SettingParsers

extension KubernetesWorkload {
    mutating func takePod() -> ManifestValue {
        let main = takeContainer()
        var members: ManifestValue.Members = [
            ("containers", .items([main])), ("volumes", .list(volumes)), ("restartPolicy", isJob ? "Never" : nil),
            // Kubernetes would add variables such as REDIS_PORT=tcp://…, which programs take for their own settings.
            ("enableServiceLinks", .bool(false)), ("automountServiceAccountToken", .bool(false)),
        ]
        let usual = KubernetesExport.converted.task.container.stopGracePeriod
        let grace = Self.takeSeconds(&container.stopGracePeriod, leaving: usual)
        members.append(("terminationGracePeriodSeconds", .number(grace)))
        // The pods of a StatefulSet have host names of their own.
        if kind != .statefulSet, KubernetesNames.isHost(container.hostname) {
            members.append(("hostname", .text(exchange(&container.hostname, with: ""))))
        }
        if usesHostNetwork { members += [("hostNetwork", .bool(true)), ("dnsPolicy", "ClusterFirstWithHostNet")] }
        members.append(("securityContext", takePodSecurity()))
        members.append(("hostPID", .flag(exchange(&container.host.sharesProcesses, with: false))))
        if container.host.interProcess == .host {
            container.host.interProcess = .own
            members.append(("hostIPC", .bool(true)))
        }
        members += takeResolver()
        members += takePlacement()
        return ManifestValue(members)
    }

    /// Converts the items that `convert` has a value for, and leaves the others in the list.
    static func take<Item>(from items: inout [Item], _ convert: (Item) -> ManifestValue?) -> ManifestValue? {
        let values = items.map(convert)
        items = zip(items, values).filter { $0.1 == nil }.map(\.0)
        return .list(values.compactMap { $0 })
    }

    /// Protects a text from Kubernetes, which expands `$(NAME)` and turns `$$` into `$`.
    static func escaped(_ text: String) -> String {
        text.contains("$(") || text.contains("$$") ? text.replacing("$", with: "$$") : text
    }

    static func hasPlaceholder(_ text: String) -> Bool {
        text.contains("{{") && ["Service.", "Node.", "Task.", "\"{{\""].contains { text.contains($0) }
    }

    func withServiceName(_ text: String) -> String { text.replacing("{{.Service.Name}}", with: spec.name) }

    private mutating func takeContainer() -> ManifestValue {
        var members: ManifestValue.Members = [("name", .text(name))]
        members.append(("image", .text(exchange(&container.image, with: ""))))
        // An empty entrypoint turns off the image's, which Kubernetes does only for a command.
        if container.command == [""], !container.arguments.isEmpty {
            container.command = exchange(&container.arguments, with: [])
        }
        if container.command != [""] {
            members.append(("command", .texts(exchange(&container.command, with: []).map(Self.escaped))))
        }
        members.append(("args", .texts(exchange(&container.arguments, with: []).map(Self.escaped))))
        members.append(("workingDir", .nonEmpty(exchange(&container.workingDirectory, with: ""))))
        members.append(("env", takeEnvironment()))
        members.append(("ports", takeHostPorts()))
        members.append(("resources", takeResources()))
        members.append(("volumeMounts", takeMounts()))
        members += takeProbes()
        let (start, stop) = (Self.takeHook(&container.startHooks), Self.takeHook(&container.stopHooks))
        members.append(("lifecycle", .map([("postStart", start), ("preStop", stop)])))
        members.append(("securityContext", takeSecurity()))
        members.append(("tty", .flag(exchange(&container.terminal, with: false))))
        members.append(("stdin", .flag(exchange(&container.openStdin, with: false))))
        return ManifestValue(members)
    }

    private mutating func takeEnvironment() -> ManifestValue? {
        let fields = ["{{.Node.Hostname}}": "spec.nodeName", "{{.Task.Name}}": "metadata.name"]
        var variables: [ManifestValue] = []
        for line in exchange(&container.environment, with: []) {
            let parts = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            guard parts.count == 2, !parts[0].isEmpty, parts[0].utf8.allSatisfy({ (32..<127).contains($0) }) else {
                container.environment.append(line)
                continue
            }
            if let field = fields[parts[1]] {
                variables.append(["name": .text(parts[0]), "valueFrom": ["fieldRef": ["fieldPath": .text(field)]]])
                continue
            }
            let value = withServiceName(parts[1])
            if Self.hasPlaceholder(value) { note("the placeholder in environment.\(parts[0]) is not expanded") }
            variables.append(["name": .text(parts[0]), "value": .text(Self.escaped(value))])
        }
        return .list(variables)
    }

    private mutating func takeResources() -> ManifestValue? {
        func processors(_ billionths: inout Int64) -> ManifestValue? {
            guard billionths > 0, billionths % 1_000_000 == 0 else { return nil }
            return .text("\(exchange(&billionths, with: 0) / 1_000_000)m")
        }
        let limits: ManifestValue.Members = [
            ("cpu", processors(&rest.task.limits.nanoCPUs)),
            ("memory", .bytes(exchange(&rest.task.limits.memoryBytes, with: 0))),
        ]
        var requests: ManifestValue.Members = [
            ("cpu", processors(&rest.task.reservations.nanoCPUs)),
            ("memory", .bytes(exchange(&rest.task.reservations.memoryBytes, with: 0))),
        ]
        // Without a request, Kubernetes would reserve the whole limit.
        for index in limits.indices where limits[index].1 != nil && requests[index].1 == nil {
            requests[index].1 = .text("0")
        }
        return .map([("limits", .map(limits)), ("requests", .map(requests))])
    }

    /// A container has one hook of each kind, which is only a command.
    private static func takeHook(_ hooks: inout [ContainerHook]) -> ManifestValue? {
        guard let command = hooks.first?.command, hooks == [ContainerHook(command: command)] else { return nil }
        hooks = []
        return .map([("exec", ["command": .texts(command)])])
    }

    // MARK: Probes

    /// Docker's defaults.
    private static let usualCheck = Healthcheck(
        test: [], interval: .seconds(30), timeout: .seconds(30), startInterval: .seconds(5), retries: 3)

    private static func action(_ test: [String]) -> (String, ManifestValue?) {
        let words = Array(test.dropFirst())
        let command = test.first == "CMD-SHELL" ? ["/bin/sh", "-c"] + words : words
        return ("exec", ["command": .texts(command.map(escaped))])
    }

    private static func probe(
        _ action: (String, ManifestValue?), every interval: Int64, timeout: Int64, retries: Int64
    ) -> ManifestValue {
        ManifestValue([
            action, ("periodSeconds", .count(interval)), ("timeoutSeconds", .count(timeout)),
            ("failureThreshold", .count(retries)),
        ])
    }

    private mutating func takeProbes() -> ManifestValue.Members {
        let readiness = takeReadiness()
        if container.healthcheck?.test.first == "NONE" { container.healthcheck = nil }
        guard var check = container.healthcheck?.completed(by: Self.usualCheck), check.test.count > 1 else {
            return [("readinessProbe", readiness)]
        }
        let action = Self.action(exchange(&check.test, with: []))
        let (interval, timeout) = (Self.takeSeconds(&check.interval), Self.takeSeconds(&check.timeout))
        let (period, pace) = (Self.takeSeconds(&check.startPeriod), max(Self.takeSeconds(&check.startInterval), 1))
        let retries = Int64(Int32(clamping: exchange(&check.retries, with: 0)))
        container.healthcheck = check == Healthcheck(test: []) ? nil : check
        let liveness = Self.probe(action, every: interval, timeout: timeout, retries: retries)
        // The container has as long to start as here: the start period, and then all its retries.
        let attempts = (period + Int64(Int32(clamping: interval)) * retries + pace - 1) / pace
        return [
            ("startupProbe", Self.probe(action, every: pace, timeout: timeout, retries: attempts)),
            ("livenessProbe", liveness), ("readinessProbe", readiness),
        ]
    }

    private mutating func takeReadiness() -> ManifestValue? {
        guard var readiness = exchange(&container.readiness, with: nil) else { return nil }
        let action: (String, ManifestValue?)
        switch readiness.probe {
        case .command(let test): action = Self.action(test)
        case .tcp(let port): action = ("tcpSocket", ["port": .number(port)])
        case .http(let http):
            let headers = http.headers.sorted { $0.key < $1.key }.map { header -> ManifestValue in
                ["name": .text(header.key), "value": .text(header.value)]
            }
            action = ("httpGet", ["path": .text(http.path), "port": .number(http.port), "httpHeaders": .list(headers)])
        }
        let (interval, timeout) = (Self.takeSeconds(&readiness.interval), Self.takeSeconds(&readiness.timeout))
        var written: [Readiness.Label] = [.http, .headers, .tcp, .command, .retries]
        if readiness.interval == .zero { written.append(.interval) }
        if readiness.timeout == .zero { written.append(.timeout) }
        for label in written { rest.labels[label.rawValue] = nil }
        return Self.probe(action, every: interval, timeout: timeout, retries: Int64(readiness.retries))
    }

    // MARK: Security

    /// Kubernetes does not look up names in the image.
    private static func id(_ name: some StringProtocol) -> ManifestValue? {
        name == "root" ? .number(0) : Int32(name).flatMap { $0 < 0 ? nil : .number($0) }
    }

    private mutating func takeSecurity() -> ManifestValue? {
        var members: ManifestValue.Members = []
        let ids = container.user.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map {
            Self.id($0)
        }
        if ids.allSatisfy({ $0 != nil }) {
            members += zip(["runAsUser", "runAsGroup"], ids).map { ($0, $1) }
            container.user = ""
        }
        let added = exchange(&container.capabilitiesAdded, with: []).map { String($0.trimmingPrefix("CAP_")) }
        let dropped = exchange(&container.capabilitiesDropped, with: []).map { String($0.trimmingPrefix("CAP_")) }
        members.append(("capabilities", .map([("add", .texts(added)), ("drop", .texts(dropped))])))
        // Kubernetes refuses the combination.
        if container.noNewPrivileges, !container.host.isPrivileged {
            container.noNewPrivileges = false
            members.append(("allowPrivilegeEscalation", .bool(false)))
        }
        members.append(("privileged", .flag(exchange(&container.host.isPrivileged, with: false))))
        members.append(("readOnlyRootFilesystem", .flag(exchange(&container.readOnly, with: false))))
        return .map(members)
    }

    private mutating func takePodSecurity() -> ManifestValue {
        let isUnconfined = container.host.systemCalls == .all
        if isUnconfined { container.host.systemCalls = .usual }
        var appArmor: ManifestValue?
        switch exchange(&container.host.appArmorProfile, with: "") {
        case "", "docker-default", "swarm-default": break
        case HostSettings.noAppArmorProfile: appArmor = ["type": "Unconfined"]
        case let name: appArmor = ["type": "Localhost", "localhostProfile": .text(name)]
        }
        let groups = Self.take(from: &container.groups) { Self.id($0) }
        var sysctls: [ManifestValue] = []
        // Kubernetes refuses parameters of the node's namespaces.
        if !usesHostNetwork, container.host.interProcess != .host {
            sysctls = exchange(&container.sysctls, with: [:]).sorted { $0.key < $1.key }.map {
                ["name": .text($0.key), "value": .text($0.value)]
            }
        }
        if !sysctls.isEmpty { note("the kubelet must allow its sysctls") }
        return [
            "seccompProfile": ["type": isUnconfined ? "Unconfined" : "RuntimeDefault"], "supplementalGroups": groups,
            "sysctls": .list(sysctls), "appArmorProfile": appArmor,
        ]
    }

    // MARK: Name resolution

    /// Name servers stay in the remainder: Kubernetes would ask them only if its own did not answer.
    private mutating func takeResolver() -> ManifestValue.Members {
        // Kubernetes merges the entries by address, so each address has only one.
        var names: [String: [String]] = [:]
        container.hosts.removeAll { line in
            let words = line.lowercased().split(whereSeparator: \.isWhitespace).map(String.init)
            guard words.count > 1, words[0].allSatisfy({ $0.isHexDigit || ".:".contains($0) }),
                words.dropFirst().allSatisfy(KubernetesNames.isDomain)
            else { return false }
            names[words[0], default: []] += words.dropFirst()
            return true
        }
        let hosts = names.sorted { $0.key < $1.key }.map { entry -> ManifestValue in
            ["ip": .text(entry.key), "hostnames": .texts(entry.value)]
        }
        let searches = Self.take(from: &container.dns.search) { KubernetesNames.isDomain($0) ? .text($0) : nil }
        let options = Self.take(from: &container.dns.options) { option -> ManifestValue? in
            .map(zip(["name", "value"], option.split(separator: ":", maxSplits: 1)).map { ($0, .text(String($1))) })
        }
        return [("hostAliases", .list(hosts)), ("dnsConfig", .map([("searches", searches), ("options", options)]))]
    }

    // MARK: Placement

    private static let hostLabel = "kubernetes.io/hostname"

    private mutating func takePlacement() -> ManifestValue.Members {
        let labels = podLabels
        var affinity: ManifestValue.Members = []
        let required = "requiredDuringSchedulingIgnoredDuringExecution"
        if let expressions = Self.take(from: &rest.task.placement.constraints, Self.expression) {
            let terms: ManifestValue = ["nodeSelectorTerms": .items([["matchExpressions": expressions]])]
            affinity.append(("nodeAffinity", .map([(required, terms)])))
        }
        if rest.task.placement.maxReplicasPerNode == 1 {
            rest.task.placement.maxReplicasPerNode = 0
            let term: ManifestValue = ["labelSelector": ["matchLabels": labels], "topologyKey": .text(Self.hostLabel)]
            affinity.append(("podAntiAffinity", .map([(required, .items([term]))])))
        }
        var keys: Set<String> = []
        let spread = Self.take(from: &rest.task.placement.spread) { descriptor -> ManifestValue? in
            let key = String(descriptor.trimmingPrefix("node.labels."))
            guard key != descriptor, KubernetesNames.isKey(key), keys.insert(key).inserted else { return nil }
            return .map([
                ("topologyKey", .text(key)), ("maxSkew", .number(1)), ("whenUnsatisfiable", "ScheduleAnyway"),
                ("labelSelector", ["matchLabels": labels]),
            ])
        }
        return [("affinity", .map(affinity)), ("topologySpreadConstraints", spread)]
    }

    private static func expression(_ constraint: Constraint) -> ManifestValue? {
        let key: String
        switch constraint.key {
        case .hostname: key = hostLabel
        case .os: key = "kubernetes.io/os"
        case .architecture: key = "kubernetes.io/arch"
        case .nodeLabel(let label): key = label
        case .nodeID, .address, .role, .engineLabel: return nil
        }
        var (test, values): (String, [String])
        switch constraint.condition {
        case .equal(let value): (test, values) = ("In", [value])
        case .notEqual(let value): (test, values) = ("NotIn", [value])
        case .among(let all): (test, values) = ("In", all)
        case .notAmong(let all): (test, values) = ("NotIn", all)
        case .exists: (test, values) = ("Exists", [])
        case .notExists: (test, values) = ("DoesNotExist", [])
        }
        if constraint.key == .architecture { values = values.map { Platform.goName(ofArchitecture: $0) } }
        guard KubernetesNames.isKey(key), values.allSatisfy(KubernetesNames.isLabelValue) else { return nil }
        return .map([("key", .text(key)), ("operator", .text(test)), ("values", .texts(values))])
    }
}
