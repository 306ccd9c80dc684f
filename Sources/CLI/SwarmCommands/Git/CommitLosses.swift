import Access
import ClusterModel
import Compose
import DockerSchema
import Primitives
import SourceSchema
import StackClient
import SwarmClient

/// Finds what a commit would take from a running stack without asking for it. Pure. No text has a variable's value.
struct CommitLosses {
    struct Loss: Hashable {
        /// Names only the service and its setting, because viewers see it.
        var summary: String
        /// The cause and the remedy.
        var detail: String
        /// False if the commit asks for it: it deletes the line or the env file that gave the value.
        var holds = true
    }

    var plan: StackPlan
    var running: [Docker.ServiceSpec]
    /// The services as the deployed commit has left them; nil if they are not known.
    var committed: [Docker.ServiceSpec]?
    var baseline: CommitBaseline
    /// The hooks of the running services.
    var procedures: [ServiceProcedure] = []
    /// Whether the commit has a `.env` for its compose files.
    var hasDotEnv = true
    /// The variables of `git follow`.
    var variables: [String: String] = [:]

    /// Stands for all variables of a `.env` that has too many to list.
    private static let anyVariable = "*"

    /// The ``CommitReport/UnsetVariables``: the variables and optional env files that a commit has, and the values that
    /// it lacks.
    ///
    /// - Parameter dotEnv: the names of the variables in its `.env`.
    static func inputs(of plan: StackPlan, dotEnv: Set<String>) -> [String] {
        let names = dotEnv.count > CommitLimits.listedVariables ? [anyVariable] : dotEnv.sorted()
        return names.map(id(ofVariable:)) + plan.optionalFiles.map { id(ofFile: $0, in: plan) }.sorted()
            + Set(plan.missingValues.compactMap(\.id)).sorted() + ClearVariables.entries(of: plan.clearVariables)
    }

    private static func id(ofVariable name: String) -> String { "has .env \(name)" }

    /// Each commit has another folder for its checkout.
    private static func id(ofFile path: String, in plan: StackPlan) -> String {
        "has env_file " + path.trimmingPrefix(plan.checkout ?? "")
    }

    /// - Parameter holdsData: whether the commit's file or folder for a bind is of a kind that programs write to.
    func all(holdsData: (RelativeBind) -> Bool) -> [Loss] {
        var seen: Set<String> = []
        let losses = plan.services.flatMap { service -> [Loss] in
            guard let old = running.first(where: { $0.Name == service.spec.name }) else {
                return pruned.flatMap { cutSettings(of: service, $0) }
            }
            return cutSettings(of: service, old) + reinterpretedLines(of: service, old)
                + Self.replacedBinds(of: service, old).filter(holdsData).map { Self.loss(of: $0, in: service) }
        }
        let found = losses + cutPayloads + disabledServices
        return (found.filter(\.holds) + found.filter { !$0.holds }).filter { seen.insert($0.summary).inserted }
    }

    private var pruned: [Docker.ServiceSpec] {
        let names = Set(plan.services.map(\.spec.name))
        return running.filter { !names.contains($0.Name ?? "") && $0.Labels?[ServiceSpec.hookLabel] == nil }
    }

    static func message(of losses: [Loss], advice: String) -> String {
        let shown = losses.prefix(CommitLimits.shownPaths)
        let rest = losses.count > shown.count ? "; and \(losses.count - shown.count) more" : ""
        let first = "held, because " + shown.map(\.summary).joined(separator: "; ") + rest
        return ([first, advice] + losses.map(\.detail)).joined(separator: "\n")
    }

    // MARK: Variables

    /// Whether no commit has been deployed yet, so that the running values come from somebody's own environment.
    private var isTakeover: Bool { baseline.Revision == nil }

    private func isKnown(_ missing: MissingValue) -> Bool {
        missing.id.map { baseline.UnsetVariables?.contains($0) == true } ?? false
    }

    /// Whether the deployed commit is known not to have lacked this value.
    private func isNew(_ missing: MissingValue) -> Bool {
        (isTakeover || baseline.UnsetVariables != nil) && !isKnown(missing)
    }

