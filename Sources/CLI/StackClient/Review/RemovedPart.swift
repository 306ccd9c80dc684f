import ClusterModel
import Compose
import DockerSchema

/// Something that a deployed service has, and that a deployment takes away. Pure.
struct RemovedPart: Hashable {
    enum Subject: Hashable {
        /// `source` is a volume's name, the path of a bind, or empty for a volume without a name. `replacement` is the
        /// volume that the files mount at the same place.
        case mount(source: String, target: String, replacement: String?)
        /// The volume stays mounted.
        case setting(VolumeSetting, volume: String)
        case subpath(String, volume: String)
        case host(HTTPClaim)
        /// `published` is 0 if the cluster chooses it.
        case port(published: UInt16, target: UInt16, protocol: String)
        /// The service itself, by its key in the files.
        case service(key: String)
    }

    /// The settings that decide where a volume's data is kept, by their keys.
    enum VolumeSetting: String {
        case driver
        case options = "driver_opts"
        case backup = "x-backup"
        case standby = "x-standby"
    }

    var service: String
    var subject: Subject

    /// Hosts and ports that move to another service of the plan are no loss, nor are such volumes of a pruned service.
    ///
    /// - Parameter deployed: the stack's services that the deployment updates or removes.
    static func all(by plan: StackPlan, of deployed: [Docker.ServiceSpec]) -> [RemovedPart] {
        let wanted = plan.services.map { Docker.ServiceSpec($0.spec) }
        let hosts = Set(plan.services.flatMap(\.spec.httpClaims).map(\.description))
        let ports = Set(wanted.flatMap { spec in spec.ports.map { $0.identity(in: spec) } })
        let sources = Set(wanted.flatMap(\.dataMounts).map(\.dataSource)).subtracting([""])
        let successors: [String?: Docker.ServiceSpec] = wanted.byName
        var losses: [RemovedPart] = []
        for old in deployed {
            let name = old.Name ?? ""
            var subjects: [Subject] = []
            var ownClaims: [HTTPClaim] = []
            if let new = successors[name] {
                subjects = old.dataMounts.flatMap { lost(of: $0, among: new.dataMounts) }
                ownClaims = ServiceSpec(routesOf: new).httpClaims
            } else {
                subjects = [.service(key: String(name.dropFirst(plan.name.count + 1)))]
                subjects += old.dataMounts.filter { !sources.contains($0.dataSource) }.flatMap {
                    lost(of: $0, among: [])
                }
            }
            for claim in ServiceSpec(routesOf: old).httpClaims where !hosts.contains(claim.description) {
                if ownClaims.contains(where: { $0.host == claim.host && claim.path.hasPrefix($0.path + "/") }) {
                    continue
                }
                subjects.append(.host(claim))
            }
            for port in old.ports where !ports.contains(port.identity(in: old)) {
                subjects.append(
                    .port(published: port.PublishedPort ?? 0, target: port.TargetPort ?? 0, protocol: port.transport))
            }
            var seen: Set<Subject> = []
            losses += subjects.filter { seen.insert($0).inserted }.map { RemovedPart(service: name, subject: $0) }
        }
        return losses
    }

    private static func lost(of old: Docker.Mount, among mounts: [Docker.Mount]) -> [Subject] {
        let source = old.dataSource
        let atTarget = mounts.first { $0.dataTarget == old.dataTarget }
        // Another mount of the same volume does not help the program that writes to this place.
        guard let new = atTarget, new.dataSource == source else {
            return [.mount(source: source, target: old.dataTarget, replacement: atTarget?.dataSource)]
        }
        var subjects = old.settings.filter { !new.settings.contains($0) }.map { Subject.setting($0, volume: source) }
        if let path = old.VolumeOptions?.Subpath, !path.isEmpty,
            new.VolumeOptions?.Subpath != path
        {
            subjects.append(.subpath(path, volume: source))
        }
        return subjects
    }
}

// MARK: - Causes

