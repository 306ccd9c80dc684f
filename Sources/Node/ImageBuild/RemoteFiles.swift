import AsyncHTTPClient
import ConnectionFaults
import ContainerFiles
import ContainerRuntime
import Dockerfile
import FoundationEssentials
import Glibc
import ImageStore
import LinuxSystem
import NIOCore
import NIOHTTP1
import Primitives

/// Fetches URLs and Git repositories for ADD and for remote contexts.
struct RemoteFiles: Sendable {
    let workspace: Workspace
    let files: ContainerFiles
    /// The build arguments, which may include proxy settings.
    let environment: [String: String]
    var credentials: any BuildCredentials = GivenCredentials()

    /// Build arguments take precedence over the daemon's environment.
    private func variable(_ name: String) -> String? {
        environment[name] ?? getenv(name).map { String(cString: $0) }
    }

    // MARK: Contexts

    /// Fetches a Git repository, an archive with any compression, or a single Dockerfile.
    ///
    /// - Returns: the commit time or the file's modification time, in seconds since 1970.
    func fetchContext(_ address: String, into source: BuildSource) async throws -> Int {
        if let git = GitAddress(address, allowsShort: true) {
            let place = workspace.newPlace()
            let keepsGitFolder =
                environment["BUILDKIT_CONTEXT_KEEP_GIT_DIR"].map { ["1", "true"].contains($0) } ?? false
            let state = try await checkOut(git, to: place, keepsGitFolder: git.keepsGitFolder ?? keepsGitFolder)
            let folder = try Workspace.folder(git.folder, in: place)
            try ContainerRuntime.attempt("take \(folder)") { () throws(Errno) in
                if rename(folder, source.upload) == -1 { throw Errno.current }
            }
            return state.seconds
        }
        guard address.hasPrefix("http://") || address.hasPrefix("https://") else {
            throw Failure(.invalidArgument, "the context \"\(address)\" is neither a Git repository nor a URL")
        }
        let place = workspace.newPlace()
        let name = try await download(address, to: place, checksum: nil)
        // The download has the server's modification time, if it sent one.
        var status = stat()
        _ = lstat("\(place)/\(name)", &status)
        let file = try await files.select([FileChoice(literal: "/" + name)], in: workspace.tree(address, of: [place]))
        // Files of a context are owned by root, regardless of the archive.
        let root = CopyDestination(path: "/", isFolder: true, owner: "0:0")
        if try await !files.unpack("/" + name, of: file, to: root, in: source.uploadTree) {
            try await files.copy(file, to: CopyDestination(path: "/Dockerfile", isFolder: false), in: source.uploadTree)
        }
        return status.st_mtim.tv_sec
    }

    // MARK: HTTP

    /// The file name in a URL; nil if it has none.
    static func fileName(of address: String) -> String? {
        let path = address.prefix { $0 != "?" && $0 != "#" }
        guard let last = path.split(separator: "/").dropFirst(2).last, !path.hasSuffix("/") else { return nil }
        let name = String(last).withoutPercentEscapes
        return name.isEmpty || name == "." || name == ".." || name.contains("/") || name.contains("\0") ? nil : name
    }

    /// - Parameters:
    ///   - checksum: `sha256:…`
    ///   - mayBeUnnamed: accepts a URL without a file name, because the destination supplies one.
    /// - Returns: the name of the downloaded file within `folder`.
    func download(
        _ address: String, to folder: String, checksum: String?, mayBeUnnamed: Bool = true
    ) async throws -> String {
        guard let name = RemoteFiles.fileName(of: address) ?? (mayBeUnnamed ? "download" : nil) else {
            throw Failure(
                .invalidArgument, "\(address): no file name can be determined from it: copy it to one, as /index.html")
        }
        var configuration = HTTPClient.Configuration()
        configuration.timeout.connect = .seconds(ImageBuildLimits.connectSeconds)
        configuration.timeout.read = .seconds(ImageBuildLimits.idleSeconds)
        if let proxy = try ProxySettings(environment: variable).server(for: address) {
            configuration.proxy = .server(
                host: proxy.host, port: proxy.port,
                authorization: proxy.account.map { .basic(username: $0.username, password: $0.password) })
        }
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        do {
            try await download(address, to: "\(folder)/\(name)", in: folder, checksum, client)
            try await client.shutdown()
            return name
        } catch {
            try? await client.shutdown()
            throw error as? Failure ?? Failure(.unavailable, "cannot download \(address): \(ConnectionFault(error))")
        }
    }