    /// Whether a value that the files allow to be missing has lost its whole source: a user's environment, or an env file
    /// of the deployed commit. The removal of a single line asks for the default.
    private func hasLostSource(_ missing: MissingValue) -> Bool {
        isTakeover || wasGiven(missing) && (missing.cause == .missingFile || !hasDotEnv)
    }

    /// Whether the deployed commit had the env file, or the variable in its `.env`.
    private func wasGiven(_ missing: MissingValue) -> Bool {
        let ids =
            switch missing.cause {
            case .missingFile: [Self.id(ofFile: missing.file, in: plan)]
            case .unset(let name), .unsetInLine(let name), .optional(let name):
                [name, Self.anyVariable].map(Self.id(ofVariable:))
            }
        return baseline.UnsetVariables?.contains(where: ids.contains) == true
    }

    /// Whether the deployed commit had the missing variables in clear text. Then this one has deleted their lines, and
    /// git still has the values.
    ///
    /// - Parameter isClearSetting: decides if an older version has stored too little of the deployed commit.
    private func isDeleted(_ missing: MissingValue, isClearSetting: Bool = false) -> Bool {
        func wasClear(_ name: String) -> Bool? {
            guard let inputs = baseline.UnsetVariables else { return nil }
            if let isListed = ClearVariables.contains(name, in: inputs) { return isListed }
            func had(_ name: String) -> Bool { inputs.contains(Self.id(ofVariable: name)) }
            // SOPS adds this variable to each file that it encrypts.
            return had(Self.anyVariable) || had(name) && had("sops_mac") ? nil : had(name)
        }
        switch missing.cause {
        case .unset(let name): return wasClear(name) ?? isClearSetting
        case .unsetInLine: return plan.unsetInLines[missing.place]?.allSatisfy { wasClear($0) == true } == true
        case .optional, .missingFile: return false
        }
    }

    /// Whether the setting loses neither a decrypted value nor one of `git follow`. No label says that of a hook.
    private func isClear(_ field: String, of spec: Docker.ServiceSpec, from old: String, to new: String) -> Bool {
        let decrypted = (spec.Labels?[StackLabels.encrypted] ?? "").split(separator: ",")
        return !decrypted.contains(field[...]) && !field.hasPrefix("x-pre-deploy.")
            && !variables.values.contains { !$0.isEmpty && old.contains($0) && !new.contains($0) }
    }

    /// Whether the lack counts for a new service, which is only guessed to be a pruned one by another name.
    private func countsAfterRenaming(_ missing: MissingValue) -> Bool {
        if case .unsetInLine = missing.cause { return true }
        return isTakeover ? missing.id != nil : wasGiven(missing) && (missing.id != nil || hasLostSource(missing))
    }

    /// The running services that the files still have, but behind a profile that nothing activates any more.
    private var disabledServices: [Loss] {
        pruned.compactMap(\.Name).sorted().compactMap { name in
            let path = "services.\(name.trimmingPrefix(plan.name + "_")).profiles"
            guard let missing = plan.missingValues.first(where: { $0.path == path }), hasLostSource(missing) else {
                return nil
            }
            let isByHand = committed?.contains { $0.Name == name } == false
            return Loss(
                summary: "service \(name) would be removed, as no profile is active", detail: missing.detail,
                holds: isTakeover || isByHand)
        }
    }

    private static func texts(_ spec: Docker.ServiceSpec, _ hook: ServiceProcedure.Hook?) -> [String: String] {
        var texts = SpecFields(spec) { $0 }.texts
        texts["x-pre-deploy.command"] = hook?.command.joined(separator: " ")
        texts["x-pre-deploy.entrypoint"] = hook?.entrypoint.joined(separator: " ")
        for line in hook?.environment ?? [] {
            let name = line.prefix { $0 != "=" }
            texts["x-pre-deploy.environment.\(name)"] = String(line.dropFirst(name.count + 1))
        }
        return texts
    }

    private func isRemovedOnPurpose(_ missing: MissingValue) -> Bool {
        guard case .unset(let name) = missing.cause else { return false }
        return baseline.UnsetVariables?.contains(name) == true
    }

