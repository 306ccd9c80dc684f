import ClusterModel
import Primitives
import SettingParsers

/// Reads a whole file: first the objects that services refer to, then the services.
struct StackReader {
    let loader: ComposeLoader
    let project: Project
    let stack: String
    /// Whether the files are printed rather than deployed, so that other files may still complete them.
    let isPartial: Bool
    var diagnostics: Diagnostics

    /// By key.
    private(set) var networks: [String: NetworkPlan] = [:]
    private(set) var secrets: [String: PayloadPlan] = [:]
    private(set) var configs: [String: PayloadPlan] = [:]
    /// By key.
    private(set) var volumes: [String: (name: String, definition: VolumeDefinition)] = [:]
    private var volumeMoves: [VolumeMove] = []
    private var externalVolumes: [String: Place] = [:]
    private var policies: [VolumePolicy] = []
    /// The names of the volumes with `x-backup: false`.
    private(set) var unsavedVolumes: Set<String> = []
    /// The links of the services read so far.
    var links: [ServiceLink] = []

    init(loader: ComposeLoader, project: Project, stack: String, isPartial: Bool) {
        self.loader = loader
        self.project = project
        self.stack = stack
        self.isPartial = isPartial
        diagnostics = project.diagnostics
    }

    /// Reports something missing that another file could supply: an error in a deployment, otherwise a warning.
    mutating func miss(_ fault: ComposeError) throws(ComposeError) {
        try diagnostics.budget.check()
        guard isPartial else { throw fault }
        diagnostics.warn(fault.message, at: fault.place)
    }

    /// The variables that apply to the file of `place`.
    func environment(at place: Place) -> [String: String] { project.environments[place.file] ?? loader.environment }

    mutating func read(_ root: Field) throws(ComposeError) -> StackPlan {
        let edition = try Edition.stated(in: root)
        try diagnostics.misspeltExtensions(atTopOf: root)
        diagnostics.ineffectiveEgress(in: root)
        for section in try root.members() {
            switch section.key {
            case "version", "name", "services", "x-http", Self.shippingKey, Self.autoUpdateKey, Edition.key: break
            case "networks": networks = try readNetworks(section)
            case "volumes": try readVolumes(section)
            case "secrets": try readPayloads(section, kind: .secret)
            case "configs": try readPayloads(section, kind: .config)
            default: diagnostics.unsupported(section)
            }
            if section.key != "services" { diagnostics.unknownEmptyKeys(in: section) }
        }
        if networks[StackReader.defaultNetwork] == nil {
            let spec = NetworkSpec(name: "\(stack)_\(StackReader.defaultNetwork)", labels: labels())
            networks[StackReader.defaultNetwork] = .created(spec)
        }
        var services: [ServicePlan] = []
        for service in try root["services"]?.members() ?? [] {
            // An `x-` service without an image or build is a template. With one it is a real service, such as `x-ui`.
            if service.key.hasPrefix("x-"), service.written("image") == nil, service.written("build") == nil {
                continue
            }
            var reader = ServiceReader(stack: self, service: service)
            // The reader has the only references meanwhile, so that appending does not copy.
            (diagnostics, links) = (Diagnostics(), [])
            services.append(try reader.read())
            services[services.count - 1].edition = edition
            services[services.count - 1].storedValues = reader.storedValues
            diagnostics = reader.stack.diagnostics
            links = reader.stack.links
            try checkDecryptedVariables(in: service)
            try diagnostics.budget.checkTime(at: service.keyPlace)
        }
        let ownRoutes: [[HTTPRoute]] = services.map(\.spec.httpRoutes)
        for login in try translateProxySettings(of: &services, in: root) { secrets[login.name] = login }
        resolveForwardAuth(of: &services, in: root)
        try checkTrafficRules(of: services, in: root)
        fillDefaults(of: &services, ownRoutes: ownRoutes, in: root)
        dropPrivilegedSteps(of: &services, root["services"])
        scheduleUpdates(of: &services, in: root)
        services.sort { $0.key < $1.key }
        try resolveSidecars(in: &services, root)
        dropImpossibleDependencies(of: &services)
        hintAtEarlyWorkers(among: services)
        applyLinks(to: &services)
        applyContainerNames(to: &services)
        settleCreatedBinds(of: &services)
        for policy in policies {
            do throws(ComposeError) { try policy.check(services, &diagnostics) } catch { try miss(error) }
        }
        let used = Set(services.flatMap(\.networks).map(\.network))
        let unstatedAttachable = openNetworks(ofRunnersAmong: services, root["networks"])
        let listedRanges = findDockerAddresses(in: services, root["services"])
        // A volume that no service uses is never created.
        let moves = volumeMoves.filter { move in services.contains { $0.spec.mounts(move.volume) } }
        for move in moves {
            do throws(Failure) {
                try move.definition.check()
            } catch { try miss(ComposeError("\(move.field): \(error.message)", at: move.place)) }
        }
        var isEmptied = false
        if case .map(let entries)? = root["services"]?.element.content {
            isEmptied = entries.isEmpty && project.disabled.isEmpty
        }
        let shipsFiles = try root.written(Self.shippingKey)?.bool() ?? false
        return StackPlan(
            name: stack, services: services,
            networks: networks.values.filter { used.contains($0.name) }.sorted { $0.name < $1.name },
            secrets: secrets.values.sorted { $0.name < $1.name }, configs: configs.values.sorted { $0.name < $1.name },
            warnings: diagnostics.warnings, logFaults: diagnostics.logFaults,
            volumeMoves: moves.sorted { $0.volume < $1.volume }, hasNoServicesOnPurpose: isEmptied,
            refusedKeys: diagnostics.refusedKeys,
            interpretedLines: diagnostics.interpretedLines, missingValues: diagnostics.missingValues,
            optionalFiles: diagnostics.optionalFiles,
            clearVariables: diagnostics.fileVariables.subtracting(loader.clearText.variables.keys).subtracting(
                loader.stored.keys),
            unsetInLines: diagnostics.unsetInLines, externalVolumes: externalVolumes,
            checkout: loader.checkout, shipsFiles: shipsFiles || loader.shipsFiles || loader.checkout != nil,
            unstatedAttachable: unstatedAttachable, listedRanges: listedRanges)
    }

