public import ClusterModel
public import ClusterState
public import Primitives

/// The rights that a user had when a connection began. The connection lasts only while they hold.
public struct Grant: Hashable, Sendable {
    /// A browser's login.
    public struct Session: Hashable, Sendable {
        /// That of the ``LoginSession``.
        public let id: UInt64
        // For 0.9.0: no session is stored until the cluster is upgraded.
        /// Nil for a stored session. Otherwise that of the ``PersonalLogin`` at the beginning.
        public let stamp: UInt64?

        public init(id: UInt64, stamp: UInt64? = nil) {
            self.id = id
            self.stamp = stamp
        }

        fileprivate func isOpen(for user: User, at now: Timestamp) -> Bool {
            guard let stamp else { return user.sessions.contains { $0.id == id && $0.isOpen(at: now) } }
            return user.login?.stamp == stamp || user.login?.changedBy == id
        }
    }

    public let user: UserID
    public let name: String
    public let rights: Rights
    /// Digest of the key that proved the identity; empty for a browser.
    public let key: [UInt8]
    public var session: Session?

    /// - Throws: ``Failure`` `unauthenticated` if the user has expired or lacks the key.
    public init(_ user: User, key: [UInt8], at now: Timestamp) throws(Failure) {
        self.user = user.id
        name = user.name
        rights = user.rights
        self.key = key
        try check(user, at: now)
    }

    /// The grant of the client that has proved that it holds a key.
    ///
    /// - Throws: ``Failure`` `unauthenticated` unless exactly one user has the key, and has not expired.
    public init(key: [UInt8], isSSH: Bool, in tables: ClusterTables, at now: Timestamp) throws(Failure) {
        let owners = tables.users { $0.keys.contains { $0.digest == key && $0.isSSH == isSSH } }
        guard let owner = owners.first, owners.count == 1 else {
            throw Failure(
                .unauthenticated,
                owners.isEmpty
                    ? "this key belongs to no user of the cluster: it or its user was removed. Ask an administrator"
                    : "this key belongs to several users: an administrator must remove it from all but one")
        }
        try self.init(owner, key: key, at: now)
    }

    public func caller(from origin: String) -> Caller {
        Caller(author: Author(name: name), rights: rights, origin: origin, user: user)
    }

    /// - Parameter current: the stored user; nil once it is removed.
    /// - Throws: ``Failure`` `unauthenticated` with the reason why the grant has ended.
    public func check(_ current: User?, at now: Timestamp) throws(Failure) {
        guard let current else { throw Failure(.unauthenticated, "the user \(name) was removed") }
        if let end = current.expiresAt, end <= now {
            throw Failure(
                .unauthenticated,
                "the user \(name) expired at \(end.rfc3339): an administrator extends it with "
                    + "\(Remedy.extendUser(name))")
        }
        guard key.isEmpty || current.keys.contains(where: { $0.digest == key }) else {
            throw Failure(.unauthenticated, "this key of the user \(name) was removed")
        }
        guard session?.isOpen(for: current, at: now) ?? true else {
            throw Failure(.unauthenticated, "this session of the user \(name) has ended: log in again")
        }
        guard current.rights == rights else {
            throw Failure(.unauthenticated, "the rights of the user \(name) have changed: connect again")
        }
    }
}

extension User {
    public var rights: Rights { isAdministrator ? .administrator : .limited(deploy: deploy, view: view) }

    /// Whether the user has a certificate, or can still enrol one.
    public func usesTLS(at now: Timestamp) -> Bool {
        keys.contains { !$0.isSSH } || invitation.map { now < $0.expiresAt } == true
    }
}

extension UserKey {
    public var isSSH: Bool { !sshType.isEmpty }
}

extension ClusterTables {
    /// Sorted by name.
    public func users(where isWanted: (User) -> Bool) -> [User] {
        var found: [User] = []
        users.forEachUnordered { if isWanted($0) { found.append($0) } }
        return found.sorted { $0.name < $1.name }
    }
}
