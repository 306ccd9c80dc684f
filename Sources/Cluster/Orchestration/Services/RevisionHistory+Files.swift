public import ClusterModel
public import ClusterState

/// Which files a stack's revision has. A new revision inherits them, so that a change by hand leaves them current.
extension RevisionHistory {
    /// Gives a revision that is not stored yet the files of the deployment that has made it, whoever stores it.
    mutating func attributeFiles(after former: Entry, in tables: ClusterTables, stack: String) {
        guard let last = entries.last, last.number != former.number,
            let deployment = tables.deployments(ofStack: stack).last(where: \.decidesFiles),
            deployment.returnTo == former.number
        else { return }
        let isItsWork = deployment.changes.contains { change in
            let before = StoredDeployment.ServiceChange(change.name, to: former.spec(named: change.name))
            return change.holds(for: last.spec(named: change.name))
                && (before.fingerprint != change.fingerprint || before.replicas != change.replicas)
        }
        guard isItsWork else { return }
        if let files = deployment.files, tables.revisions[files.id] != nil {
            entries[entries.count - 1].files = files
        } else {
            entries[entries.count - 1].files?.standing = .outdated
        }
    }

    /// Gives the newest revision the files of a deployment that has written its whole plan. It may have changed no spec.
    public mutating func keepFiles(of deployment: StoredDeployment, in tables: ClusterTables) {
        guard let last = entries.last, let files = deployment.files, tables.revisions[files.id] != nil,
            deployment.changes.allSatisfy({ $0.holds(for: last.spec(named: $0.name)) }),
            !DeploymentQueue(ofStack: deployment.stack, in: tables).newer(than: deployment)
                .contains(where: \.decidesFiles)
        else { return }
        // Another author alone is not worth a write.
        var present = last.files
        present?.author = files.author
        if present != files { entries[entries.count - 1].files = files }
    }

    /// Gives the newest revision the files of the one that a rollback has restored, with the values of that time.
    public mutating func restoreFiles(of target: Entry) {
        guard let index = entries.indices.last else { return }
        guard var files = target.files else {
            entries[index].files?.standing = .outdated
            return
        }
        if files.standing == .superseded { files.standing = .current }
        files.replacedValues = []
        entries[index].files = files
    }
}

extension RevisionHistory.Entry {
    fileprivate func spec(named name: String) -> ServiceSpec? { services.first { $0.name == name } }
}

extension StoredDeployment {
    /// An update of images is like a change by hand.
    fileprivate var decidesFiles: Bool {
        !isOfImageUpdate && !isRolledBack && (phase == .succeeded || !changes.isEmpty)
    }
}

extension ClusterTables {
    /// The changes that amend the references to a stack's current files, and to those that may become current.
    public func changes(ofFilesOf stack: String, _ amend: (inout FilesReference) -> Void) -> [Change] {
        func amended(_ files: FilesReference?) -> FilesReference? {
            guard var next = files else { return nil }
            amend(&next)
            return next == files ? nil : next
        }
        var changes: [Change] = []
        for var revision in [revisions(of: .stack(stack)).last, lastFiles(ofStack: stack)].compactMap({ $0 }) {
            revision.files = amended(revision.files)
            if revision.files != nil { changes.append(.update(.revision(revision), bySpec: false)) }
        }
        for var deployment in deploymentsWithFiles(ofStack: stack) {
            deployment.files = amended(deployment.files)
            if deployment.files != nil { changes.append(.update(.deployment(deployment), bySpec: false)) }
        }
        return changes
    }
}