    static let defaultNetwork = "default"
    static let shippingKey = "x-ship-files"

    /// Returns the user's labels plus the stack's namespace label.
    func labels(_ field: Field? = nil) throws(ComposeError) -> [String: String] {
        var labels = try field?.labels() ?? [:]
        labels[StackLabels.namespace] = stack
        return labels
    }

    func labels() -> [String: String] { [StackLabels.namespace: stack] }

    /// An object's name in the cluster: `name:` unchanged, or else the key prefixed with the stack name.
    private func objectName(_ object: Field, kind: String) throws(ComposeError) -> String {
        let field = object["name"]
        let name = try givenName(object) ?? "\(stack)_\(object.key)"
        let isValid = kind == "network" ? Names.isNetworkName(name) : Names.isObjectName(name)
        guard isValid, name.utf8.count <= ModelLimits.objectNameCharacters else {
            throw ComposeError(
                "\(object.path): \"\(name)\" is not a \(kind)'s name: at most "
                    + "\(ModelLimits.objectNameCharacters) letters, digits and -_. inside",
                at: field?.place ?? object.keyPlace)
        }
        return name
    }

    /// The value of `name:`. As in Docker, an empty value (from an unset variable) counts as absent.
    private func givenName(_ object: Field) throws(ComposeError) -> String? {
        guard let field = object["name"], !field.element.isNull else { return nil }
        let name = try field.text()
        return name.isEmpty ? nil : name
    }

    /// The name of an external object; nil if the stack creates it.
    private mutating func externalName(_ object: Field) throws(ComposeError) -> String? {
        guard let external = object["external"], !external.element.isNull else { return nil }
        var name = try givenName(object)
        if case .map = external.element.content {
            // The legacy form, `external: {name: X}`.
            for member in try external.members() {
                if member.key == "name" {
                    name = try member.nonEmptyText()
                } else {
                    diagnostics.unsupported(member)
                }
            }
        } else if try !external.bool() {
            return nil
        }
        for member in try object.members() where !["external", "name"].contains(member.key) {
            guard !member.key.hasPrefix("x-") else { continue }
            diagnostics.warn("\(member.path) has no effect, because \(object.path) is external", at: member.keyPlace)
        }
        return name ?? object.key
    }

