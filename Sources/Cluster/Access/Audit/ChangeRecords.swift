public import ClusterModel
public import ClusterState
public import Primitives

/// Describes a caller's changes for the audit log. Details name the fields that differ, and quote only values that
/// cannot be secrets: images, counts, roles, rights and exceptions.
public struct ChangeRecords {
    private let caller: Caller
    private let tables: ClusterTables
    private let now: Timestamp

    /// - Parameter tables: the state before the changes.
    public init(of caller: Caller, in tables: ClusterTables, now: Timestamp) {
        self.caller = caller
        self.tables = tables
        self.now = now
    }

    /// Empty unless the cluster keeps a log, or begins one with these changes.
    public func records(of changes: [Change]) -> [AuditRecord] {
        let addsUser = changes.contains { if case .create(.user) = $0 { true } else { false } }
        guard tables.keepsAudit || addsUser else { return [] }
        var found: [AuditRecord] = []
        for change in changes {
            switch change {
            case .create(let object): found += records(nil, object)
            case .update(let object, _): found += records(tables[object.key], object)
            case .delete(let key, _): found += records(tables[key], nil)
            case .observeTask, .observeNode: break
            }
        }
        // Revisions also go as a side effect of other changes, and when newer ones replace them.
        if found.isEmpty, case .delete(let key, _)? = changes.first, case .revision(let revision)? = tables[key],
            case .stack(let name) = revision.subject, changes.count == tables.revisions(of: revision.subject).count
        {
            return [record("history remove", name, stack: name)]
        }
        return found
    }

    private func record(_ action: String, _ subject: String = "", stack: String? = nil, _ details: [String] = [])
        -> AuditRecord
    {
        var record = AuditRecord(caller, action, subject, stack: stack, detail: details.joined(separator: ", "))
        record.author = tables.author(caller, ofStack: stack, now: now)
        return record
    }

    private func records(_ old: ClusterObject?, _ new: ClusterObject?) -> [AuditRecord] {
        let verb = old == nil ? "create" : new == nil ? "remove" : "update"
        func labelled(_ kind: String, _ name: String, _ labels: [String: String], _ verb: String) -> [AuditRecord] {
            [record("\(kind) \(verb)", name, stack: labels[ClusterTask.stackLabel])]
        }
        switch new ?? old {
        case .service(let job)? where job.isCommand:
            guard old == nil else { return [] }
            // Arguments often hold passwords.
            let program = (job.spec.task.container.arguments.first ?? "").prefix { !$0.isWhitespace && $0 != "=" }
            let name = job.spec.labels[CommandLease.label] ?? ""
            return [record("service run", name, stack: job.spec.stack, [String(program)])]
        case .service(let service)?:
            let former = tables.services[service.id]
            let details = former.map { Self.details($0, service) } ?? ["image \(service.spec.task.container.image)"]
            // Each stack sees a service that moves between stacks.
            let stacks =
                [service.spec.stack] + (former.map { [$0.spec.stack] } ?? []).filter { $0 != service.spec.stack }
            return stacks.map { record("service \(verb)", service.spec.name, stack: $0, details) }
        case .network(let network)?:
            return labelled("network", network.spec.name, network.spec.labels, network.isRemoved ? "remove" : verb)
        case .secret(let secret)?: return labelled("secret", secret.name, secret.labels, verb)
        case .config(let config)?: return labelled("config", config.name, config.labels, verb)
        case .node(let node)?:
            return [record("node \(verb)", node.hostname, tables.nodes[node.id].map { Self.details($0, node) } ?? [])]
        case .certificate(let certificate)?: return [record("certificate \(verb)", certificate.host)]
        case .cluster(let cluster)?: return tables.cluster.map { records($0, cluster) } ?? []
        case .user(let user)?:
            guard new != nil, let former = tables.users[user.id] else {
                let own = [record("user \(verb)", user.name, new == nil ? [] : [user.rightsText])]
                return new == nil || user.sessions.isEmpty ? own : own + [login(of: user, after: nil)]
            }
            return records(former, user)
        case .stack(let stack)?:
            let blank = StackRecord(id: stack.id, name: stack.name)
            return records(tables.stacks[stack.id] ?? blank, new == nil ? blank : stack)
        case .deployment(let deployment)?:
            let wasCancelled = tables.deployments[deployment.id]?.cause == deployment.cause
            guard deployment.cause?.kind(DeploymentCause.self) == .cancelled, !wasCancelled else { return [] }
            return [record("stack cancel", deployment.stack, stack: deployment.stack)]
        // These change only together with a service.
        case .task?, .revision?, .audit?, .volume?, .history?, nil: return []
        }
    }