extension RemovedPart {
    /// A part of the files that the reader ignores.
    enum Cause: Hashable {
        case nearMiss(NearMiss)
        case proxySettings(ComposeWarning)
    }

    /// The ignored part of the files without which there would be no loss; nil if the loss seems intended.
    func cause(in plan: StackPlan) -> Cause? {
        if case .host = subject,
            let warning = plan.warnings.first(where: { $0.cause == .refusedRoutes(service: service) })
        {
            return .proxySettings(warning)
        }
        if plan.nearMisses.isEmpty { return nil }
        let origin = origin(inStack: plan.name)
        let isPruned = !plan.services.contains { $0.spec.name == service }
        let found = plan.nearMisses.first { miss in
            let isOwn = [.stack, .service(service), .volume(origin.volume ?? "")].contains(miss.owner)
            let isDirect = (origin.keys + ["extends", "include"]).contains(miss.meant)
            if isOwn, isDirect, miss.isWholeSetting { return true }
            // A pruned service may have been renamed.
            guard isOwn || isPruned, isDirect || (origin.otherKeys + ["services"]).contains(miss.meant) else {
                return false
            }
            return origin.words.contains { miss.words.contains($0.lowercased()) }
        }
        return found.map(Cause.nearMiss)
    }

    /// The places in compose files that can give a service the subject.
    private struct Origin {
        var keys: [String] = []
        /// Keys that count only if their value has one of the ``words``.
        var otherKeys: [String] = []
        var words: [String]
        /// The volume of the files whose keys count too.
        var volume: String?
    }

    private func origin(inStack stack: String) -> Origin {
        switch subject {
        case .mount(let source, let target, let replacement):
            let key = source.hasPrefix(stack + "_") ? String(source.dropFirst(stack.count + 1)) : source
            return Origin(
                keys: ["volumes", "name", "external"], otherKeys: ["source"],
                words: [source, key, target, target + "/"], volume: replacement)
        case .setting(let setting, let volume):
            var words = [setting.rawValue]
            if setting == .backup { words.append(BackupPolicy.Label.repository.rawValue) }
            if setting == .standby { words.append(Standby.label) }
            return Origin(keys: [setting.rawValue], otherKeys: ["volumes", "labels"], words: words, volume: volume)
        case .subpath(let path, _): return Origin(otherKeys: ["volumes", "volume", "subpath"], words: [path])
        case .host(let claim):
            return Origin(
                keys: ["x-http", "env_file", "label_file"],
                otherKeys: ["deploy", "labels", "environment", HTTPRoute.label], words: [claim.host.description])
        case .port(let published, let target, _):
            return Origin(
                keys: ["ports"], otherKeys: ["published", "protocol"],
                words: [String(published == 0 ? target : published)])
        case .service(let key): return Origin(words: [key])
        }
    }
}

extension Docker.ServiceSpec {
    fileprivate var ports: [Docker.PortConfig] { EndpointSpec?.Ports ?? [] }

    /// The mounts whose files outlast a container.
    fileprivate var dataMounts: [Docker.Mount] {
        (TaskTemplate?.ContainerSpec?.Mounts ?? []).filter {
            ["volume", "bind"].contains($0.mountType) && $0.VolumeOptions?.DriverConfig?.Options?["type"] != "tmpfs"
        }
    }
}

extension Docker.PortConfig {
    fileprivate var transport: String { portProtocol.flatMap { $0.isEmpty ? nil : $0 } ?? "tcp" }

    /// Equal for ports that clients reach in the same way.
    fileprivate func identity(in spec: Docker.ServiceSpec) -> String {
        if let number = PublishedPort, number > 0 { return "\(number)/\(transport)" }
        return "\(spec.Name ?? ""):\(TargetPort ?? 0)/\(transport)"
    }
}

extension Docker.Mount {
    /// The source and the target in one spelling: Docker's client keeps trailing slashes.
    var dataSource: String { mountType == "bind" ? Self.normalized(Source) : Source ?? "" }
    var dataTarget: String { Self.normalized(Target) }