    func absolutePath(_ path: String, of field: Field) throws(ComposeError) -> String {
        try loader.absolutePath(path, from: loader.folder, of: field)
    }

    /// Refuses an absolute path outside of the checkout, if there is one. Links are checked when the path is read.
    func checkInside(_ path: String, _ field: Field) throws(ComposeError) {
        guard let root = loader.checkout, !path.pathNames.starts(with: root.pathNames) else { return }
        throw field.error("leads out of the repository")
    }

    mutating func open(
        _ file: (name: String, bytes: [UInt8]), isVariables: Bool, choice: Bool?, at place: Place
    ) throws(ComposeError) -> Decryption {
        try loader.open(
            ComposeFile(name: file.name, bytes: file.bytes), isVariables: isVariables, choice: choice, at: place,
            &diagnostics)
    }

    /// - Parameter limit: what the error says of a file that is too large to be read.
    /// - Returns: the content, and the file name as shown in messages.
    mutating func contents(
        of path: String, namedBy field: Field, isKept: Bool = true,
        limit: String = "a file has at most \(ComposeLimits.fileBytes) bytes"
    ) throws(ComposeError) -> (name: String, bytes: [UInt8]) {
        let path = try absolutePath(path, of: field)
        let name = project.folder.shown(path)
        do {
            let bytes = try loader.readFile(path)
            if isKept { diagnostics.inputs.files[path] = bytes }
            return (name, bytes)
        } catch UnreadableFile.isLarger {
            throw diagnostics.budget.refuse(field.error("names \(name), which is too large: \(limit)"))
        } catch {
            throw field.error("names \(name), which cannot be read: \(error)")
        }
    }
}

extension StackReader {
    private mutating func readVolumes(_ section: Field) throws(ComposeError) {
        for volume in try section.members() where !volume.key.hasPrefix("x-") {
            if let external = try externalName(volume) {
                volumes[volume.key] = (external, VolumeDefinition())
                externalVolumes[external] = volume.keyPlace
                try readPolicy(of: volume, named: external)
                continue
            }
            if loader.checkout != nil, let device = volume["driver_opts"]?["device"], device.element.isRelativePath {
                throw device.error(
                    "is a folder of the repository, which no node has: mount it under a service's volumes, or remove "
                        + "driver_opts")
            }
            for field in try volume.members() {
                switch field.key {
                case "name", "external", "driver", "driver_opts", "labels": break
                default: diagnostics.unsupported(field)
                }
            }
            let name = try givenName(volume) ?? "\(stack)_\(volume.key)"
            let (definition, move) = try definition(of: volume, named: name)
            volumes[volume.key] = (name, definition)
            if let move { volumeMoves.append(move) }
            try readPolicy(of: volume, named: name)
        }
    }

    private mutating func readPolicy(of volume: Field, named name: String) throws(ComposeError) {
        try diagnostics.misspeltPolicies(of: volume)
        if volume.declinesBackups { unsavedVolumes.insert(name) }
        guard let policy = try VolumePolicy(volume, named: name, stack: stack) else { return }
        volumes[volume.key]?.definition.labels.merge(policy.labels) { $1 }
        policies.append(policy)
    }

    private func optionalText(_ field: Field) throws(ComposeError) -> String? {
        field.element.isNull ? nil : try field.text()
    }
}

// MARK: - Secrets and configs

enum PayloadKind: String {
    case secret
    case config

    var limitBytes: Int { self == .secret ? ModelLimits.secretBytes : ModelLimits.configBytes }
}

extension StackReader {
    private mutating func readPayloads(_ section: Field, kind: PayloadKind) throws(ComposeError) {
        for object in try section.members() where !object.key.hasPrefix("x-") {
            var plan = PayloadPlan(name: object.key, source: .external, place: object.keyPlace)
            do throws(ComposeError) {
                plan = try readPayload(object, kind: kind)
            } catch {
                try diagnostics.budget.checkTime(at: object.keyPlace)
                if !isPartial, isDispensable(object) {
                    diagnostics.warn("\(error.message); it is left out, because no service uses it", at: error.place)
                    continue
                }
                try miss(error)
            }
            switch kind {
            case .secret: secrets[object.key] = plan
            case .config: configs[object.key] = plan
            }
        }
    }

