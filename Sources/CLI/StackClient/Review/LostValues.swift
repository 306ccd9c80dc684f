import Access
import ClusterModel
import Compose
import DockerSchema
import Primitives

/// Finds the running values that files would lose because a variable or an env file is missing. Pure. No text has a
/// variable's value.
struct LostValues {
    struct Finding: Hashable {
        var loss: DeploymentLoss
        /// False if the files ask for it: they delete the line that gave the value.
        var stops: Bool = true
    }

    var plan: StackPlan
    /// The stack's services that the deployment updates or removes.
    var running: [Docker.ServiceSpec]
    var last: LastDeployment
    /// The hooks of the running services.
    var procedures: [ServiceProcedure] = []

    var all: [Finding] {
        var seen: Set<String> = []
        let formers: [String?: Docker.ServiceSpec] = running.byName
        let pruned: [Docker.ServiceSpec] = pruned
        let ofServices = plan.services.flatMap { service -> [Finding] in
            guard let old = formers[service.spec.name] else {
                return pruned.flatMap { cutSettings(of: service, $0) }
            }
            return cutSettings(of: service, old) + reinterpretedLines(of: service, old)
        }
        let found: [Finding] = ofServices + otherDefaults + cutPayloads + disabledServices + formerValues
        return (found.filter(\.stops) + found.filter { !$0.stops }).filter { seen.insert($0.loss.summary).inserted }
    }

    private var pruned: [Docker.ServiceSpec] {
        let names = Set(plan.services.map(\.spec.name))
        return running.filter { !names.contains($0.Name ?? "") && $0.Labels?[ServiceSpec.hookLabel] == nil }
    }

    // MARK: Causes

    private var isTakeover: Bool { last.kind == .beforeFirstCommit }

    private func isKnown(_ missing: MissingValue) -> Bool { last.inputs?.lacked(missing) == true }

    /// Whether the last deployment is known not to have lacked this value.
    private func isNew(_ missing: MissingValue) -> Bool { (isTakeover || last.inputs != nil) && !isKnown(missing) }

    /// Whether a value that the files allow to be missing has lost its whole source: a user's environment, an env file
    /// of the last deployment, or an encrypted line. The removal of a line in clear text asks for the default.
    private func hasLostSource(_ missing: MissingValue) -> Bool {
        if isTakeover || lacksDotEnv(missing) || missing.cause == .missingFile && wasGiven(missing) { return true }
        guard case .optional(let name) = missing.cause, let inputs = last.inputs else { return false }
        return inputs.hadLine(name) && inputs.wasClear(name) == false && plan.envLines[name] == nil
    }

    /// Whether the last deployment had the value from a `.env` that this one lacks.
    private func lacksDotEnv(_ missing: MissingValue) -> Bool {
        !last.hasDotEnv && wasGiven(missing) && (missing.cause != .missingFile || missing.file.pathNames.last == ".env")
    }

    /// Whether the last deployment had the env file, or the variable in its `.env`.
    private func wasGiven(_ missing: MissingValue) -> Bool {
        switch missing.cause {
        case .missingFile: last.inputs?.hadFile(missing.file, in: plan) == true
        case .unset(let name), .optional(let name): last.inputs?.mayHaveHadLine(name) == true
        case .unsetInLine(let name):
            ([name] + (plan.unsetInLines[missing.place] ?? [])).contains { last.inputs?.mayHaveHadLine($0) == true }
        }
    }

    /// Whether the last deployment had the missing variables in clear text, in a file that is still there. Then their
    /// lines have been deleted.
    ///
    /// - Parameter isClearSetting: decides if an older version has stored too little of the deployed commit.
    private func isDeleted(_ missing: MissingValue, isClearSetting: Bool = false) -> Bool {
        if lacksDotEnv(missing) { return false }
        switch missing.cause {
        case .unset(let name): return last.inputs?.wasClear(name) ?? (isClearSetting && last.kind != .files)
        case .unsetInLine:
            // A line such as `NAME=${NAME}` is still there, and has only passed its value on.
            return plan.unsetInLines[missing.place]?.allSatisfy {
                last.inputs?.wasClear($0) == true && !plan.clearVariables.contains($0)
            } == true
        // Git still has the file that a commit deletes, whereas a checkout may never have had it.
        case .missingFile: return last.kind == .commit
        case .optional: return false
        }
    }

