/// The inputs that one reading of a stack has met, from which its ``KeptProject`` is made.
struct KeptInputs {
    /// Included and extended files, env files and seccomp profiles.
    var files: [String: [UInt8]] = [:]
    /// The variables that each value may take. Merging loses the written text, but not the place.
    var uses: [Place: [String]] = [:]
    /// The variables that choose what is merged.
    var structural: Set<String> = ["COMPOSE_PROFILES"]
    /// The variables that the lines of the services' env files use.
    var lineNames: Set<String> = []
    /// The paths of the env files that fill in `${NAME}`. The project's `.env` need not be among them.
    var variableFiles: Set<String> = []
    /// The texts from which env files have built each variable.
    var templates: [String: [String]] = [:]
    /// For each `include`: the variables of its env files, those from outside, and all that apply.
    var scopes: [String: (own: Set<String>, outer: [String: String], all: [String: String])] = [:]
    /// The values of the services' decrypted env files, by path.
    var decrypted: [String: [String: String]] = [:]
    var folders: Set<String> = []

    /// Notes the variables of a file that has just been parsed.
    mutating func note(_ element: Element, at path: [String] = []) {
        let takesNames = ["environment", "args"].contains(path.last)
        switch element.content {
        case .null: break
        case .list(let items): for item in items { note(item, at: path) }
        case .map(let entries):
            for entry in entries {
                if takesNames, entry.value.isNull { uses[entry.value.place, default: []].append(entry.key) }
                note(entry.value, at: path + [entry.key])
            }
        case .scalar(let scalar):
            var names = element.variableNames
            if takesNames, !scalar.text.contains("=") { names.append(scalar.text) }
            if scalar.text.trimmingPrefix("seccomp:").trimmingPrefix("seccomp=").hasPrefix("~") { names.append("HOME") }
            if names.isEmpty { return }
            uses[element.place, default: []] += names
            if KeptVariables.isNeededForMerging(path.joined(separator: ".")) { structural.formUnion(names) }
        }
    }
}

extension KeptProject {
    /// - Parameter root: the merged files, before ``substituteDeployed(in:_:)``.
    init(_ texts: [ComposeFile], root: Field, _ plan: StackPlan, _ reader: StackReader) {
        let (loader, inputs) = (reader.loader, reader.diagnostics.inputs)
        self.init(folder: loader.folder)
        files = inputs.files.merging(zip(loader.keptPaths, texts.map(\.bytes))) { $1 }
        (notes.composeFiles, notes.profiles, notes.edition) = (
            loader.keptPaths, loader.profiles, loader.edition?.rawValue
        )
        (notes.namingFolder, notes.shipsFiles) = (loader.namingFolder, loader.shipsFiles)
        (notes.folders, notes.encryptedFiles) = (inputs.folders.sorted(), inputs.decrypted.keys.sorted())
        (notes.isFromBrowser, isUntrusted) = (
            loader.kept?.notes.isFromBrowser == true, loader.kept?.isUntrusted == true
        )
        notes.template = loader.kept?.notes.template
        notes.binds = plan.services.flatMap { service in
            service.relativeBinds.map { KeptBind(service: service.key, target: $0.target, path: $0.path) }
        }
        notes.variableFiles = inputs.variableFiles.filter { files[$0] != nil }.sorted()
        notes.overriddenLines = Set(reader.diagnostics.dotEnvLines.values.flatMap(\.overridden.keys)).sorted()
        decrypted = inputs.decrypted
        keepValues(root, inputs, loader)
        notes.decryptedSources = sourcesOfDecrypted(inputs, loader)
        if let written = loader.kept, notes.isFromBrowser {
            // Its files give all other values again.
            (files, notes.folders, notes.included) = (written.files, [], [:])
            values = values.filter { written.values[$0.key] != nil }
        }
        let held = withheldNames
        for (setting, object) in root.payloads {
            let plans = setting.hasPrefix("secrets") ? reader.secrets : reader.configs
            let digest = InputDefinition(of: object, reader.environment(at: object.place), held: held).digest
            notes.origins[setting] = Origin(digest: digest, name: plans[object.key]?.name)
        }
        for (setting, build) in root.builds {
            let own = Origin(digest: InputDefinition(of: build, [:], held: []).digest)
            notes.origins[setting] = loader.kept == nil ? own : loader.kept?.notes.origins[setting]
        }
    }