    // MARK: Services and nodes

    private static func details(_ former: Service, _ service: Service) -> [String] {
        let (old, new) = (former.spec, service.spec)
        guard old != new else {
            if former.isTestingCanary, !service.isTestingCanary { return ["canary promoted"] }
            return changedFields(former, service)
        }
        var details: [String] = []
        if service.update != former.update, service.update?.state == .rollbackStarted { details.append("rollback") }
        details += transition("image", old.task.container.image, new.task.container.image)
        var described: Set<String> = ["sharedTask"]
        if case (.replicated(let before), .replicated(let after)) = (old.mode, new.mode) {
            details += transition("replicas", before, after)
            described.insert("mode")
        }
        return details + changedFields(old, new, except: described)
            + changedFields(old.task, new.task, except: ["container"])
            + changedFields(old.task.container, new.task.container, except: ["image"]).map {
                $0 == "labels" ? "container labels" : $0
            }
    }

    private static func details(_ old: Node, _ new: Node) -> [String] {
        transition("role", old.spec.role, new.spec.role)
            + transition("availability", old.spec.availability, new.spec.availability)
            + changedFields(old.spec, new.spec, except: ["role", "availability"])
    }

    private static func transition<Value: Equatable>(_ name: String, _ old: Value, _ new: Value) -> [String] {
        old == new ? [] : ["\(name) \(old) → \(new)"]
    }

    /// The names of the stored properties that differ, as words. Reflection covers future fields, too.
    private static func changedFields<Value: Hashable>(_ old: Value, _ new: Value, except: Set<String> = []) -> [String]
    {
        guard old != new else { return [] }
        return zip(Mirror(reflecting: old).children, Mirror(reflecting: new).children).compactMap { old, new in
            guard let name = old.label, !except.contains(name), old.value as? AnyHashable != new.value as? AnyHashable
            else { return nil }
            return zip(" " + name, name).map { before, letter in
                (letter.isUppercase && before.isLowercase ? " " : "") + letter.lowercased()
            }.joined()
        }
    }

    // MARK: The cluster

    private func records(_ old: Cluster, _ new: Cluster) -> [AuditRecord] {
        /// The names of the elements that are new or differ, and of those that are gone.
        func compare<Element: Hashable>(_ list: (Cluster) -> [Element], _ name: (Element) -> String) -> (
            set: [String], gone: [String]
        ) {
            let (before, after) = (list(old), list(new))
            let (known, names) = (Set(before), Set(after.map(name)))
            return (after.filter { !known.contains($0) }.map(name), before.map(name).filter { !names.contains($0) })
        }
        var found: [AuditRecord] = []
        let images = compare(\.images) { "\($0.repository):\($0.tag)" }
        for (action, names) in [("image push", images.set), ("image remove", images.gone)] {
            found += names.map {
                record(action, $0, stack: ImageOwnership.auditedStack(of: $0, for: .administrator, in: tables))
            }
        }
        let logins = compare(\.logins, \.registry)
        found += logins.set.map { record("registry login", $0) } + logins.gone.map { record("registry logout", $0) }
        let repositories = compare(\.repositories, \.location)
        found += repositories.set.map { record("repository update", $0) }
        found += repositories.gone.map { record("repository remove", $0) }
        let receivers = compare(\.notifications.receivers, \.name)
        found += receivers.set.map { record("notify add", $0) } + receivers.gone.map { record("notify remove", $0) }
        let transfers = compare(\.transfers) { $0.volumes.joined(separator: ", ") }
        found += (transfers.set + transfers.gone).map { record("volume transfer", $0) }
        let others =
            Self.changedFields(old.spec, new.spec)
            + Self.changedFields(
                old, new, except: ["spec", "images", "logins", "repositories", "transfers", "notifications"])
        return others.isEmpty ? found : found + [record("cluster update", "", others)]
    }

    // MARK: Users and stacks

