import Access
import AccessSchema
import ClusterModel
import ClusterState
import EngineCore
import Primitives

/// Validates and applies the changes that administrators request. Pure.
extension User {
    /// Authors that are not users.
    private static let reservedNames = ["root", "git", "swarmd", "webhook"]

    static func checkName(_ name: String) throws(Failure) {
        guard name.utf8.count <= UserLimits.nameBytes, name == name.lowercased(), isPlain(name, besides: "._-@"),
            name.first?.isLetter == true || name.first?.isNumber == true
        else {
            throw Failure(
                .invalidArgument,
                "\"\(name)\" is not a name for a user: use up to \(UserLimits.nameBytes) lower-case letters, digits and "
                    + "._-@, beginning with a letter or digit")
        }
        guard !reservedNames.contains(name) else {
            throw Failure(.invalidArgument, "the audit log uses the name \(name) for others: choose another one")
        }
    }

    private static func isPlain(_ text: String, besides signs: String) -> Bool {
        !text.isEmpty && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) || signs.contains($0) }
    }

    /// - Parameter invitation: the digest of the secret for a new invitation.
    mutating func apply(
        _ change: AccessJSON.UserChange, invitation: [UInt8], in tables: ClusterTables, at now: Timestamp
    ) throws(Failure) {
        let formerRights = rights
        if change.Admin == true { (deploy, view) = ([], []) }
        isAdministrator = change.Admin ?? isAdministrator
        deploy = try patterns(deploy, adding: change.AddDeploy ?? [], removing: change.RemoveDeploy ?? [])
        view = try patterns(view, adding: change.AddView ?? [], removing: change.RemoveView ?? [])
        guard isAdministrator == (deploy.isEmpty && view.isEmpty) else {
            throw Failure(
                .invalidArgument,
                isAdministrator
                    ? "an administrator may deploy and view everything: \(name) is either that, or has patterns"
                    : "\(name) would have no rights: a user is an administrator, or may deploy or view some stacks")
        }
        if let seconds = change.ExpiresInSeconds { expiresAt = try User.end(after: seconds, now) }
        for fingerprint in change.RemoveKeys ?? [] { try removeKey(fingerprint) }
        for line in change.AddSSHKeys ?? [] {
            let key = try SSHPublicKey(parsing: line)
            try add(
                UserKey(
                    digest: UserSecret.digest(of: key.bytes), sshType: key.type, comment: key.comment, addedAt: now),
                in: tables)
        }
        if change.RemoveLogin == true { (login, link) = (nil, nil) }
        if change.RemoveLogin == true || rights != formerRights { sessions = [] }
        guard let seconds = change.InviteForSeconds else { return }
        if seconds == 0 { link = nil }
        self.invitation = try User.end(after: seconds, now).map { OneTimeSecret(digest: invitation, expiresAt: $0) }
        if self.invitation != nil { _ = try Grant(self, key: [], at: now) }
    }

    /// - Parameter digest: of the link's secret.
    mutating func setLink(_ digest: [UInt8], for seconds: Int64, at now: Timestamp) throws(Failure) {
        guard let end = try User.end(after: seconds, now) else {
            throw Failure(.invalidArgument, "a link must be valid for some time")
        }
        _ = try Grant(self, key: [], at: now)
        link = OneTimeSecret(digest: digest, expiresAt: end)
    }

    private static func end(after seconds: Int64, _ now: Timestamp) throws(Failure) -> Timestamp? {
        guard seconds >= 0, .seconds(seconds) <= UserLimits.longestValidity else {
            throw Failure(
                .invalidArgument,
                "a validity of \(seconds) s is not between 0 and \(UserLimits.longestValidity.inWords)")
        }
        return seconds == 0 ? nil : now + .seconds(seconds)
    }

    private func patterns(_ known: [String], adding: [String], removing: [String]) throws(Failure) -> [String] {
        if let wrong = adding.first(where: {
            $0.utf8.count > UserLimits.patternBytes || !User.isPlain($0, besides: "._-*")
        }) {
            throw Failure(
                .invalidArgument,
                "\"\(wrong)\" is not a pattern of stack names: use up to \(UserLimits.patternBytes) letters, digits and "
                    + "._-, with * for any text, and repeat the option for several patterns")
        }
        if let missing = removing.first(where: { !known.contains($0) }) {
            throw Failure(
                .invalidArgument, "\(name) has no such pattern \"\(missing)\": \(Remedy.listUsers) lists them")
        }
        let result = Set(known).subtracting(removing).union(adding).sorted()
        guard result.count <= UserLimits.patternsPerUser else {
            throw Failure(.invalidArgument, "\(name) would exceed the limit of \(UserLimits.patternsPerUser) patterns")
        }
        return result
    }

    private mutating func removeKey(_ fingerprint: String) throws(Failure) {
        guard let digest = KeyFingerprint.digest(of: fingerprint), keys.contains(where: { $0.digest == digest }) else {
            throw Failure(
                .invalidArgument,
                "\(name) has no key with the fingerprint \(fingerprint): \(Remedy.inspectUser(name)) lists them")
        }
        keys.removeAll { $0.digest == digest }
    }

    /// Does nothing if the user has the key already.
    mutating func add(_ key: UserKey, in tables: ClusterTables) throws(Failure) {
        if keys.contains(where: { $0.digest == key.digest }) { return }
        if let owner = tables.users(where: { $0.id != id && $0.keys.contains { $0.digest == key.digest } }).first {
            throw Failure(
                .alreadyExists,
                "the key \(KeyFingerprint.text(of: key.digest)) belongs to the user \(owner.name): a key identifies one "
                    + "user, so create another one")
        }
        guard keys.count < UserLimits.keysPerUser else {
            throw Failure(
                .failedPrecondition,
                "\(name) has \(UserLimits.keysPerUser) keys, which is the limit: remove one with "
                    + "\(Remedy.removeUserKey(name))")
        }
        var key = key
        key.comment = key.comment.shortened(toScalars: UserLimits.commentScalars)
        keys.append(key)
    }
}

extension AccessJSON.User {
    init(_ user: ClusterModel.User, at now: Timestamp) {
        self.init()
        (ID, Name, CreatedAt) = (user.id.description, user.name, user.meta.createdAt.rfc3339)
        (Admin, Deploy, View) = (user.isAdministrator, user.deploy, user.view)
        ExpiresAt = user.expiresAt?.rfc3339
        Keys = user.keys.map { key in
            AccessJSON.UserKey(
                Fingerprint: KeyFingerprint.text(of: key.digest), Kind: key.isSSH ? key.sshType : "certificate",
                Comment: key.comment, AddedAt: key.addedAt.rfc3339)
        }
        if let end = user.invitation?.expiresAt, now < end { InvitedUntil = end.rfc3339 }
        if let end = user.link?.expiresAt, now < end { LinkUntil = end.rfc3339 }
        if let end = user.provider?.invitation?.expiresAt, now < end { LinkUntil = end.rfc3339 }
        Provider = user.provider.map(AccessJSON.ProviderUser.init)
        if user.login != nil { HasPassword = true }
        if user.login?.hasFactor == true { HasSecondFactor = true }
    }
}