    /// Whether a secret or config lacks its file or variable, and no service needs it, as with an inactive profile.
    /// Other stacks may use one with a `name`.
    private func isDispensable(_ object: Field) -> Bool {
        guard let services = project.root["services"], object["name"] == nil, !services.element.has(text: object.key)
        else { return false }
        if let name = object["environment"]?.element.text { return environment(at: object.place)[name] == nil }
        guard let file = object["file"] else { return false }
        do { _ = try loader.readFile(absolutePath(file.text(), of: file)) } catch {
            return error as? UnreadableFile == .isMissing
        }
        return false
    }

    private mutating func readPayload(_ object: Field, kind: PayloadKind) throws(ComposeError) -> PayloadPlan {
        if let external = try externalName(object) {
            return PayloadPlan(name: external, source: .external, place: object.keyPlace)
        }
        var data: [UInt8]?
        var salt: [UInt8] = []
        var objectLabels = labels()
        var isTemplate = false
        for field in try object.members() {
            switch field.key {
            case "name", "external": break
            case "labels": objectLabels = try labels(field)
            case "file", "environment", "content":
                guard data == nil else {
                    throw object.error("has more than one of file, environment and content")
                }
                let choice = try object.written(ComposeLoader.decryptionKey)?.bool()
                let content = try payload(field, kind: kind, decrypts: choice)
                (data, salt) = (content.bytes, content.salt)
            case "template_driver": isTemplate = try field.isNullOrEmpty ? false : field.choice(["golang": true])
            default: diagnostics.unsupported(field)
            }
        }
        guard let data else {
            throw ComposeError(
                "\(object.path) has no content: write file, environment, content or external: true",
                at: object.keyPlace)
        }
        if data.isEmpty {
            // A CI service gives an empty variable for a secret that it lacks, so that counts for `--strict`.
            let isOfVariable = object["environment"] != nil || object["content"]?.element.written != nil
            diagnostics.warn("\(object.path) is empty", at: object.keyPlace, cause: isOfVariable ? .setting : .hint)
        }
        guard data.count <= kind.limitBytes else {
            throw ComposeError(
                "\(object.path) has \(data.count) bytes: a \(kind.rawValue) has at most \(kind.limitBytes)",
                at: object.keyPlace)
        }
        let isVersioned = try givenName(object) == nil
        var name = try objectName(object, kind: kind.rawValue)
        let version = ContentVersion.of(data, salt: salt, isTemplate: isTemplate)
        if !isVersioned {
            objectLabels[StackLabels.content] = version
        } else {
            // A name that leaves no room for the version is cut, and stays unique by a digest of the whole.
            let room = ModelLimits.objectNameCharacters - version.count - 1
            if name.count > room {
                let digest = ContentVersion.of(Array(name.utf8))
                name = name.prefix(room - digest.count - 1) + "-" + digest
            }
            name += "-" + version
        }
        return PayloadPlan(
            name: name, source: .created(labels: objectLabels, data: data, isVersioned: isVersioned),
            isTemplate: isTemplate, place: object.keyPlace)
    }

    /// - Returns: the content, and a salt if it is decrypted; see ``DecryptedFile/salt``.
    private mutating func payload(
        _ field: Field, kind: PayloadKind, decrypts: Bool?
    ) throws(ComposeError) -> (bytes: [UInt8], salt: [UInt8]) {
        if decrypts == true, field.key != "file" {
            throw field.error("cannot be decrypted: \(ComposeLoader.decryptionKey) needs a file")
        }
        switch field.key {
        case "file":
            let file = try contents(
                of: try field.nonEmptyText(), namedBy: field, isKept: false,
                limit: "a \(kind.rawValue) has at most \(kind.limitBytes) bytes")
            try diagnostics.budget.spend(using: file, at: field.place)
            let opened = try open(file, isVariables: false, choice: decrypts, at: field.place).file
            return (opened?.bytes ?? file.bytes, opened?.salt ?? [])
        case "content":
            let text = try field.text()
            return (Array(text.utf8), field.element.written == nil ? [] : loader.clearText.salt(of: text))
        default:
            let name = try field.nonEmptyText()
            guard let value = environment(at: field.place)[name] else {
                throw field.error("names \(name), which is not set")
            }
            return (Array(value.utf8), loader.clearText.salt(of: value))
        }
    }
}

