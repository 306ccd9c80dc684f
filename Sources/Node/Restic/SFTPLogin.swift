public import ClusterModel
import Glibc
import LinuxSystem
import Primitives

extension BackupRepository {
    private static let keyBytes = 16 << 10
    private static let lookupTimeout = Duration.seconds(20)

    /// The repository with what ssh takes from this node's files: the server behind an alias, its host keys, and a
    /// private key. There is one variant for each key that ssh would try.
    ///
    /// - Returns: nothing if it takes nothing from them, and for a server behind a proxy.
    public func withLoginsOfThisNode() async throws -> [BackupRepository] {
        guard let server = try SFTPServer(location) else { return [] }
        let settings = try await Self.lines(of: ["ssh", "-G"] + server.command(key: nil, knownHosts: nil).dropFirst())
            .map { $0.split(separator: " ").map(String.init) }
        let home = getpwuid(geteuid()).map { String(cString: $0.pointee.pw_dir) } ?? ""
        func values(_ name: String) -> [String] {
            settings.filter { $0.first == name }.flatMap { $0.dropFirst() }
                .map { $0.hasPrefix("~/") ? home + $0.dropFirst() : $0 }
        }
        guard let host = values("hostname").first, let port = values("port").first, let user = values("user").first,
            (values("proxyjump") + values("proxycommand")).isEmpty
        else { return [] }
        var own = self
        if [host, port, user] != [
            server.host.lowercased(), "\(server.port ?? 22)", server.user.isEmpty ? "root" : server.user,
        ] {
            let path =
                location.hasPrefix("sftp://")
                ? location.dropFirst(7).drop { $0 != "/" } : location.dropFirst(5).drop { $0 != ":" }
            own.location = "sftp://\(user)@\(host.contains(":") ? "[\(host)]" : host):\(port)/\(path.dropFirst())"
        }
        let entry = values("hostkeyalias").first ?? (port == "22" ? host : "[\(host)]:\(port)")
        for file in values("userknownhostsfile") + values("globalknownhostsfile") where knownHosts.isEmpty {
            for line in try await Self.lines(of: ["ssh-keygen", "-F", entry, "-f", file]) where !line.hasPrefix("#") {
                own.knownHosts += line + "\n"
            }
        }
        if own.knownHosts.isEmpty { return [] }
        if !sshKey.isEmpty { return own == self ? [] : [own] }
        // ssh lists its default files whether or not they exist.
        return values("identityfile").compactMap { try? File.read($0, maximumBytes: Self.keyBytes) }.map { key in
            var variant = own
            variant.sshKey = String(decoding: key, as: UTF8.self)
            return variant
        }
    }

    /// Whether an SFTP repository's own keys suffice for the login, without this node's configuration of ssh.
    public func logsIn(stateFolder: String, runFolder: String) async throws -> Bool {
        let access = try ResticAccess(self, cacheFolder: "\(stateFolder)/restic", runFolder: runFolder)
        defer { access.remove() }
        return try await Self.run(["ssh", "-F", "/dev/null"] + access.sshCommand.dropFirst()).exitCode == 0
    }

    private static func run(_ command: [String]) async throws -> ResticProcess.Outcome {
        try await ResticProcess(
            command: command, environment: ["PATH=" + ResticAccess.searchPath.joined(separator: ":")],
            stall: lookupTimeout, exitTimeout: lookupTimeout
        ).run()
    }

    /// Empty if the program fails, as ssh-keygen does without a match.
    private static func lines(of command: [String]) async throws -> [String] {
        let outcome = try await run(command)
        return outcome.exitCode == 0 ? outcome.lines.map { String(decoding: $0, as: UTF8.self) } : []
    }
}