    private func cutSettings(of service: ServicePlan, _ spec: Docker.ServiceSpec) -> [Loss] {
        let prefix = "services.\(service.key)."
        let missingValues = plan.missingValues.filter {
            $0.path.hasPrefix(prefix) && !isRemovedOnPurpose($0)
                && (spec.Name == service.spec.name || countsAfterRenaming($0))
        }
        guard !missingValues.isEmpty else { return [] }
        let hook = procedures.first { $0.service == spec.Name }?.hook
        let (old, new) = (Self.texts(spec, hook), Self.texts(Docker.ServiceSpec(service.spec), service.procedure.hook))
        let deployed = committed?.first { $0.Name == spec.Name }.map { Self.texts($0, hook) }
        return missingValues.flatMap { missing -> [Loss] in
            let setting = String(missing.path.dropFirst(prefix.count))
            // The plan has these by name, without ids and digests.
            if ["image", "networks", "secrets", "configs"].contains(setting.prefix { $0 != "." }) { return [] }
            let fields = old.keys.filter { field in
                field == setting
                    || field.hasPrefix(setting + ".") && (new[field] == nil) == (missing.cause == .missingFile)
            }
            return fields.sorted().compactMap { field in
                let (before, after) = (old[field] ?? "", new[field] ?? "")
                let isByHand = deployed.map { $0[field] != before }
                guard loses(before, to: after, of: field, by: missing, isByHand: isByHand) else { return nil }
                // A list of a hook's variables has their names in its scalars.
                let key = field.trimmingPrefix(setting).dropFirst() + "="
                let defaults = missingValues.filter { $0.path == missing.path }
                if missing.pattern != nil, !Self.differ("\(key)\(before)", "\(key)\(after)", onlyIn: defaults) {
                    return nil
                }
                let effect = after.isEmpty ? "become empty" : missing.id == nil ? "get its default" : "be cut"
                let isClearSetting = isClear(field, of: spec, from: before, to: after)
                let isAsked =
                    missing.id == nil || isByHand == false && isDeleted(missing, isClearSetting: isClearSetting)
                return Loss(
                    summary: "\(field) of service \(service.spec.name) would \(effect)", detail: missing.detail,
                    holds: !isAsked || isTakeover || isByHand == true)
            }
        }
    }

    /// Whether the running command is the new one with other values in place of its defaults. Any other difference is
    /// the commit's own.
    private static func differ(_ old: String, _ new: String, onlyIn defaults: [MissingValue]) -> Bool {
        // A command is split into a list in JSON after its variables are replaced.
        func bare(_ text: String) -> String {
            text.replacing("\\n", with: "").filter { !$0.isWhitespace && !",'\"\\".contains($0) }
        }
        var pattern = bare(new)
        for value in defaults.sorted(by: { $0.text.count > $1.text.count }) {
            guard let wild = value.pattern else { continue }
            if !bare(value.text).isEmpty {
                pattern = pattern.replacing(bare(value.text), with: bare(wild))
            } else if bare(old).includesInOrder(bare(new)) {
                return true
            }
        }
        return Rights.pattern(pattern, matches: bare(old))
    }

    /// - Parameter isByHand: whether the running value differs from the deployed commit's; nil if that is not known.
    private func loses(_ old: String, to new: String, of field: String, by missing: MissingValue, isByHand: Bool?)
        -> Bool
    {
        guard !old.isEmpty, old != new else { return false }
        switch missing.cause {
        case .optional, .missingFile:
            return hasLostSource(missing) || isByHand == true && new.isEmpty && missing.cause != .missingFile
        case .unset, .unsetInLine:
            if isKnown(missing), isByHand == false { return false }
            return old.includesInOrder(new)
                || field.hasPrefix("environment.") && isNew(missing) && !new.includesInOrder(old)
        }
    }