/// The section `networks`.
extension StackReader {
    private mutating func readNetworks(_ section: Field) throws(ComposeError) -> [String: NetworkPlan] {
        var networks: [String: NetworkPlan] = [:]
        for network in try section.members() where !network.key.hasPrefix("x-") {
            if let external = try externalName(network) {
                networks[network.key] = .external(name: external, place: network.keyPlace)
                continue
            }
            var spec = NetworkSpec(name: try objectName(network, kind: "network"), labels: labels())
            if PredefinedNetwork(rawValue: spec.name) != nil {
                throw ComposeError(
                    "\(network.path): the network \(spec.name) always exists: write external: true",
                    at: network.keyPlace)
            }
            // Read first, because an IPv6 subnet is used only if IPv6 is enabled.
            if let ipv6 = network["enable_ipv6"], try ipv6.bool() { spec.driverOptions[NetworkSpec.ipv6Option] = "" }
            for field in try network.members() {
                switch field.key {
                case "name", "external", "enable_ipv6": break
                case "driver":
                    // An overlay is to a cluster what a bridge is to one machine.
                    guard let driver = try optionalText(field), driver != "overlay", driver != "bridge" else { break }
                    var message = "\(field.path) \(driver) is not supported, overlay is used"
                    if driver == "macvlan" || driver == "ipvlan" {
                        let remedy = try MacvlanRemedy.text(for: network, named: spec.name)
                        message += ". " + remedy
                    }
                    diagnostics.warn(message, at: field.keyPlace)
                case "internal": spec.isInternal = try field.bool()
                case "attachable": spec.isAttachable = try field.bool()
                case "labels": spec.labels = try labels(field)
                case "driver_opts": try readOptions(field, into: &spec)
                case "ipam": try readIPAM(field, into: &spec)
                default: diagnostics.unsupported(field)
                }
            }
            networks[network.key] = .created(spec)
        }
        return networks
    }

    /// Ignores a `pre_start` that alone would cost its service the user namespace.
    private mutating func dropPrivilegedSteps(of services: inout [ServicePlan], _ section: Field?) {
        for (index, service) in services.enumerated() where service.spec.task.container.userNamespace != .host {
            var container = service.spec.task.container
            guard container.startSteps.contains(where: \.isPrivileged) else { continue }
            container.startSteps = []
            let isOnHost = service.networks.contains { $0.network == PredefinedNetwork.host.rawValue }
            guard container.userNamespaceObstacle(isInHostNetwork: isOnHost) == nil else { continue }
            services[index].spec.task.container = container
            let advice = ": a privileged step cannot run in a user namespace; to run it, write userns_mode: host"
            if let field = section?[service.key]?["pre_start"] { diagnostics.unsupported(field, advice: advice) }
        }
    }

    /// Makes the networks of the services that bind the API's socket attachable, unless the files state `attachable`.
    /// A CI runner starts its jobs there as plain containers.
    ///
    /// - Returns: see ``StackPlan/unstatedAttachable``.
    private mutating func openNetworks(ofRunnersAmong services: [ServicePlan], _ section: Field?) -> Set<String> {
        let sockets = ["/run/docker.sock", "/run/swarm/swarm.sock"].flatMap { [$0, "/var" + $0] }
        let runners = services.filter { service in
            service.spec.task.container.mounts.contains { sockets.contains($0.boundPath?.plainPath ?? "") }
        }
        let used = Set(runners.flatMap(\.networks).map(\.network))
        var unstated: Set<String> = []
        for case (let key, .created(var spec)) in networks where section?[key]?["attachable"] == nil {
            spec.isAttachable = used.contains(spec.name)
            networks[key] = .created(spec)
            unstated.insert(spec.name)
        }
        return unstated
    }