    private func finding(_ summary: String, by missing: MissingValue, stops: Bool = true) -> Finding {
        let place: String = missing.place.lineDescription
        func advice(on name: String) -> String {
            "The variable \(name) has no value (\(place)): store one with `swarmctl stack env set \(plan.name) "
                + "\(name)=VALUE`, give it in .env"
        }
        let remedy: String
        switch missing.cause {
        case .unsetInLine(let name) where plan.unsetInLines[missing.place]?.contains(name) == true:
            remedy = advice(on: name)
        case _ where lacksDotEnv(missing) && plan.checkout != nil:
            remedy = "The commit lacks the .env of the last one: commit that file, encrypted if it has secrets"
        case _ where lacksDotEnv(missing) && plan.hasEnvFile:
            remedy = "This .env differs from the last deployment's, and lacks a value that it had: add that line"
        case _ where lacksDotEnv(missing):
            remedy = "The .env of the last deployment is missing: bring that file here, or name it with --env-file"
        case .unset(let name), .optional(let name): remedy = advice(on: name)
        case .unsetInLine(let name):
            remedy =
                "The line of \(name) uses a variable that is not set (\(place)): set it, keep a literal $ with single quotes"
        case .missingFile: remedy = "An env file is missing (\(place)): add that file"
        }
        return Finding(loss: DeploymentLoss(summary: summary, remedy: remedy), stops: stops)
    }

    /// Whether the setting loses neither a decrypted value nor one of `git follow`. No label says that of a hook.
    private func isClear(_ field: String, of spec: Docker.ServiceSpec, from old: String, to new: String) -> Bool {
        let decrypted = (spec.Labels?[StackLabels.encrypted] ?? "").split(separator: ",")
        return !decrypted.contains(field[...]) && !field.hasPrefix("x-pre-deploy.")
            && !last.variables.values.contains { !$0.isEmpty && old.contains($0) && !new.contains($0) }
    }

    /// Whether the lack counts for a new service, which is only guessed to be a pruned one by another name.
    private func countsAfterRenaming(_ missing: MissingValue) -> Bool {
        if case .unsetInLine = missing.cause { return true }
        return isTakeover ? missing.id != nil : wasGiven(missing) && (missing.id != nil || hasLostSource(missing))
    }

    // MARK: Settings

    /// The running services that the files still have, but behind a profile that nothing activates any more.
    private var disabledServices: [Finding] {
        pruned.compactMap(\.Name).sorted().compactMap { name in
            let path = "services.\(name.trimmingPrefix(plan.name + "_")).profiles"
            guard let missing = plan.missingValues.first(where: { $0.path == path }), hasLostSource(missing) else {
                return nil
            }
            return finding("service \(name) would be removed, as no profile is active", by: missing)
        }
    }

    /// The values of a removed stack, whose data may still depend on them. Only the lack of its `.env` is known.
    private var formerValues: [Finding] {
        guard running.isEmpty else { return [] }
        let defaults: [MissingValue] = plan.settings.sorted { $0.key < $1.key }.flatMap { _, setting in
            setting.defaulted.map { MissingValue(ofDefault: $0, in: setting) }
        }
        return (plan.missingValues + defaults).filter(lacksDotEnv).map { missing in
            finding("\(missing.path) would not get the value that it had before `stack rm`", by: missing)
        }
    }

