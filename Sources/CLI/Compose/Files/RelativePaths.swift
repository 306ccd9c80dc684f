/// Makes paths absolute that are relative to their project's directory. This is needed before files from different
/// directories are merged, and for the output of `stack config`, which may be used anywhere.
enum RelativePaths {
    /// - Parameter project: the first compose file's directory, against which the reader resolves any remaining
    ///   relative paths.
    static func resolve(in root: inout Element, from folder: String, project: String) throws(ComposeError) {
        for key in ["env_file", "label_file"] {
            try root.change(["services", "*", key]) { resolve(files: &$0, from: folder) }
        }
        try root.change(["services", "*", "volumes"]) { list throws(ComposeError) in
            guard case .list(var items) = list.content else { return }
            for index in items.indices { try resolve(mount: &items[index], from: folder, project) }
            list.content = .list(items)
        }
        try root.change(["services", "*", "security_opt"]) { list throws(ComposeError) in
            guard case .list(var items) = list.content else { return }
            for index in items.indices { resolve(profile: &items[index], from: folder) }
            list.content = .list(items)
        }
        try root.change(["services", "*", "build"]) { build throws(ComposeError) in
            resolve(context: &build, from: folder)
            try build.change(["context"]) { resolve(context: &$0, from: folder) }
            for key in ["additional_contexts", "ssh"] {
                try build.change([key, "*"]) { resolve(context: &$0, from: folder) }
                try build.change([key]) { list in
                    guard case .list(var items) = list.content else { return }
                    for index in items.indices { resolve(namedContext: &items[index], from: folder) }
                    list.content = .list(items)
                }
            }
        }
        for section in ["secrets", "configs"] {
            try root.change([section, "*", "file"]) { resolve(&$0, from: folder) }
        }
        try root.change(["volumes", "*", "driver_opts"]) { options throws(ComposeError) in
            let field = Field(root: options)
            guard field["type"]?.element.text == "none",
                field["o"]?.element.text?.split(separator: ",").contains("bind") == true
            else { return }
            try options.change(["device"]) { resolve(&$0, from: folder) }
        }
    }

    /// Whether a build context is a local directory rather than a repository, image or stage.
    static func isFolder(_ context: String) -> Bool {
        !context.contains("://") && !context.hasPrefix("git@") && !context.hasPrefix("github.com/")
            && !context.hasPrefix("service:") && !context.isEmpty
    }

    /// A variable at the start of a path may stand for an absolute one.
    private static func isRelative(_ path: String) -> Bool { !["/", "~", KeptVariables.start].contains(path.first) }

    private static func resolve(context: inout Element, from folder: String) {
        guard case .scalar(var scalar) = context.content else { return }
        if isFolder(scalar.text) { return resolve(&context, from: folder) }
        scalar.text = absolute(context: scalar.text, in: folder)
        context.content = .scalar(scalar)
    }

    /// Leaves a context that is neither a folder nor an OCI layout as it is.
    private static func absolute(context: String, in folder: String) -> String {
        let path = String(context.trimmingPrefix("oci-layout://"))
        guard isFolder(path), isRelative(path) else { return context }
        return context.dropLast(path.count) + ProjectFolder.absolute(path, in: folder)
    }

    /// Resolves the path in an item such as `resources=../resources`.
    private static func resolve(namedContext item: inout Element, from folder: String) {
        guard case .scalar(var scalar) = item.content, let sign = scalar.text.firstIndex(of: "=") else { return }
        let start = scalar.text.index(after: sign)
        scalar.text = scalar.text[..<start] + absolute(context: String(scalar.text[start...]), in: folder)
        item.content = .scalar(scalar)
    }

    private static func resolve(files value: inout Element, from folder: String) {
        guard case .list(var items) = value.content else { return resolve(&value, from: folder) }
        for index in items.indices {
            guard case .map(var entries) = items[index].content else {
                resolve(&items[index], from: folder)
                continue
            }
            for position in entries.indices where entries[position].key == "path" {
                resolve(&entries[position].value, from: folder)
            }
            items[index].content = .map(entries)
        }
        value.content = .list(items)
    }

    /// Skips `~`, which does not depend on the file's location, and empty values, which the reader reports as errors.
    private static func resolve(_ value: inout Element, from folder: String) {
        guard case .scalar(var scalar) = value.content, !scalar.text.isEmpty, isRelative(scalar.text)
        else { return }
        scalar.text = ProjectFolder.absolute(scalar.text, in: folder)
        scalar.wasRelative = true
        value.content = .scalar(scalar)
    }

    /// Resolves the path in an option such as `seccomp:./profile.json`.
    private static func resolve(profile option: inout Element, from folder: String) {
        guard case .scalar(var scalar) = option.content else { return }
        let name = scalar.text.prefix(8)
        let path = String(scalar.text.dropFirst(8))
        guard ["seccomp:", "seccomp="].contains(name), !["", "unconfined", "builtin"].contains(path),
            isRelative(path)
        else { return }
        scalar.text = name + ProjectFolder.absolute(path, in: folder)
        option.content = .scalar(scalar)
    }

    private static func resolve(mount: inout Element, from folder: String, _ project: String) throws(ComposeError) {
        if case .map = mount.content {
            guard Field(root: mount)["type"]?.element.text == "bind" else { return }
            try mount.change(["source"]) { resolve(&$0, from: folder) }
            return
        }
        // `./data:/data`. A path without a colon is a container path.
        guard case .scalar(var scalar) = mount.content, scalar.text.hasPrefix("."),
            let colon = scalar.text.firstIndex(of: ":")
        else { return }
        guard !folder.contains(":") else {
            if folder == project { return }
            throw ComposeError("a mount from a folder with a colon in its name needs the longer form", at: mount.place)
        }
        scalar.text = ProjectFolder.absolute(String(scalar.text[..<colon]), in: folder) + scalar.text[colon...]
        scalar.wasRelative = true
        mount.content = .scalar(scalar)
    }
}