    /// Reads `encrypted` and the MTU. Other options only cause a warning, because single-host files often have bridge
    /// options such as `com.docker.network.bridge.name`.
    private mutating func readOptions(_ options: Field, into spec: inout NetworkSpec) throws(ComposeError) {
        for pair in try options.pairs() {
            switch pair.key {
            case "encrypted": spec.driverOptions[pair.key] = pair.value ?? ""
            case NetworkSpec.mtuOption:
                let text = pair.value ?? ""
                guard UInt16(text).map(NetworkSpec.mtus.contains) == true else {
                    throw pair.field.error(
                        "must be a number from \(NetworkSpec.mtus.lowerBound) to \(NetworkSpec.mtus.upperBound), not \"\(text)\""
                    )
                }
                spec.driverOptions[pair.key] = text
            default:
                diagnostics.warn(
                    "\(options.path): the option \(pair.key) is not supported and ignored", at: pair.field.keyPlace)
            }
        }
    }

    private mutating func readIPAM(_ ipam: Field, into spec: inout NetworkSpec) throws(ComposeError) {
        for field in try ipam.members() {
            switch field.key {
            case "driver":
                if let driver = try optionalText(field), driver != "default" {
                    diagnostics.warn("\(field.path) \(driver) is not supported, default is used", at: field.keyPlace)
                }
            case "config":
                for item in try field.items() { try readSubnet(item, into: &spec) }
            default: diagnostics.unsupported(field)
            }
        }
    }

    private mutating func readSubnet(_ item: Field, into spec: inout NetworkSpec) throws(ComposeError) {
        guard let field = item["subnet"], !field.isNullOrEmpty else {
            for other in try item.members() where !other.key.hasPrefix("x-") && !other.isNullOrEmpty {
                diagnostics.warn("\(other.path) has no effect without a subnet", at: other.keyPlace)
            }
            return
        }
        let text = try field.text()
        if let subnet = IPv6Network(text) {
            guard spec.hasIPv6 else {
                diagnostics.warn("\(field.path) \(text) is ignored without enable_ipv6", at: field.keyPlace)
                return
            }
            spec.ipv6Subnet = subnet
            // The IPv6 gateway cannot be chosen: it has the host number of the IPv4 gateway, by default 1. Only that
            // default passes without a warning.
            let gateway = IPv6Address(value: subnet.address.value + 1)
            for other in try item.members() where other.key != "subnet" {
                if other.key == "gateway", IPv6Address(try other.text()) == gateway { continue }
                diagnostics.unsupported(other)
            }
            return
        }
        guard let subnet = IPv4Network(text) else {
            throw field.error("\"\(text)\" is not a network such as 10.1.0.0/24")
        }
        guard subnet.prefixLength <= NetworkSpec.greatestPrefixLength else {
            throw field.error(
                "\(text) is too small for a gateway and a task: use /\(NetworkSpec.greatestPrefixLength) or larger")
        }
        guard spec.subnet == nil else {
            diagnostics.warn("\(field.path) \(text) is ignored: a network has one subnet", at: field.keyPlace)
            return
        }
        spec.subnet = subnet
        for other in try item.members() where !other.isNullOrEmpty {
            switch other.key {
            case "subnet": break
            case "gateway": spec.gateway = try address(other, in: subnet)
            case "ip_range":
                let text = try other.text()
                guard let range = IPv4Network(text), subnet.contains(range.address),
                    range.prefixLength >= subnet.prefixLength
                else { throw other.error("\"\(text)\" is not a part of \(subnet)") }
                spec.range = range
            case "aux_addresses":
                for member in try other.members() { spec.reserved[member.key] = try address(member, in: subnet) }
            default: diagnostics.unsupported(other)
            }
        }
    }

    private func address(_ field: Field, in subnet: IPv4Network) throws(ComposeError) -> IPv4Address {
        let text = try field.text()
        guard let address = IPv4Address(text), subnet.contains(address) else {
            throw field.error("\"\(text)\" is not an address of \(subnet)")
        }
        return address
    }
}
