extension ComposeLoader {
    /// Loads a compose text that has no folder and no environment.
    ///
    /// - Throws: ``ComposeError`` also for a setting that needs a file, a folder or a variable.
    public static func load(standalone file: ComposeFile, stack: String) throws(ComposeError) -> StackPlan {
        let loader = ComposeLoader(stack: stack, environment: [:], folder: "/") { _ in
            throw UnreadableFile.other("this text cannot use files")
        }
        var reader = YAMLReader(file: file.name, variables: ["COMPOSE_PROJECT_NAME": stack])
        reader.budget.startClock()
        try StandaloneText.check(Field(root: try reader.read(file.bytes)))
        return try loader.load([file])
    }
}

/// Finds the settings that depend on the machine that reads the text. The loader would resolve some of them against a
/// wrong folder, or omit them. Values of a wrong type are left to the loader.
private enum StandaloneText {
    static func check(_ root: Field) throws(ComposeError) {
        try checkVariables(root)
        try refuse(root.written("include"), "copy the included services into this text")
        for service in Field.children(of: root["services"]) {
            try check(service: service)
            for mount in Field.children(of: service["volumes"]) {
                let source = mount["type"]?.element.text == "bind" ? mount["source"] : nil
                let first = (source ?? mount).element.text?.first
                if first == "~" || first == "." || source != nil {
                    try checkAbsolute(source ?? mount)
                }
            }
        }
        for section in ["secrets", "configs"] {
            for object in Field.children(of: root[section]) {
                let advice = "create the \(section.dropLast()) first and write external: true, or write content:"
                try refuse(object.written("file"), advice)
                if let field = object.written("environment") {
                    throw field.error("needs a variable: \(advice)")
                }
            }
        }
        for options in Field.children(of: root["volumes"]).compactMap({ $0["driver_opts"] })
        where options["o"]?.element.text?.split(separator: ",").contains("bind") == true {
            try checkAbsolute(options["device"])
        }
    }

    private static func check(service: Field) throws(ComposeError) {
        try refuse(service.written("env_file"), "write the variables under environment")
        try refuse(service.written("label_file"), "write the labels under labels")
        try refuse(service["extends"]?.written("file"), "copy the extended service into this text")
        try refuse(service.written("build"), "build and push the image first, and name it under image")
        for option in Field.children(of: service["security_opt"]) {
            guard let text = option.element.text, text.hasPrefix("seccomp"),
                !["", "unconfined", "builtin"].contains(text.dropFirst("seccomp:".count))
            else { continue }
            try refuse(option, "deploy this stack with `swarmctl stack deploy`")
        }
        let hooks = ["pre_start", "post_start", "pre_stop"].flatMap { Field.children(of: service[$0]) }
        for hook in hooks + [service["x-pre-deploy"]].compactMap({ $0 }) {
            for pair in (try? hook["environment"]?.pairs()) ?? [] where pair.value == nil {
                throw pair.field.error("takes its value from a variable: write the value")
            }
        }
    }

    private static func checkVariables(_ field: Field) throws(ComposeError) {
        if case .scalar(let scalar) = field.element.content, let name = scalar.unset.first {
            throw ComposeError(
                "\(field.path) uses the variable \(name): write the value, or $$ for a dollar sign", at: field.place)
        }
        for child in Field.children(of: field) { try checkVariables(child) }
    }

    private static func checkAbsolute(_ field: Field?) throws(ComposeError) {
        guard let field, let path = field.element.text, !path.hasPrefix("/") else { return }
        throw field.error("is a relative path, but this text has no folder: write the absolute path on the nodes")
    }

    private static func refuse(_ field: Field?, _ advice: String) throws(ComposeError) {
        if let field { throw field.error("needs files, but this text has no folder: \(advice)") }
    }
}
