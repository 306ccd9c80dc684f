import ClusterModel
import Primitives
import SettingParsers

/// Reads one service.
struct ServiceReader {
    var stack: StackReader
    let service: Field
    var spec: ServiceSpec
    /// From `restart`; `deploy.restart_policy` takes precedence.
    private var restart: RestartPolicy?
    var uses: [NetworkUse] = []
    private var secrets: [FileUse] = []
    private var configs: [FileUse] = []
    var dependencies: [ServiceDependency] = []
    private var looksUpImage = false
    var gpuReservation: GPUReservation?
    private var build: BuildDefinition?
    /// By target.
    var relativeBinds: [String: RelativeBind] = [:]
    /// The targets of the binds in the short syntax.
    var shortBinds: Set<String> = []
    /// The targets of the mounts with `x-backup: false`, also that of their volume.
    var unsavedTargets: Set<String> = []
    var savedTargets: Set<String> = []
    var startStepFault: String?

    init(stack: StackReader, service: Field) {
        self.stack = stack
        self.service = service
        spec = ServiceSpec(
            name: "\(stack.stack)_\(service.key)", task: TaskSpec(container: ContainerSpec(image: "")))
    }

    mutating func read() throws(ComposeError) -> ServicePlan {
        try checkName()
        try readImage()
        spec.task.container.labels = [StackLabels.namespace: stack.stack]
        for field in try service.members() where field.key != "image" {
            if try readContainer(field) { continue }
            if try readHost(field) { continue }
            if try readLists(field) { continue }
            try readRest(field)
        }
        for field in try service.members() { stack.diagnostics.unknownEmptyKeys(in: field) }
        stack.diagnostics.misplacedPolicies(in: service)
        try stack.diagnostics.misspeltExtensions(of: service)
        try readDependencyDetails()
        try readServiceLimits()
        readGPURuntime()
        readDomainName()
        try mountSocket()
        readUserNamespace()
        if service["deploy"]?["restart_policy"] == nil, let restart { spec.task.restart = restart }
        if let schedule = service["x-schedule"], !schedule.element.isNull { try readSchedule(schedule) }
        try settleJob()
        if uses.isEmpty { uses = try networks(service["networks"]) }
        try checkSidecar()
        try checkNetworks()
        try readGuards()
        try readPlacementKeys()
        if service.declinesBackups { unsavedTargets = ["*"] }
        if !unsavedTargets.isEmpty { spec.kitSkips.formUnion(unsavedTargets) }
        if !savedTargets.isEmpty { spec[targetsOf: ServiceSpec.savedBindsLabel].formUnion(savedTargets) }
        try readReadiness()
        try readRoutes()
        try readTrafficRules()
        try readStartSteps()
        let choosesEndpointMode = try readEndpointMode()
        spec.labels[StackLabels.namespace] = stack.stack
        spec.labels[StackLabels.image] = spec.task.container.image
        if let templates = try variableTemplates() { spec.labels[StackLabels.templates] = templates }
        var setsMonitor = false
        if let monitor = service["deploy"]?["update_config"]?["monitor"], !monitor.element.isNull {
            setsMonitor = try monitor.duration() != .zero
        }
        let containerName = try containerName()
        let exposed = exposedPorts()
        return ServicePlan(
            key: service.key, spec: spec, networks: uses, secrets: secrets, configs: configs,
            dependencies: dependencies, looksUpImage: looksUpImage, preDeploy: try preDeploy(), build: build,
            choosesEndpointMode: choosesEndpointMode, setsMonitor: setsMonitor,
            statesRestart: (service["restart"] ?? service["deploy"]?["restart_policy"]) != nil,
            startStepFault: startStepFault, relativeBinds: relativeBinds.values.sorted { $0.target < $1.target },
            createdBinds: shortBinds,
            containerName: containerName, lookupName: lookupName,
            linkedServices: stack.links.filter { $0.service == service.key }.map(\.other),
            exposedPorts: exposed, gpuReservation: gpuReservation)
    }

    private func checkName() throws(ComposeError) {
        guard Names.isLabel(service.key), spec.name.utf8.count <= ModelLimits.serviceNameCharacters else {
            throw ComposeError(
                "\(service.path): \"\(spec.name)\" is not a service's name: at most "
                    + "\(ModelLimits.serviceNameCharacters) letters, digits, - and _ inside", at: service.keyPlace)
        }
    }

    /// With `build`, an empty name counts as absent.
    private var statedImage: Field? {
        service.written("image").flatMap { $0.isNullOrEmpty && service.written("build") != nil ? nil : $0 }
    }

    private mutating func readImage() throws(ComposeError) {
        // Rejects a service that is a string, as with `image:web`.
        _ = try service.members()
        guard let image = statedImage else {
            if service.written("build") != nil {
                spec.task.container.image = builtImageName
                return
            }
            return try stack.miss(
                ComposeError("\(service.path).image is missing; every service needs one", at: service.keyPlace))
        }
        let text = String(try image.nonEmptyText().stripped)
        guard Self.isImageName(text) else { throw image.error("\"\(text)\" is not an image's name") }
        if let fault = Self.fault(ofImage: text) {
            throw image.error("\"\(text)\" is not an image's name: \(fault)")
        }
        spec.task.container.image = text
    }