    private func download(
        _ address: String, to path: String, in folder: String, _ checksum: String?, _ client: HTTPClient
    ) async throws {
        var request = HTTPClientRequest(url: address)
        // Some servers, such as GitHub's API, reject requests without a user agent.
        request.headers.add(name: "User-Agent", value: "swarm")
        let authorization = try await credentials.authorization(forDownload: address)
        if let authorization { request.headers.add(name: "Authorization", value: authorization) }
        let response = try await client.execute(request, timeout: .minutes(ImageBuildLimits.downloadMinutes))
        guard response.status == .ok else {
            let host = RemoteAddress.hosts(of: address).last ?? "HOST"
            let advice = response.status == .unauthorized && authorization == nil
            throw Failure(
                .notFound,
                "cannot download \(address): it answers \(response.status)"
                    + (advice ? "; give the build a secret HTTP_AUTH_TOKEN_\(host)" : ""))
        }
        let file = try ContainerRuntime.attempt("write \(path)") { () throws(Errno) in
            try File.createFolders(folder)
            return SharedDescriptor(try File.open(path, O_WRONLY | O_CREAT | O_TRUNC, mode: 0o600))
        }
        func write(_ bytes: ByteBuffer) async throws {
            try await OwnThread.run("download") { try file.descriptor.write(all: bytes.readableBytesView) }
        }
        var hasher = ContentHasher()
        var count: Int64 = 0
        var waiting = ByteBuffer()
        for try await piece in response.body {
            piece.withUnsafeReadableBytes { hasher.update($0) }
            count += Int64(piece.readableBytes)
            guard count <= ImageBuildLimits.downloadBytes else {
                throw Failure(.resourceExhausted, "\(address) has more than \(ImageBuildLimits.downloadBytes) bytes")
            }
            waiting.writeImmutableBuffer(piece)
            guard waiting.readableBytes >= ImageBuildLimits.writtenBytes else { continue }
            try await write(waiting)
            waiting.clear()
        }
        try await write(waiting)
        let digest = hasher.finish()
        if let checksum, digest.description != checksum {
            throw Failure(.dataLoss, "\(address) has the digest \(digest), not \(checksum)")
        }
        guard let text = response.headers.first(name: "Last-Modified"), let time = RemoteFiles.time(text) else {
            return
        }
        // Use the server's time, so that downloading the file again gives the same layer.
        _ = utimensat(AT_FDCWD, path, [time, time], 0)
    }

    /// Parses an HTTP date, such as `Wed, 21 Oct 2015 07:28:00 GMT`.
    private static func time(_ text: String) -> timespec? {
        let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
        let words = text.split(separator: " ")
        guard words.count == 6, let month = months.firstIndex(of: String(words[2])) else { return nil }
        let date = "\(words[3])-\(month < 9 ? "0" : "")\(month + 1)-\(words[1])T\(words[4])Z"
        guard let time = Timestamp(rfc3339: date) else { return nil }
        return timespec(tv_sec: Int(time.nanoseconds / 1_000_000_000), tv_nsec: 0)
    }

    // MARK: git

