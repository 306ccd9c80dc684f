import Primitives

/// The known database servers. These lists must not grow: each entry makes tasks wait that did not before.
extension ContainerSpec {
    private static let databaseImages: Set<String> = [
        "postgres", "postgresql", "postgis", "pgvector", "timescaledb", "mysql", "mysql-server", "mariadb", "percona",
        "percona-server", "mongo", "mongodb",
    ]
    private static let databaseServers: Set<String> = ["postgres", "mysqld", "mariadbd", "mongod"]
    private static let databaseFolders = [
        "/var/lib/postgresql", "/var/lib/postgresql/data", "/var/lib/mysql", "/data/db", "/bitnami/postgresql",
        "/bitnami/mysql", "/bitnami/mariadb", "/bitnami/mongodb",
    ]

    /// Red Hat's units start PostgreSQL as `postmaster`.
    public static func isServerProcess(_ name: String) -> Bool {
        name == "postmaster" || databaseServers.contains(name)
    }

    public var runsDatabaseServer: Bool {
        guard let program = (command + arguments).first, !program.hasPrefix("-") else {
            return Self.databaseImages.contains(imageBaseName)
        }
        return Self.databaseServers.contains(String(program.pathNames.last ?? ""))
    }

    /// Whether the container runs a known database server, and the path is that server's usual data folder.
    public func servesDatabase(at target: String) -> Bool {
        Self.databaseFolders.contains { $0.pathNames == target.pathNames } && runsDatabaseServer
    }

    /// The writable folders in which the container serves a known database. `PGDATA` may choose one inside a mount.
    public func dataFolders(imageEnvironment: [String] = []) -> [String] {
        let stated = (imageEnvironment + environment).last { $0.hasPrefix("PGDATA=") } ?? ""
        let folder = String(stated.dropFirst("PGDATA=".count))
        return mounts.filter { !$0.readOnly && servesDatabase(at: $0.target) }
            .map { (folder.pathNames.starts(with: $0.target.pathNames) ? folder : $0.target).plainPath }
    }

    public static func isDatabaseFolder(_ target: String) -> Bool { databaseFolders.contains(target.plainPath) }

    /// Whether a mount at the target has a known database's files, whichever image serves them.
    public func hasDatabaseFiles(at target: String) -> Bool {
        let stated = environment.last { $0.hasPrefix("PGDATA=") }.map { String($0.dropFirst("PGDATA=".count)) }
        return Self.isDatabaseFolder(target)
            || stated?.pathNames.starts(with: target.pathNames) == true
    }

    public func servesDatabase(in store: WrittenStore) -> Bool { servesDatabase(at: store.mount.target) }

    /// Whether a known database server mounts an anonymous volume at its data folder, or can write to no other mounts
    /// than such volumes. That one counts as written from its creation, so that the managers record it before the
    /// first write.
    public var hasUnnamedDatabase: Bool {
        func isAnonymous(_ mount: Mount) -> Bool {
            guard case .volume("", _, let definition) = mount.source else { return false }
            return definition.isFolder
        }
        return runsDatabaseServer
            && (mounts.allSatisfy { isAnonymous($0) || $0.readOnly }
                || mounts.contains { isAnonymous($0) && servesDatabase(at: $0.target) })
    }

    public func holdsUnnamedDatabase(at target: String) -> Bool { hasUnnamedDatabase && servesDatabase(at: target) }
}