    /// Checks that no part is empty, like the tag in `web:`. The nodes check the other rules.
    static func isImageName(_ text: String) -> Bool {
        // Skips an IPv6 registry address, as in `[::1]:5000/web`.
        let rest = text.firstIndex(of: "]").map { text[$0...].dropFirst(2) } ?? text[...]
        return !text.contains(where: \.isWhitespace)
            && rest.split(omittingEmptySubsequences: false) { "/:@".contains($0) }.allSatisfy { !$0.isEmpty }
    }

    /// Detects common typos that make an image name invalid.
    private static func fault(ofImage text: String) -> String? {
        var parts = text.prefix { $0 != "@" }.split(separator: "/")
        if let host = parts.first, parts.count > 1,
            host == "localhost" || host.contains(where: { ".:".contains($0) || $0.isUppercase })
        {
            parts.removeFirst()
        }
        if (parts.last ?? "").count(where: { $0 == ":" }) > 1 { return "it has two tags" }
        let repository = parts.joined(separator: "/").prefix { $0 != ":" }
        return repository.contains(where: \.isUppercase) ? "the part before the tag must be in lower case" : nil
    }

    /// Reads references to other objects, and the remaining settings.
    private mutating func readRest(_ field: Field) throws(ComposeError) {
        switch field.key {
        case "deploy": try readDeploy(field)
        case "ports": spec.ports = try ports(field)
        case "volumes": spec.task.container.mounts += try mounts(field)
        case "tmpfs": spec.task.container.mounts += try temporaryMounts(field)
        // An empty `networks:` must not override `network_mode`.
        case "networks": if !field.element.isNull { uses = try networks(field) }
        case "secrets": secrets = try files(field, of: stack.secrets, kind: .secret)
        case "configs": configs = try files(field, of: stack.configs, kind: .config)
        case "depends_on": dependencies = try readDependencies(field)
        case "restart": restart = field.isNullOrEmpty ? nil : try restartPolicy(field)
        case "logging": try readLogging(field)
        case "healthcheck": spec.task.container.healthcheck = try healthcheck(field)
        case "build":
            build = try readBuild(field)
            let isUnnamed = statedImage == nil
            build?.isDue = isUnnamed || service.written("pull_policy")?.element.text == "build"
        case "pull_policy": looksUpImage = try readPullPolicy(field)
        case "pull_refresh_after": stack.diagnostics.unsupported(field, advice: Self.pullAdvice)
        // Read by `readServiceLimits`, together with `deploy`.
        case "scale", "cpus", "cpu_count", "cpu_percent", "mem_limit", "mem_reservation", "pids_limit", "cpu_period",
            "cpu_quota", "cpu_rt_period", "cpu_rt_runtime":
            break
        // Read by `readPlacementKeys`, `mountSocket`, `containerName` and `readDomainName`.
        case "platform", "use_api_socket", "container_name", "domainname": break
        case "links": stack.links += try links(field)
        // Read by `readStartSteps`.
        case "pre_start": break
        case "volumes_from" where !field.isNullOrEmpty:
            let advice = ": declare the volumes under volumes, and mount them in each service that uses them"
            stack.diagnostics.unsupported(field, advice: advice)
            stack.diagnostics.refuse(field, "\(field.path) is not supported" + advice, at: field.keyPlace)
        // These have no effect on running containers, which reach all ports of each other within a network.
        case "expose", "attach", "develop": break
        default: stack.diagnostics.unsupported(field)
        }
    }

    private static let pullAdvice =
        ": write `pull_policy: always` to take the tag's newest image with each deployment, or a schedule such as "
        + "`x-auto-update: \"0 4 * * *\"` for updates without a deployment"

    /// - Returns: whether every deployment resolves the image's tag again.
    private mutating func readPullPolicy(_ field: Field) throws(ComposeError) -> Bool {
        switch field.element.isNull ? "" : try field.text() {
        case "always": return true
        case "", "missing", "if_not_present": return false
        case "build" where service.written("build") != nil: return false
        case let timed where ["daily", "weekly", "refresh"].contains(timed) || timed.hasPrefix("every_"):
            let text = "\(field.path) \(timed) sets no interval" + Self.pullAdvice
            stack.diagnostics.warn(text, at: field.keyPlace, cause: .hint)
            return false
        case let other:
            stack.diagnostics.warn(
                "\(field.path) \(other) is not supported: nodes pull images that they do not have", at: field.keyPlace
            )
            return false
        }
    }

    private func restartPolicy(_ field: Field) throws(ComposeError) -> RestartPolicy {
        let text = try field.text()
        switch text {
        case "no", "none", "false": return RestartPolicy(condition: .none)
        case "always", "any", "unless-stopped", "yes", "true": return RestartPolicy(condition: .any)
        case "on-failure": return RestartPolicy(condition: .onFailure)
        default: break
        }
        guard text.hasPrefix("on-failure:"), let attempts = UInt64(text.dropFirst(11).drop(while: { $0 == " " })) else {
            throw field.error("must be one of no, always, unless-stopped, on-failure[:N], not \"\(text)\"")
        }
        return RestartPolicy(condition: .onFailure, maxAttempts: attempts)
    }