    /// The settings besides variables and commands, such as an image or a volume, that would change to a default.
    private var otherDefaults: [Finding] {
        guard let inputs = last.inputs, !running.isEmpty, !isTakeover else { return [] }
        let candidates = plan.settings.filter { !$0.value.defaulted.isEmpty && !$0.value.isComparedInSpecs }
        return candidates.sorted { $0.key < $1.key }.compactMap { key, setting in
            let causes: [MissingValue] = setting.defaulted.map { MissingValue(ofDefault: $0, in: setting) }
            guard let missing = causes.first(where: hasLostSource), inputs.hadOtherSetting(key, than: setting.text)
            else { return nil }
            guard let (service, field) = WrittenSetting.inService(setting.path) else {
                return finding("\(setting.path) would get its default", by: missing)
            }
            let name: String = "\(plan.name)_\(service)"
            guard running.contains(where: { $0.Name == name }) else { return nil }
            return finding("\(field) of service \(name) would get its default", by: missing)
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
        return last.inputs?.isRemoved(name) == true
    }

    private func cutSettings(of service: ServicePlan, _ spec: Docker.ServiceSpec) -> [Finding] {
        let prefix = "services.\(service.key)."
        let missingValues = plan.missingValues.filter {
            $0.path.hasPrefix(prefix) && !isRemovedOnPurpose($0)
                && (spec.Name == service.spec.name || countsAfterRenaming($0))
        }
        guard !missingValues.isEmpty else { return [] }
        let hook = procedures.first { $0.service == spec.Name }?.hook
        let (old, new) = (Self.texts(spec, hook), Self.texts(Docker.ServiceSpec(service.spec), service.procedure.hook))
        let deployed = last.services?.first { $0.Name == spec.Name }.map { Self.texts($0, hook) }
        return missingValues.flatMap { missing -> [Finding] in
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
                let isAsked: Bool =
                    (isByHand == false || isByHand == nil && (last.kind == .files || missing.id == nil))
                    && isDeleted(missing, isClearSetting: isClearSetting)
                return finding(
                    "\(field) of service \(service.spec.name) would \(effect)", by: missing,
                    stops: !isAsked || isTakeover)
            }
        }
    }

    /// Whether the running command is the new one with other values in place of its defaults. Any other difference is
    /// the files' own.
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

    /// - Parameter isByHand: whether the running value differs from the last deployment's; nil if that is not known.
    private func loses(_ old: String, to new: String, of field: String, by missing: MissingValue, isByHand: Bool?)
        -> Bool
    {
        guard !old.isEmpty, old != new else { return false }
        switch missing.cause {
        case .optional, .missingFile:
            return hasLostSource(missing) || isByHand == true && new.isEmpty && missing.cause != .missingFile
        case .unset, .unsetInLine:
            // A value that the last files lacked too was set by hand if nothing is left of it.
            if isKnown(missing), !(isByHand ?? (last.kind != .files || new.isEmpty)) { return false }
            return old.includesInOrder(new)
                || field.hasPrefix("environment.") && isNew(missing) && !new.includesInOrder(old)
        }
    }

    /// `docker stack deploy` passes the lines of an env file on as they are written.
    private func reinterpretedLines(of service: ServicePlan, _ old: Docker.ServiceSpec) -> [Finding] {
        let environment = Set(old.TaskTemplate?.ContainerSpec?.Env ?? [])
        let lines = plan.interpretedLines[service.spec.name] ?? []
        return lines.filter { isTakeover && environment.contains("\($0.variable)=\($0.literal)") }.map {
            Finding(
                loss: DeploymentLoss(
                    summary: "environment.\($0.variable) of service \(service.spec.name) would be cut",
                    remedy: "Quotes, $ and # comments in \($0.variable) are interpreted (\($0.place.lineDescription)): "
                        + "keep the value with single quotes, write format: raw for the file"))
        }
    }

    /// The content of a secret cannot be read back, so only its new name shows that it changes.
    private var cutPayloads: [Finding] {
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
            let left: [Docker.ServiceSpec] = last.services ?? (last.kind == .files ? running : [])
            let isDeployed: Bool = Set(used.filter(isVersion)).isSubset(of: names(of: section, in: left))
            return finding(
                "\(section.dropLast()) \(key) would be cut", by: missing, stops: !(isDeployed && isDeleted(missing)))
        }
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