    /// - Returns: the checked-out commit, and its time in seconds since 1970.
    func checkOut(
        _ address: GitAddress, to folder: String, keepsGitFolder: Bool
    ) async throws -> (commit: String, seconds: Int) {
        if let option = address.unknownOption {
            throw Failure(
                .invalidArgument,
                "\(address.remote): unknown option \(option): there are ref, tag, branch, commit, subdir, submodules, keep-git-dir, "
                    + "mtime=commit and fetch-by-commit")
        }
        try ContainerRuntime.attempt("make \(folder)") { () throws(Errno) in try File.createFolders(folder) }
        let isWeb = ["http://", "https://"].contains(where: address.remote.hasPrefix)
        let git = GitProgram(
            folder: folder, home: workspace.newPlace(), variable: variable, remote: address.remote,
            authorization: isWeb ? try await credentials.authorization(forRepository: address.remote) : nil,
            agent: isWeb ? nil : try await credentials.agent("default"))
        try await git.run("init", "--quiet", "--template=", ".")
        let reference = address.reference ?? "HEAD"
        guard !reference.hasPrefix("-") else {
            throw Failure(.invalidArgument, "\(address.remote) has nothing that is called \(reference)")
        }
        do {
            try await git.run("fetch", "--quiet", "--depth=1", "--no-tags", "--", address.remote, reference)
            try await git.run("checkout", "--quiet", "FETCH_HEAD")
        } catch let failure as Failure where address.reference != nil {
            // Not every server can fetch by commit hash. Fetch everything, and resolve the reference locally.
            do {
                try await git.run(
                    "fetch", "--quiet", "--tags", "--", address.remote, "+refs/heads/*:refs/remotes/origin/*")
                try await git.run("checkout", "--quiet", "--detach", reference)
            } catch { throw failure }
        }
        if address.hasSubmodules {
            try await git.run("submodule", "--quiet", "update", "--init", "--recursive", "--depth=1")
        }
        let state = try await git.run("log", "-1", "--format=%H %ct").split(whereSeparator: \.isWhitespace)
        guard state.count == 2, let seconds = Int(state[1]) else {
            throw Failure(.internal, "git log \(address.remote): it has not said the commit")
        }
        let commit = String(state[0])
        if let wanted = address.checksum, !commit.hasPrefix(wanted) {
            throw Failure(.invalidArgument, "\(address.remote) is at the commit \(commit), not at \(wanted)")
        }
        if !keepsGitFolder {
            try await OwnThread.run("git") { try File.removeTree(folder + "/.git") }
        }
        if address.hasCommitTimes {
            try await OwnThread.run("git") {
                try RemoteFiles.setTimes(timespec(tv_sec: seconds, tv_nsec: 0), below: folder)
            }
        }
        return (commit, seconds)
    }

    /// Sets the times of a directory and everything in it, without following symlinks.
    private static func setTimes(_ time: timespec, below folder: String) throws(Errno) {
        for name in try File.names(in: folder) {
            let path = "\(folder)/\(name)"
            var status = stat()
            try checked(lstat(path, &status))
            if status.st_mode & S_IFMT == S_IFDIR { try setTimes(time, below: path) }
            try checked(utimensat(AT_FDCWD, path, [time, time], AT_SYMLINK_NOFOLLOW))
        }
        try checked(utimensat(AT_FDCWD, folder, [time, time], 0))
    }
}

/// The host's git, run without prompts and without system or user configuration.
private struct GitProgram {
    let folder: String
    let home: String
    let variable: (String) -> String?
    let remote: String
    /// Sent only to the remote's host.
    let authorization: String?
    let agent: String?

    private var variables: [String] {
        var variables = [
            "PATH=/usr/local/bin:/usr/bin:/bin", "HOME=\(home)", "GIT_TERMINAL_PROMPT=0", "GIT_CONFIG_NOSYSTEM=1",
            "GIT_ALLOW_PROTOCOL=http:https:git:ssh", "LC_ALL=C.UTF-8",
            "GIT_SSH_COMMAND=ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new "
                + "-o ConnectTimeout=\(ImageBuildLimits.connectSeconds) -o ServerAliveInterval=\(ImageBuildLimits.idleSeconds)",
            // Abort if the transfer stays below this many bytes per second for this long.
            "GIT_HTTP_LOW_SPEED_LIMIT=1", "GIT_HTTP_LOW_SPEED_TIME=\(ImageBuildLimits.idleSeconds)",
        ]
        for name in ["http_proxy", "https_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"] {
            if let value = variable(name) { variables.append("\(name)=\(value)") }
        }
        if let agent { variables.append("SSH_AUTH_SOCK=\(agent)") }
        if let authorization, let host = RemoteAddress.hosts(of: remote).first {
            let scheme = remote.prefix { $0 != ":" }
            variables += [
                "GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=http.\(scheme)://\(host)/.extraheader",
                "GIT_CONFIG_VALUE_0=Authorization: \(authorization)",
            ]
        }
        return variables
    }

    /// - Returns: git's output.
    /// - Throws: ``Failure`` with git's error message.
    @discardableResult
    func run(_ arguments: String...) async throws -> String {
        let child = RunningChild()
        let (code, output) = try await withTaskCancellationHandler {
            try await OwnThread.run("git") { [variables, folder] in
                try child.run("git", ["-C", folder] + arguments, variables)
            }
        } onCancel: {
            child.end()
        }
        try Task.checkCancellation()
        guard code == 0 else {
            let reason = output.split(separator: "\n").last.map(String.init) ?? "it ended with \(code)"
            throw Failure(.unavailable, "git \(arguments[0]) \(remote): \(reason)")
        }
        return output
    }
}
