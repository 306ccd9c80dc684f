import Access
import ClusterModel
import ClusterState
import Crypto
import Primitives

// The names of secrets and configs as callers see them; see `VersionedName`.

extension StoredPayload {
    /// Whether it is in a stack, and its name ends with the plain hash of its content.
    var isNamedByContent: Bool {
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
    func shownName(by api: EngineAPI, _ tables: ClusterTables) -> String {
        let mayMount =
            api.caller.rights.mayDeploy(labels[ClusterTask.stackLabel]) || api.isAllowed(Self.kind, name, in: tables)
        return mayMount ? name : outlinedName
    }

    /// Finds an object by its id, or by the name that the caller sees. A hidden name is answered like a wrong one.
    static func find(_ text: String, by api: EngineAPI, _ tables: ClusterTables) throws(Failure) -> Self {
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
    static func referenced(_ text: String, by api: EngineAPI, _ tables: ClusterTables) throws(Failure) -> Self {
        let found: Self
        do throws(Failure) {
            found = try find(text, by: api, tables)
        } catch { throw Failure(.invalidArgument, error.message) }
        let shown = found.shownName(by: api, tables)
        if shown == found.name { return found }
        let own = tables.services.sorted.filter { api.caller.rights.mayDeploy($0.spec.stack) }
        if own.contains(where: { found.isUsed(by: $0.spec) }) { return found }
        throw api.refuse(
            "the change",
            reason: "the \(kind) \(shown) is not the stack's: an administrator allows it with `swarmctl stack allow`")
    }
}

extension ClusterTables {
    /// The name of a secret or config as a viewer sees it in a spec. That of a removed one is judged by its form.
    func outline(ofPayload name: String, kind: VersionedName.Kind) -> String {
        guard let versioned = VersionedName(name) else { return name }
        let shown = kind == .secret ? secret(named: name)?.outlinedName : config(named: name)?.outlinedName
        return shown ?? versioned.outline(id: nil)
    }
}
