public import ClusterModel

/// The files that stacks keep.
extension ClusterTables {
    /// The reference to the files that the stack had when it was removed.
    public func lastFiles(ofStack name: String) -> Revision? { revisions(of: .files(name)).last { $0.files != nil } }

    /// The deployments whose files may still become a revision's: they run, or can be retried.
    public func deploymentsWithFiles(ofStack name: String) -> [StoredDeployment] {
        deployments(ofStack: name).filter {
            $0.files != nil && (!$0.isFinished || !revisions(of: .deployment($0.id)).isEmpty)
        }
    }

    /// Whether the leader is deploying, for an administrator, files that a deployer has written.
    public func deploysUntrustedFiles(ofStack name: String) -> Bool {
        let untrusted = revisions(of: .files(name)).filter { $0.written?.isUntrusted == true }.map(\.id)
        return untrusted.contains { id in
            deployments(ofStack: name).contains { $0.isExecuting && $0.isOfAdministrator && $0.files?.id == id }
        }
    }

    /// The kept files to which nothing refers after the changes.
    func unusedFiles(after changes: [StateChange]) -> [Revision] {
        var stacks: Set<String> = []
        for change in changes {
            switch change.after ?? change.before {
            case .deployment(let deployment)?: stacks.insert(deployment.stack)
            case .revision(let revision)?:
                switch revision.subject {
                case .stack(let name), .files(let name): stacks.insert(name)
                case .deployment(let id): if let name = deployments[id]?.stack { stacks.insert(name) }
                case .service: break
                }
            default: break
            }
        }
        return stacks.sorted().flatMap(unusedFiles(ofStack:))
    }

    private func unusedFiles(ofStack name: String) -> [Revision] {
        let stored = revisions(of: .files(name))
        if stored.isEmpty { return [] }
        let history = revisions(of: .stack(name))
        var used: Set<RevisionID> = Set(history.compactMap(\.files?.id))
        used.formUnion(deploymentsWithFiles(ofStack: name).compactMap(\.files?.id))
        // The last files of a removed stack outlast the attempts to deploy it again.
        if let last = lastFiles(ofStack: name), let files = last.files {
            let isBack = deployments(ofStack: name).contains {
                $0.phase == .succeeded && $0.meta.specVersion > last.meta.specVersion
            }
            if history.isEmpty || !isBack { used.formUnion([last.id, files.id]) }
        }
        return stored.filter { !used.contains($0.id) }
    }
}