    private func records(_ old: User, _ new: User) -> [AuditRecord] {
        var details = Self.transition("rights", old.rightsText, new.rightsText)
        if old.expiresAt != new.expiresAt { details.append("expires \(new.expiresAt?.rfc3339 ?? "never")") }
        if new.keys.contains(where: { !old.keys.contains($0) }) { details.append("key added") }
        if old.keys.contains(where: { !new.keys.contains($0) }) { details.append("key removed") }
        if new.invitation != nil, new.invitation != old.invitation { details.append("invited") }
        if new.link != nil, new.link != old.link { details.append("link for a password") }
        if old.login?.passwordHash != new.login?.passwordHash {
            details.append(new.login == nil ? "password removed" : "password set")
        }
        let factor = new.login?.factorKey ?? []
        if old.login?.factorKey ?? [] != factor {
            details.append(factor.isEmpty ? "second factor removed" : "second factor set")
        }
        let known = old.login?.recoveryCodes ?? []
        if old.login?.factorKey == factor, new.login?.recoveryCodes.allSatisfy(known.contains) == false {
            details.append("new recovery codes")
        }
        var found: [AuditRecord] = details.isEmpty ? [] : [record("user update", new.name, details)]
        let (before, after) = (Set(old.sessions.map(\.id)), Set(new.sessions.map(\.id)))
        if !after.isSubset(of: before) || details.isEmpty && old.login?.lastUsedAt != new.login?.lastUsedAt {
            // The choice of a password at a link has its record already.
            if old.link == nil || new.link != nil || new.login == nil { found.append(login(of: new, after: old.login)) }
        } else if found.isEmpty, before != after {
            found.append(record("dashboard logout", new.name))
        } else if found.isEmpty, old.sessions == new.sessions, old.login == new.login {
            // The use of a session has no record, and a wrong code has that of its refusal.
            found.append(record("user update", new.name))
        }
        return found
    }

    private func login(of user: User, after former: PersonalLogin?) -> AuditRecord {
        var proof = "single sign-on"
        if let login = user.login {
            let isRecovery = login.recoveryCodes.count < former?.recoveryCodes.count ?? 0
            proof = "password" + (login.factorKey.isEmpty ? "" : isRecovery ? " and recovery code" : " and code")
        }
        return record("dashboard login", user.name, [proof])
    }

    private func records(_ old: StackRecord, _ new: StackRecord) -> [AuditRecord] {
        var found: [(action: String, details: [String])] = []
        if old.maintenance != new.maintenance {
            found.append(("stack maintenance", [new.maintenance == nil ? "off" : "on"]))
        }
        if old.stoppedAt != new.stoppedAt, new.stoppedAt ?? new.startedAt != nil {
            found.append((new.stoppedAt == nil ? "stack start" : "stack stop", []))
        }
        if old.policy != new.policy {
            let (before, after) = (old.policy?.allowances ?? [], new.policy?.allowances ?? [])
            let added = after.filter { !before.contains($0) }.map { "+\($0.kind.rawValue) \($0.value)" }
            let removed = before.filter { !after.contains($0) }.map { "-\($0.kind.rawValue) \($0.value)" }
            found.append(("stack allow", added + removed))
        }
        if old.ageKey != new.ageKey || old.previewAgeKey != new.previewAgeKey { found.append(("stack key", [])) }
        let confirmed = Set(old.deployerVariables).subtracting(new.deployerVariables)
        let stored = new.variables.keys.filter { old.variables[$0] != new.variables[$0] || confirmed.contains($0) }
        let removed = old.variables.keys.filter { new.variables[$0] == nil }
        if !stored.isEmpty { found.append(("stack env set", stored.sorted())) }
        if !removed.isEmpty { found.append(("stack env rm", removed.sorted())) }
        let before = old.source ?? StackSource()
        if let after = new.source {
            if let repository = after.repository,
                (repository, after.branch, after.host) != (before.repository, before.branch, before.host)
            {
                let fields = before.repository.map { Self.changedFields($0, repository) } ?? []
                found.append(("git follow", ["\(repository.url) \(after.branch)"] + fields))
            } else if (before.pause == nil) != (after.pause == nil) {
                found.append((after.pause == nil ? "git resume" : "git pause", []))
            } else if let push = after.attempt, push.runID != before.attempt?.runID {
                found.append(("git push", ["\(after.branch) \(push.commit)"]))
            } else if let held = after.attempt, !held.approvedBy.isEmpty, before.attempt?.approvedBy == "" {
                found.append(("stack approve", [held.commit]))
            } else if after.deployRequests != before.deployRequests, old.variables == new.variables {
                found.append(("git sync", []))
            }
        } else if old.source != nil {
            found.append(("git unfollow", []))
        }
        return found.map { record($0.action, new.name, stack: new.name, $0.details) }
    }
}

extension User {
    fileprivate var rightsText: String {
        let lists = [("deploy", deploy), ("view", view)].filter { !$0.1.isEmpty }
        return isAdministrator ? "admin" : lists.map { "\($0) \($1.joined(separator: " "))" }.joined(separator: "; ")
    }
}