    private mutating func keepValues(_ root: Field, _ inputs: KeptInputs, _ loader: ComposeLoader) {
        var needed = inputs.structural.union(inputs.lineNames)
        for setting in root.deployedSettings { setting.visit { needed.formUnion(inputs.uses[$0.place] ?? []) } }
        var scopes = inputs.scopes
        scopes[""] = (Set(loader.environment.keys).subtracting(["COMPOSE_PROJECT_NAME"]), [:], loader.environment)
        let secrets = loader.clearText.variables
        var kept: [String: [String: String]] = [:]
        var pending = Array(needed)
        while let name = pending.popLast() {
            for (key, scope) in scopes where scope.own.contains(name) && scope.outer[name] == nil {
                guard let value = scope.all[name] else { continue }
                if secrets[name]?.contains(value) == true || loader.kept?.decrypted[key]?[name] == value {
                    decrypted[key, default: [:]][name] = value
                    continue
                }
                let template = inputs.templates[name]?.last { text in
                    loader.stored[name] == nil && !Element.variableNames(in: text).contains(name)
                        && (try? Interpolation(variables: scope.all).apply(to: text).text) == value
                }
                // A line that builds on itself may hold a decrypted value.
                if template == nil, inputs.templates[name] != nil,
                    secrets.values.joined().contains(where: value.contains)
                {
                    decrypted[key, default: [:]][name] = value
                    continue
                }
                kept[key, default: [:]][name] = template.map { Self.derived + $0 } ?? value
                pending += Element.variableNames(in: template).filter { needed.insert($0).inserted }
            }
        }
        let named = needed.union(inputs.uses.values.joined())
        for (key, scope) in scopes {
            notes.included[key] = Dictionary(
                uniqueKeysWithValues: scope.own.intersection(named).map {
                    ($0, kept[key]?[$0] ?? Self.placeholder(for: $0))
                })
        }
        notes.deployedValues = notes.included.removeValue(forKey: "") ?? [:]
        values = notes.deployedValues.filter { loader.stored[$0.key] == nil }
        let path = ProjectFolder.absolute(".env", in: folder)
        guard let read = loader.dotEnv, files[path] == read.bytes, decrypted[path] == nil, decrypted[""] == nil
        else { return }
        notes.readsDotEnv = true
        for name in read.names where !loader.overridden.contains(name) { values[name] = nil }
    }
}

/// The definition of a secret, config or build.
struct InputDefinition {
    /// It covers the variables of `content`, except for those that are held.
    let digest: String
    /// Its variables that are held.
    let heldNames: [String]
    /// Whether it needs a file, or a variable that is held.
    let lacksInput: Bool

    init(of object: Field, _ environment: [String: String], held: Set<String>) {
        let written = object["content"]?.element.written
        let names = Element.variableNames(in: written) + [object["environment"]?.element.text].compactMap { $0 }
        let values = names.map { held.contains($0) ? "" : environment[$0] ?? "" }
        heldNames = held.intersection(names).sorted()
        lacksInput = object["file"] != nil || !heldNames.isEmpty
        digest = ContentVersion.of(Array(([Self.text(of: object.element)] + (lacksInput ? values : [])).joined().utf8))
    }

    private static func text(of element: Element) -> String {
        switch element.content {
        case .null: ""
        case .scalar(let scalar): scalar.written ?? scalar.writtenInList ?? scalar.text
        case .list(let items): "[" + items.map(text).joined(separator: ",") + "]"
        case .map(let entries): "{" + entries.map { "\($0.key):\(text(of: $0.value))" }.joined(separator: ",") + "}"
        }
    }
}

/// The parts of the merged files.
extension Field {
    /// The secrets and configs that a deployment creates, by setting.
    var payloads: [(String, Field)] {
        ["secrets", "configs"].flatMap { Field.children(of: self[$0]) }.filter { object in
            let external = object.written("external")?.element
            return !object.key.hasPrefix("x-") && (external == nil || Scalars.bool(external?.text ?? "") == false)
        }.map { ($0.path, $0) }
    }

    var builds: [(String, Field)] {
        Field.children(of: self["services"]).compactMap { $0.written("build") }.map { ($0.path, $0) }
    }

    /// The keys of the volumes that have variables, and that no service mounts.
    var unusedVolumes: [String] {
        let mounts = Field.children(of: self["services"]).flatMap { Field.children(of: $0["volumes"]) }
        let used = Set(mounts.compactMap { ($0["source"] ?? $0).element.text?.prefix { $0 != ":" } })
        return Field.children(of: self["volumes"]).filter { volume in
            var hasVariables = false
            volume.element.visit { hasVariables = hasVariables || $0.written != nil }
            return hasVariables && !used.contains(volume.key[...])
        }.map(\.key)
    }

    /// The settings whose values reach the services' specs.
    var deployedSettings: [Element] {
        let unused = unusedVolumes
        let keys = ["networks", "x-http", StackReader.shippingKey, StackReader.autoUpdateKey, Edition.key]
        let payloads = ["secrets", "configs"].flatMap { Field.children(of: self[$0]) }
        return keys.compactMap { self[$0]?.element }
            + Field.children(of: self["services"]).map { $0.element.without("build") }
            + Field.children(of: self["volumes"]).filter { !unused.contains($0.key) }.map(\.element)
            + payloads.map { $0.element.without("content").without("environment") }
    }
}

extension Element {
    /// Visits the scalars and empty values.
    func visit<Fault: Error>(_ body: (Element) throws(Fault) -> Void) throws(Fault) {
        switch content {
        case .null, .scalar: try body(self)
        case .list(let items): for item in items { try item.visit(body) }
        case .map(let entries): for entry in entries { try entry.value.visit(body) }
        }
    }
}
