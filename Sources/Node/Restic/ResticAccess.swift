public import ClusterModel
import DockerSchema
import Glibc
import LinuxSystem
public import Primitives

/// The environment, options and files with which one run of restic reaches a repository.
struct ResticAccess {
    static let searchPath = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"]
    private static let proxies = ["HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"]
    private static let folderPrefix = "restic-"

    private(set) var environment: [String]
    private(set) var options: [String] = []
    /// Empty except for SFTP.
    private(set) var sshCommand: [String] = []
    /// Holds the files; nil if none are needed.
    private var folder: String?

    /// The caller must call ``remove()`` after the run.
    init(_ repository: BackupRepository, cacheFolder: String, runFolder: String) throws(Failure) {
        let allowed = StorageBackend(location: repository.location)?.variables ?? []
        // restic keeps packs in TMPDIR until they are uploaded, and /tmp may be memory.
        environment =
            [
                "PATH=" + Self.searchPath.joined(separator: ":"), "TZ=UTC", "RESTIC_PROGRESS_FPS=1",
                "RESTIC_CACHE_DIR=\(cacheFolder)/cache", "TMPDIR=\(cacheFolder)/tmp",
                "RESTIC_REPOSITORY=" + repository.location, "RESTIC_PASSWORD=" + repository.password,
            ] + allowed.compactMap { name in repository.environment[name].map { "\(name)=\($0)" } }
            + Self.proxies.compactMap { name in getenv(name).map { "\(name)=\(String(cString: $0))" } }
        let server = try SFTPServer(repository.location)
        do throws(Errno) {
            try File.createFolders("\(cacheFolder)/tmp", mode: 0o700)
            if let file = try write(repository.authorities, "ca.pem", in: runFolder) { options += ["--cacert", file] }
            guard let server else { return }
            sshCommand = server.command(
                key: try write(repository.sshKey, "key", in: runFolder),
                knownHosts: try write(repository.knownHosts, "known_hosts", in: runFolder))
            // restic reads the option as a CSV field, and then splits it into words.
            options += ["--option", "sftp.command=" + sshCommand.map { "'\($0)'" }.joined(separator: " ")]
        } catch {
            remove()
            throw Failure(.internal, "cannot write restic's files in \(cacheFolder) and \(runFolder): \(error)")
        }
    }

    /// - Returns: the file's path; nil for an empty text.
    private mutating func write(_ text: String, _ name: String, in runFolder: String) throws(Errno) -> String? {
        if text.isEmpty { return nil }
        let path = folder ?? "\(runFolder)/\(Self.folderPrefix)\(CurrentProcess.pid)-\(UInt64.random(in: 0 ... .max))"
        folder = path
        try File.createFolders(path, mode: 0o700)
        // ssh refuses a key without a final newline.
        try File.replace("\(path)/\(name)", with: Array((text + "\n").utf8), mode: 0o600, isDurable: false)
        return "\(path)/\(name)"
    }

    func remove() { if let folder { try? File.removeTree(folder) } }

    static func removeLeftovers(in runFolder: String) {
        for name in (try? File.names(in: runFolder)) ?? []
        where name.hasPrefix(folderPrefix) && !name.hasPrefix("\(folderPrefix)\(CurrentProcess.pid)-") {
            try? File.removeTree("\(runFolder)/\(name)")
        }
    }
}

/// The server in `sftp:USER@HOST:PATH` or `sftp://USER@HOST:PORT/PATH`.
struct SFTPServer: Hashable {
    var user = ""
    var host: String
    var port: UInt16?

    /// - Returns: nil for another backend.
    init?(_ location: String) throws(Failure) {
        guard location.hasPrefix("sftp:") else { return nil }
        let isURL = location.hasPrefix("sftp://")
        var rest = isURL ? location.dropFirst(7).prefix { $0 != "/" } : location.dropFirst(5).prefix { $0 != ":" }
        if let at = rest.lastIndex(of: "@") { (user, rest) = (String(rest[..<at]), rest[at...].dropFirst()) }
        if let colon = rest.lastIndex(of: ":"), let number = UInt16(rest[colon...].dropFirst()) {
            (port, rest) = (number, rest[..<colon])
        }
        host = String(rest.filter { $0 != "[" && $0 != "]" })
        func isPlain(_ text: String, _ others: String) -> Bool {
            !text.hasPrefix("-")
                && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0)) }
        }
        guard !host.isEmpty, isPlain(host, "._-:"), isPlain(user, "._-@") else {
            throw Failure(
                .invalidArgument,
                "an SFTP location is sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH, without a password: use --identity"
            )
        }
    }

    /// restic 0.14 can pass no options to ssh, only replace its command.
    func command(key: String?, knownHosts: String?) -> [String] {
        var words = ["ssh", "-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=yes", "-o", "ServerAliveInterval=60"]
        if let key { words += ["-i", key, "-o", "IdentitiesOnly=yes"] }
        if let knownHosts {
            words += ["-o", "UserKnownHostsFile=\(knownHosts)", "-o", "GlobalKnownHostsFile=/dev/null"]
        }
        if let port { words += ["-p", "\(port)"] }
        if !user.isEmpty { words += ["-l", user] }
        return words + [host, "-s", "sftp"]
    }
}

extension BackupRepository {
    /// Validates a user's input before restic sees it.
    ///
    /// - Parameter usesMachineRole: allows cloud storage without credentials.
    public func check(usesMachineRole: Bool) throws(Failure) {
        func refuse(_ text: String) -> Failure { Failure(.invalidArgument, "the repository \(name): \(text)") }
        guard let backend = StorageBackend(location: location) else {
            let prefixes = StorageBackend.allCases.dropFirst().map { "\($0.rawValue):" }.joined(separator: " ")
            throw refuse("a location is an absolute path, or begins with one of \(prefixes)")
        }
        if ([location, password] + environment.values).contains(where: { $0.utf8.contains(0) }) {
            throw refuse("its location or a credential contains a zero byte")
        }
        if let unknown = environment.keys.filter({ !backend.variables.contains($0) }).min() {
            let known = backend.variables.isEmpty ? "none" : backend.variables.joined(separator: ", ")
            throw refuse("\(unknown) is not a variable of this storage, which takes \(known)")
        }
        if try SFTPServer(location) == nil, !sshKey.isEmpty || !knownHosts.isEmpty {
            throw refuse("an SSH key and known hosts apply only to sftp:")
        }
        if !authorities.isEmpty, backend == .local || backend == .sftp {
            throw refuse("this storage uses no certificates")
        }
        if usesMachineRole, backend.credentials.isEmpty { throw refuse("this storage has no machine roles") }
        let hasCredentials = backend.credentials.contains { $0.allSatisfy { environment[$0]?.isEmpty == false } }
        guard hasCredentials || usesMachineRole || backend.credentials.isEmpty else {
            let names = backend.credentials.map { $0.joined(separator: " and ") }.joined(separator: " or ")
            throw refuse("set \(names), or add it with --machine-role to use each node's cloud role")
        }
    }
}
