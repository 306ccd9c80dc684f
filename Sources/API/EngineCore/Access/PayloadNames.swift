package import Access
package import ClusterModel
package import ClusterState
import Crypto
package import DockerSchema
package import Primitives

// The names of secrets and configs as callers see them; see `VersionedName`.

extension StoredPayload {
    /// Whether it is in a stack, and its name ends with the plain hash of its content.
    package var isNamedByContent: Bool {
        guard labels[ClusterTask.stackLabel] != nil, let digits = VersionedName(name)?.version,
            let version = UInt32(digits, radix: 16)
        else { return false }
        // A template's hash has a prefix, and the flag may have changed since.
        return ["", "template "].contains { prefix in
            let hash = Array(SHA256.hash(data: Array(prefix.utf8) + data))
            return hash.prefix(VersionedName.digits / 2).reduce(UInt32(0)) { $0 << 8 | UInt32($1) } == version
        }
    }

    fileprivate var outlinedName: String {
        isNamedByContent ? VersionedName(name)?.outline(id: id.description) ?? name : name
    }

    /// A caller whose tasks may mount the object needs its real name, and can read its content anyway.
    package func shownName(by api: some EnginePart, _ tables: ClusterTables) -> String {
        let mayMount =
            api.caller.rights.mayDeploy(labels[ClusterTask.stackLabel]) || api.isAllowed(Self.kind, name, in: tables)
        return mayMount ? name : outlinedName
    }

    /// Finds an object by its id, or by the name that the caller sees. A hidden name is answered like a wrong one.
    package static func find(_ text: String, by api: some EnginePart, _ tables: ClusterTables) throws(Failure) -> Self {
        if api.caller.isAdministrator { return try find(text, in: tables) }
        if let found = try? find(text, in: tables), found.id.description == text { return found }
        let (all, stem) = (Self.all(in: tables), text.dropLast(VersionedName.digits))
        let named = all.filter {
            $0.name.dropLast(VersionedName.digits) == stem
                && $0.shownName(by: api, tables) == text
        }
        let found = named.isEmpty ? all.filter { !text.isEmpty && $0.id.description.hasPrefix(text) } : named
        guard found.count <= 1 else {
            throw Lookup.ambiguous(kind, text, found) { "\($0.id) (\($0.shownName(by: api, tables)))" }
        }
        guard let only = found.first else { throw Failure(.notFound, "\(kind) \(text) not found") }
        return only
    }

    /// Finds the object that a service's spec refers to. One with a hidden name is refused here, because the policy's
    /// refusal would quote that name.
    package static func referenced(_ text: String, by api: some EnginePart, _ tables: ClusterTables) throws(Failure)
        -> Self
    {
        let found: Self
        do throws(Failure) {
            found = try find(text, by: api, tables)
        } catch { throw Failure(.invalidArgument, error.message) }
        if found.mayBeNamed(by: api, tables) { return found }
        throw refusal(of: found.shownName(by: api, tables), by: api)
    }

    /// Refuses a hidden name and a wrong guess at one alike, where a spec refers to an object by its name alone. Call it
    /// before any check whose answer tells whether the object exists.
    ///
    /// - Parameter stack: that of the spec.
    static func refuseGuess(_ name: String, in stack: String?, by api: some EnginePart, _ tables: ClusterTables)
        throws(Failure)
    {
        guard !api.caller.isAdministrator, VersionedName(name) != nil, !api.isAllowed(kind, name, in: tables) else {
            return
        }
        if let found = try? find(name, in: tables), found.name == name {
            if found.mayBeNamed(by: api, tables) { return }
        } else if let stack, api.caller.rights.mayDeploy(stack) {
            // The deployment may be about to create it.
            if Confinement(of: stack, in: tables).refusals(ofName: name, kind).isEmpty { return }
        }
        throw refusal(of: name, by: api)
    }

    /// Whether the caller sees the real name, in lists or in a spec of its own.
    private func mayBeNamed(by api: some EnginePart, _ tables: ClusterTables) -> Bool {
        shownName(by: api, tables) == name
            || tables.services.sorted.contains { api.caller.rights.mayDeploy($0.spec.stack) && isUsed(by: $0.spec) }
    }

    private static func refusal(of name: String, by api: some EnginePart) -> Failure {
        api.refuse(
            "the change",
            reason: "the \(kind) \(name) is not the stack's: an administrator allows it with \(Remedy.allow)")
    }
}

extension EnginePart {
    package func refuseGuesses(inRoutesOf spec: ServiceSpec, _ tables: ClusterTables) throws(Failure) {
        for name in spec.httpRoutes.flatMap(\.secrets) {
            try Secret.refuseGuess(name, in: spec.stack, by: self, tables)
        }
    }

    /// A trial looks up the names of references whose ids do not exist.
    package func refuseGuesses(inFilesOf spec: Docker.ServiceSpec, _ tables: ClusterTables) throws(Failure) {
        let (stack, container) = (spec.Labels?[ClusterTask.stackLabel], spec.TaskTemplate?.ContainerSpec)
        for name in (container?.Secrets ?? []).compactMap(\.SecretName) {
            try Secret.refuseGuess(name, in: stack, by: self, tables)
        }
        for name in (container?.Configs ?? []).compactMap(\.ConfigName) {
            try ClusterModel.Config.refuseGuess(name, in: stack, by: self, tables)
        }
    }
}

extension ClusterTables {
    /// The name of a secret or config as a viewer sees it in a spec. That of a removed one is judged by its form.
    package func outline(ofPayload name: String, kind: VersionedName.Kind) -> String {
        guard let versioned = VersionedName(name) else { return name }
        let shown = kind == .secret ? secret(named: name)?.outlinedName : config(named: name)?.outlinedName
        return shown ?? versioned.outline(id: nil)
    }
}