    private static func normalized(_ path: String?) -> String {
        "/" + (path ?? "").split(separator: "/").joined(separator: "/")
    }

    fileprivate var settings: [RemovedPart.VolumeSetting] {
        var found: [RemovedPart.VolumeSetting] = []
        if !VolumeDefinition(driver: VolumeOptions?.DriverConfig?.Name ?? "").driver.isEmpty { found.append(.driver) }
        if VolumeOptions?.DriverConfig?.Options?.isEmpty == false { found.append(.options) }
        if VolumeOptions?.Labels?[BackupPolicy.Label.repository.rawValue] != nil { found.append(.backup) }
        if VolumeOptions?.Labels?[Standby.label] ?? Standby.off != Standby.off { found.append(.standby) }
        return found
    }
}

// MARK: - Texts

extension RemovedPart {
    /// One loss or notice for each service and cause. A part that the files drop on purpose is no loss.
    static func review(_ parts: [RemovedPart], by plan: StackPlan) -> (losses: [DeploymentLoss], notices: [String]) {
        var groups: [(service: String, cause: Cause?, subjects: [Subject])] = []
        for part in parts {
            let cause: Cause? = part.cause(in: plan)
            // Pruning prints its own line.
            if case .service = part.subject, cause == nil { continue }
            if let index = groups.lastIndex(where: { $0.service == part.service && $0.cause == cause }) {
                groups[index].subjects.append(part.subject)
            } else {
                groups.append((part.service, cause, [part.subject]))
            }
        }
        var losses: [DeploymentLoss] = []
        var notices: [String] = []
        for (service, cause, subjects) in groups {
            let list: String = text(of: subjects)
            guard let cause else {
                notices.append("service \(service) loses \(list)")
                continue
            }
            var effect: String = "lose \(list)"
            if case .service? = subjects.first { effect = list.isEmpty ? "be removed" : "be removed with \(list)" }
            losses.append(loss("service \(service) would \(effect)", by: cause))
        }
        return (losses, notices)
    }

    private static func loss(_ harm: String, by cause: Cause) -> DeploymentLoss {
        switch cause {
        case .proxySettings(let warning):
            return DeploymentLoss(
                summary: "\(harm), because \(warning.message)", remedy: "To give the host up, write `x-http: []` there")
        case .nearMiss(let miss):
            var advice: String = "Write \(miss.meant)"
            if miss.isMisplaced {
                advice += miss.meant == HTTPRoute.label ? " below deploy.labels" : " directly below the service"
                if miss.meant == "services" { advice = "Move it directly below services" }
            }
            return DeploymentLoss(
                summary: "\(harm), because \(miss.path) (\(miss.place.lineDescription)) is ignored", remedy: advice)
        }
    }

    /// Consecutive ports become a range.
    private static func text(of subjects: [Subject]) -> String {
        var parts: [String] = []
        var ports: [String: Set<UInt16>] = [:]
        for subject in subjects {
            switch subject {
            case .mount("", let target, _): parts.append("the unnamed volume at \(target)")
            case .mount(let source, let target, _):
                parts.append("\(source.hasPrefix("/") ? "the bind of" : "volume") \(source) at \(target)")
            case .setting(let setting, let volume): parts.append("\(setting.rawValue) of volume \(volume)")
            case .subpath(let path, let volume): parts.append("subpath \(path) of volume \(volume)")
            case .host(let claim): parts.append("host name \(claim)")
            case .port(0, let target, let transport): parts.append("the published port for \(target)/\(transport)")
            case .port(let published, _, let transport): ports[transport, default: []].insert(published)
            case .service: break
            }
        }
        for (transport, numbers) in ports.sorted(by: { $0.key < $1.key }) {
            for first in numbers.sorted() where !numbers.contains(first - 1) {
                var last = first
                while last < UInt16.max, numbers.contains(last + 1) { last += 1 }
                parts.append(
                    first == last
                        ? "published port \(first)/\(transport)" : "published ports \(first)-\(last)/\(transport)")
            }
        }
        return parts.joined(separator: ", ")
    }
}
