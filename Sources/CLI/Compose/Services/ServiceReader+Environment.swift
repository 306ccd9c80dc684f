import ClusterModel

extension ServiceReader {
    /// Returns `KEY=VALUE` sorted by key, merged from the env_files in order and then `environment`. A name without a
    /// value takes the caller's value. If there is none, it stays a bare `KEY`, which unsets the image's value. Stored
    /// variables override ``DotEnvLines``.
    mutating func environment() throws(ComposeError) -> [String] {
        let pairs = try service["environment"]?.pairs() ?? []
        var known: [String: String] = [:]
        for pair in pairs { known[pair.key] = pair.value }
        var values: [String: String] = [:]
        var interpreted: [String: InterpretedLine] = [:]
        var missing: [String: (cause: MissingValue.Cause, place: Place)] = [:]
        var dotEnvLines: [String: String] = [:]
        for item in try service["env_file"]?.itemsOrSelf() ?? [] {
            let outer = exchange(&stack.diagnostics.incompleteLines, with: [:])
            let earlier: [String: [String]] = exchange(&stack.diagnostics.inputs.templates, with: [:])
            let found = try variables(ofFile: item, over: values.merging(known) { $1 })
            let templates: [String: [String]] = exchange(&stack.diagnostics.inputs.templates, with: earlier)
            stack.diagnostics.inputs.templates.merge(templates, uniquingKeysWith: +)
            let incomplete = exchange(&stack.diagnostics.incompleteLines, with: outer)
            values.merge(found.values) { $1 }
            let outside: [String: String] = stack.environment(at: item.place)
            for (name, value) in found.values {
                let defaulted: String? = Element.variableNames(in: templates[name]?.last).first {
                    !$0.isEmpty && (outside[$0] ?? known[$0] ?? ($0 == name ? nil : values[$0]) ?? "").isEmpty
                }
                let lacking: String? = defaulted ?? (value.isEmpty ? name : nil)
                if let place = incomplete[name] {
                    missing[name] = (.unsetInLine(of: name), place)
                } else if let lacking, let place = outer[lacking] {
                    // The variable's own line of `.env` lacks a value.
                    missing[name] = (.unsetInLine(of: lacking), place)
                } else {
                    missing[name] = lacking.map { (.optional($0), item.place) }
                }
            }
            let isDotEnv = isVariableFile(item)
            for (name, value) in found.values {
                interpreted[name] = found.interpreted[name]
                dotEnvLines[name] = isDotEnv ? value : nil
            }
            try stack.diagnostics.budget.checkTime(at: item.place)
        }
        for pair in pairs { dotEnvLines[pair.key] = nil }
        for (name, value) in try overrides(ofDotEnvLines: dotEnvLines, at: service.place) {
            values[name] = value
            interpreted[name] = nil
            missing[name] = nil
        }
        var lines = values.mapValues { "=" + $0 }
        for pair in pairs {
            guard !pair.key.isEmpty else { throw pair.field.error("has no name before its value") }
            interpreted[pair.key] = nil
            missing[pair.key] = nil
            stack.diagnostics.noteMissingValues(
                in: pair.field.element, path: "\(service.path).environment.\(pair.key)",
                environment: stack.environment(at: pair.field.place))
            if let value = pair.value ?? stack.environment(at: pair.field.place)[pair.key] {
                lines[pair.key] = "=" + value
                if pair.value == nil, let place = stack.diagnostics.incompleteLines[pair.key] {
                    missing[pair.key] = (.unsetInLine(of: pair.key), place)
                } else if pair.value == nil, value.isEmpty {
                    missing[pair.key] = (.optional(pair.key), pair.field.place)
                }
            } else {
                stack.diagnostics.warn(
                    "\(service.path).environment: \(pair.key) has no value here and is unset in the containers",
                    at: pair.field.place, kind: .unsetEnvironment, of: pair.key)
                lines[pair.key] = ""
                missing[pair.key] = (.unset(pair.key), pair.field.place)
            }
        }
        let path = service.path
        stack.diagnostics.missingValues += missing.sorted { $0.key < $1.key }.map {
            MissingValue(path: "\(path).environment.\($0.key)", cause: $0.value.cause, place: $0.value.place)
        }
        if !interpreted.isEmpty {
            stack.diagnostics.interpretedLines[spec.name] = interpreted.values.sorted { $0.variable < $1.variable }
        }
        return lines.sorted { $0.key < $1.key }.map { $0.key + $0.value }
    }