    /// `docker stack deploy` passes the lines of an env file on as they are written.
    private func reinterpretedLines(of service: ServicePlan, _ old: Docker.ServiceSpec) -> [Loss] {
        let environment = Set(old.TaskTemplate?.ContainerSpec?.Env ?? [])
        let lines = plan.interpretedLines[service.spec.name] ?? []
        return lines.filter { isTakeover && environment.contains("\($0.variable)=\($0.literal)") }.map {
            Loss(
                summary: "environment.\($0.variable) of service \(service.spec.name) would be cut",
                detail:
                    "\($0.place.lineDescription): quotes, $ and # comments in \($0.variable) are interpreted: single "
                    + "quotes, or format: raw for the file, keep a value as it is written")
        }
    }

    /// The content of a secret cannot be read back, so only its new name shows that it changes.
    private var cutPayloads: [Loss] {
        func names(of section: Substring, in services: [Docker.ServiceSpec]) -> [String] {
            let containers = services.compactMap { $0.TaskTemplate?.ContainerSpec }
            if section == "secrets" { return containers.flatMap { $0.Secrets ?? [] }.compactMap(\.SecretName) }
            return containers.flatMap { $0.Configs ?? [] }.compactMap(\.ConfigName)
        }
        return plan.missingValues.compactMap { missing in
            guard missing.id != nil, missing.path.hasSuffix(".content"), isNew(missing), !isRemovedOnPurpose(missing),
                let dot = missing.path.firstIndex(of: ".")
            else { return nil }
            let (section, key) = (missing.path[..<dot], missing.path[dot...].dropFirst().dropLast(".content".count))
            func isVersion(_ name: String) -> Bool {
                name.lastIndex(of: "-").map { name[..<$0] == "\(plan.name)_\(key)" } ?? false
            }
            let (used, planned) = (names(of: section, in: running), section == "secrets" ? plan.secrets : plan.configs)
            guard used.contains(where: isVersion),
                planned.contains(where: { isVersion($0.name) && !used.contains($0.name) })
            else { return nil }
            let isCommitted = Set(used.filter(isVersion)).isSubset(of: names(of: section, in: committed ?? []))
            return Loss(
                summary: "\(section.dropLast()) \(key) would be cut", detail: missing.detail,
                holds: !(isCommitted && isDeleted(missing)))
        }
    }

    // MARK: Binds

    /// The relative binds without `:ro` that the running service has as writable paths of its node.
    static func replacedBinds(of service: ServicePlan, _ old: Docker.ServiceSpec) -> [RelativeBind] {
        let written = (old.TaskTemplate?.ContainerSpec?.Mounts ?? []).filter {
            $0.mountType == "bind" && $0.ReadOnly != true
        }
        return service.relativeBinds.filter { bind in
            written.contains { $0.Target?.pathNames == bind.target.pathNames }
                && service.spec.task.container.mounts.contains { $0.target == bind.target && !$0.readOnly }
        }
    }

    private static func loss(of bind: RelativeBind, in service: ServicePlan) -> Loss {
        Loss(
            summary: "the written bind at \(bind.target) of service \(service.spec.name) would be replaced by the "
                + "repository's files, read-only",
            detail: "\(bind.place.lineDescription): add :ro if the service only reads it. Otherwise copy the data to a "
                + "named volume, and mount that, as in `data:\(bind.target)`")
    }
}

extension MissingValue {
    /// Its entry in ``CommitReport/UnsetVariables``; nil if the files allow for the lack.
    var id: String? {
        switch cause {
        case .unset(let name), .unsetInLine(let name): "\(path) \(name)"
        case .optional, .missingFile: nil
        }
    }

    fileprivate var detail: String {
        let remedy = "store it with `swarmctl stack env set STACK NAME=VALUE`, or give it in an encrypted .env"
        let text =
            switch cause {
            case .unset(let name), .optional(let name): "the variable \(name) has no value: \(remedy)"
            case .unsetInLine(let name):
                "the line of \(name) uses a variable that is not set; single quotes keep a $ as it is"
            case .missingFile: "the commit lacks this env file: commit it, encrypted if it has secrets"
            }
        return "\(place.lineDescription): \(text)"
    }
}

extension String {
    /// Whether leaving out parts of this text gives the other one.
    fileprivate func includesInOrder(_ other: String) -> Bool {
        var rest = other.utf8[...]
        for byte in utf8 where byte == rest.first { rest.removeFirst() }
        return rest.isEmpty
    }
}