    private mutating func readLogging(_ logging: Field) throws(ComposeError) {
        var driver = LogDriver(name: "json-file")
        for field in try logging.members() {
            switch field.key {
            case "driver": if !field.isNullOrEmpty { driver.name = try field.nonEmptyText() }
            case "options": driver.options = try field.labels()
            default: stack.diagnostics.unsupported(field)
            }
        }
        guard try !logging.members().isEmpty else { return }
        if !driver.isKnown, let name = logging["driver"] {
            return stack.diagnostics.warn(
                "\(name.path): \(driver.fault?.text ?? ""). The lines stay on the node, where `logs` reads them",
                at: name.place)
        }
        spec.task.logDriver = driver
        let options = logging["options"]
        for ignored in driver.ignoredOptions {
            let field = options?[ignored.option ?? ""] ?? logging
            stack.diagnostics.warn("\(logging.path): \(ignored.text)", at: field.keyPlace)
        }
        guard let fault = driver.fault else { return }
        let field = fault.option.map { options?[$0] ?? options ?? logging } ?? logging["driver"] ?? logging
        stack.diagnostics.note(
            ComposeError("\(field.path): \(fault.text)", at: field.place), inLogDriverOf: spec.name)
    }

    private mutating func healthcheck(_ check: Field) throws(ComposeError) -> Healthcheck? {
        var result = Healthcheck(test: [])
        var isDisabled = false
        for field in try check.members() where !field.element.isNull {
            switch field.key {
            case "test": result.test = try healthTest(field)
            case "interval": result.interval = try field.duration()
            case "timeout": result.timeout = try field.duration()
            case "start_period": result.startPeriod = try field.duration()
            case "start_interval": result.startInterval = try field.duration()
            case "retries": result.retries = try field.integer(in: 0...Int(Int32.max))
            case "disable": isDisabled = try field.bool()
            default: stack.diagnostics.unsupported(field)
            }
        }
        // `disable` also overrides the test of an earlier file or an extended service.
        if isDisabled { return Healthcheck(test: ["NONE"]) }
        return try check.members().isEmpty ? nil : result
    }

    private mutating func healthTest(_ field: Field) throws(ComposeError) -> [String] {
        if case .scalar = field.element.content { return ["CMD-SHELL", try field.text()] }
        let words = try field.texts()
        guard let first = words.first else { return [] }
        guard ["NONE", "CMD", "CMD-SHELL"].contains(first) else {
            throw field.error("must begin with NONE, CMD or CMD-SHELL, not \"\(first)\"")
        }
        if first == "NONE" {
            if words.count > 1 {
                stack.diagnostics.warn("\(field.path): the words after NONE are ignored", at: field.place)
            }
            return [first]
        }
        guard words.count > 1 else { throw field.error("has no command after \(first)") }
        return words
    }
}

// MARK: - Secrets and configs

extension ServiceReader {
    private mutating func files(
        _ list: Field, of plans: [String: PayloadPlan], kind: PayloadKind
    ) throws(ComposeError) -> [FileUse] {
        var uses: [String: FileUse] = [:]
        for item in try list.items() {
            var source: Field? = item
            if case .map = item.element.content { source = item["source"] }
            guard let source else { throw item.error("has no source") }
            let key = try source.nonEmptyText()
            guard let plan = plans[key] else {
                try stack.miss(
                    source.error(
                        "names the \(kind.rawValue) \"\(key)\", which is not declared under \(kind.rawValue)s"))
                continue
            }
            let initial = FileUse(name: plan.name, target: kind == .secret ? key : "/" + key)
            let use = source.place == item.place && source.path == item.path ? initial : try fileUse(item, initial)
            // The same file twice is one file.
            if let other = uses.updateValue(use, forKey: use.target), other != use {
                stack.diagnostics.warn("\(item.path) replaces an earlier file at \(use.target)", at: item.place)
            }
        }
        return uses.values.sorted { ($0.name, $0.target) < ($1.name, $1.target) }
    }

    private mutating func fileUse(_ item: Field, _ initial: FileUse) throws(ComposeError) -> FileUse {
        var use = initial
        for field in try item.members() where !field.isNullOrEmpty {
            switch field.key {
            case "source": break
            case "target": use.target = try field.nonEmptyText()
            case "uid": use.uid = try owner(field)
            case "gid": use.gid = try owner(field)
            case "mode": use.mode = try field.fileMode(&stack.diagnostics)
            default: stack.diagnostics.unsupported(field)
            }
        }
        return use
    }

    /// Compose ignores the owner of a file's secret, so files have names there, which only the image could resolve.
    private mutating func owner(_ field: Field) throws(ComposeError) -> UInt32 {
        let text = try field.text()
        guard text.first?.isLetter == true || text.hasPrefix("_") else { return try field.integer() }
        if text != "root" {
            stack.diagnostics.warn("\(field.path) is a name, so root owns the file: write a number", at: field.place)
        }
        return 0
    }
}