    /// - Parameter known: additional variables for interpolation. The caller's take precedence.
    private mutating func variables(
        ofFile item: Field, over known: [String: String]
    ) throws(ComposeError) -> (values: [String: String], interpreted: [String: InterpretedLine]) {
        var path: Field? = item
        var (isRequired, isRaw) = (true, false)
        var decrypts: Bool?
        if item.element.isMap {
            path = item.written("path")
            isRequired = try item.written("required")?.bool() ?? true
            isRaw = try item.written("format")?.choice(["raw": true]) ?? false
            decrypts = try item.written(ComposeLoader.decryptionKey)?.bool()
            for member in try item.members() where !["path", "required", "format"].contains(member.key) {
                stack.diagnostics.unsupported(member)
            }
        }
        guard let path else { throw item.error("has no path") }
        let place = (try? stack.absolutePath(path.nonEmptyText(), of: path)) ?? ""
        if let kept = stack.loader.kept, kept.notes.encryptedFiles.contains(place) {
            let values = kept.decrypted[place] ?? [:]
            (stack.diagnostics.inputs.files[place], stack.diagnostics.inputs.decrypted[place]) = (
                kept.files[place], values
            )
            return (values, [:])
        }
        guard let file = try text(ofFile: path, in: "env_file", isRequired: isRequired, decrypts: decrypts) else {
            stack.diagnostics.missingValues.append(
                MissingValue(
                    path: "\(service.path).environment", cause: .missingFile, place: path.place,
                    file: path.element.text ?? ""))
            return ([:], [:])
        }
        if !isRequired { stack.diagnostics.optionalFiles.insert(path.element.text ?? "") }
        let outside = stack.environment(at: path.place)
        guard isRaw else {
            let found = try DotEnvironment.read(
                file.text, file: file.name, environment: outside.merging(known) { own, _ in own },
                diagnostics: &stack.diagnostics)
            stack.loader.clearText.note(found.values, of: file.opened)
            if file.opened != nil { stack.diagnostics.inputs.decrypted[place] = found.values }
            return found
        }
        try stack.diagnostics.budget.spend(envFile: file.text, at: path.place)
        var found: [String: String] = [:]
        for variable in try EnvironmentFile.variables(in: file.text, file: file.name) {
            let value = variable.value ?? outside[variable.key]
            if variable.value == nil {
                stack.diagnostics.variablesInLines.insert(variable.key)
                stack.diagnostics.inputs.lineNames.insert(variable.key)
            }
            let bytes = variable.key.utf8.count + (value?.utf8.count ?? 0)
            try stack.diagnostics.budget.spend(values: 1, bytes: bytes, at: path.place)
            if let value { found[variable.key] = value }
        }
        stack.loader.clearText.note(found, of: file.opened)
        if file.opened != nil { stack.diagnostics.inputs.decrypted[place] = found }
        return (found, [:])
    }

    /// Merges the labels of `label_file`, then `labels`, then the stack's namespace label.
    mutating func containerLabels() throws(ComposeError) -> [String: String] {
        var labels: [String: String] = [:]
        for item in try service["label_file"]?.itemsOrSelf() ?? [] {
            guard let file = try text(ofFile: item, in: "label_file", isRequired: true, decrypts: false) else {
                continue
            }
            let found = try DotEnvironment.parse(
                file.text, file: file.name, environment: stack.environment(at: item.place),
                diagnostics: &stack.diagnostics)
            labels.merge(found) { $1 }
            for name in found.keys.sorted() {
                try checkTrust(of: name, in: item)
                warnIfServiceLabel(name, in: "label_file", at: item.place)
            }
        }
        for pair in try service["labels"]?.pairs() ?? [] {
            warnIfServiceLabel(pair.key, in: "labels", at: pair.field.keyPlace)
        }
        labels.merge(try service["labels"]?.labels() ?? [:]) { $1 }
        labels[StackLabels.namespace] = stack.stack
        return labels
    }

    /// Warns about a container label that the managers read only from the service's labels.
    private mutating func warnIfServiceLabel(_ name: String, in key: String, at place: Place) {
        guard OwnLabel.misplacement(onContainer: name) >= .warned else { return }
        stack.diagnostics.warn(
            "\(service.path).\(key): \(name) has no effect on a container: move it to deploy.labels", at: place)
    }

    /// - Returns: nil if the file cannot be read, and either is not required or the stack is only printed.
    private mutating func text(
        ofFile path: Field, in key: String, isRequired: Bool, decrypts: Bool?
    ) throws(ComposeError) -> (name: String, text: String, opened: DecryptedFile?)? {
        let file: (name: String, bytes: [UInt8])
        do throws(ComposeError) {
            file = try stack.contents(of: try path.nonEmptyText(), namedBy: path)
        } catch {
            if isRequired {
                let isMeant = key == "env_file" && !stack.loader.stored.isEmpty
                let advice = "; stored variables replace no file: list their names under environment"
                try stack.miss(isMeant ? ComposeError(error.message + advice, at: error.place) : error)
                stack.diagnostics.unreadFiles.insert("\(service.path).\(key)")
            }
            return nil
        }
        guard file.bytes.count <= ComposeLimits.fileBytes else {
            throw path.error("names \(file.name), which has more than \(ComposeLimits.fileBytes) bytes")
        }
        let outcome = try stack.open(file, isVariables: true, choice: decrypts, at: path.place)
        // `stack config` keeps the setting, so that a deployment of its output decrypts the file.
        if case .kept = outcome { stack.diagnostics.unreadFiles.insert("\(service.path).\(key)") }
        guard let text = FileText.decoded(envFile: outcome.file?.bytes ?? file.bytes) else {
            throw path.error("names \(file.name), which is not UTF-8 text")
        }
        return (file.name, text, outcome.file)
    }
}
