import Glibc
import LinuxSystem
import Operations
import StackClient
import SwarmClient

/// A bare repository, and the host's git to work on it. git runs without a shell, hooks, filters, prompts, or the
/// configuration of the machine and the account.
struct GitRepository: Sendable {
    /// An absolute path.
    let path: String
    /// The environment that git inherits. Only the daemon's has credentials.
    var inherited: [String: String] = [:]

    private static let folders = ["/usr/local/bin", "/usr/bin", "/bin"]
    private static let settings = [
        "core.hooksPath=/dev/null", "core.fsmonitor=false", "core.fsync=none", "credential.helper=", "gc.auto=0",
        "maintenance.auto=false", "fetch.unpackLimit=1",
    ]
    /// Checks out each file as it is stored, so that the listing's sizes and object names describe the checkout.
    private static let attributes = "* -text -ident -filter -working-tree-encoding\n"

    static var tooLarge: CommandFailure {
        var failure = CommandFailure(
            "the repository sends more than the limit of \(CommitLimits.packBytes >> 20) MiB: keep large files in "
                + "images or volumes")
        failure.isTooLarge = true
        return failure
    }

    private var packFolder: String { path + "/objects/pack" }

    /// Writes the files of an empty repository, which is faster than `git init`.
    func create(usesSHA256: Bool = false) throws {
        let format = usesSHA256 ? "1\n[extensions]\nobjectformat = sha256" : "0"
        do {
            for folder in ["objects/pack", "refs/heads", "info"] { try File.createFolders("\(path)/\(folder)") }
        } catch { throw CommandFailure("cannot create a repository in \(path): \(error)") }
        try write("config", "[core]\nbare = true\nrepositoryformatversion = \(format)\n")
        try write("info/attributes", GitRepository.attributes)
        try write("HEAD", "ref: refs/heads/main\n")
    }

    func write(_ name: String, _ text: String) throws {
        do { try File.replace("\(path)/\(name)", with: Array(text.utf8), isDurable: false) } catch {
            throw CommandFailure("cannot write \(path)/\(name): \(error)")
        }
    }

    /// The paths of all files of packs, complete or not.
    var packFiles: Set<String> { Set(((try? File.names(in: packFolder)) ?? []).map { "\(packFolder)/\($0)" }) }

    var packedBytes: Int {
        packFiles.reduce(0) { sum, file in
            var status = stat()
            return lstat(file, &status) == 0 ? sum + status.st_size : sum
        }
    }

    // MARK: Getting a commit

    /// Fetches the head of a branch, without its history.
    ///
    /// - Parameter depth: 2 adds the head's parents.
    /// - Throws: ``tooLarge``, or a ``CommandFailure`` with git's errors.
    func fetch(branch: String, from url: String, depth: Int = 1) async throws -> CommitFacts {
        // These characters would make a refspec of the name. git refuses all other invalid names.
        guard !branch.isEmpty, !branch.utf8.contains(where: { ":*\0".utf8.contains($0) }) else {
            throw CommandFailure("\(branch.debugDescription) is not the name of a branch")
        }
        try await run(
            [
                "fetch", "--quiet", "--depth=\(depth)", "--no-tags", "--no-recurse-submodules", "--", url,
                "refs/heads/\(branch)",
            ], isFetch: true)
        return try await facts(of: "FETCH_HEAD")
    }

    /// Stores the pack that a client sends.
    func receivePack(from input: Int32) async throws {
        do {
            try await run(
                ["index-pack", "--stdin", "--fix-thin", "--max-input-size=\(CommitLimits.packBytes)"], input: input)
        } catch let failure as CommandFailure where failure.message.contains("exceeds maximum allowed size") {
            throw GitRepository.tooLarge
        }
    }

    // MARK: Reading a commit

    /// - Parameter name: an object name, or `FETCH_HEAD`.
    func facts(of name: String) async throws -> CommitFacts {
        let output = try await run(["log", "-1", "--no-walk", "--format=%H%x00%an%x00%s%x00", name + "^{commit}", "--"])
        let fields = output.split(separator: 0, omittingEmptySubsequences: false).map {
            String(TerminalText.line(String(decoding: $0, as: UTF8.self)).prefix(CommitLimits.textCharacters))
        }
        guard fields.count > 3, CommitFacts.isID(fields[0]) else { throw CommandFailure("\(name) is not a commit") }
        return CommitFacts(id: fields[0], author: fields[1], subject: fields[2])
    }

    /// Also false if the repository lacks one of them.
    func isAncestor(_ older: String, of newer: String) async -> Bool {
        guard CommitFacts.isID(older), CommitFacts.isID(newer) else { return false }
        return (try? await run(["merge-base", "--is-ancestor", older, newer])) != nil
    }

    /// Whether the commit has the same files as its first parent. Also false if the repository lacks that.
    func isEmpty(_ commit: String) async -> Bool {
        (try? await run(["diff-tree", "--quiet", commit + "^", commit, "--"])) != nil
    }

    /// Checks the commit against the limits, then writes its files into a new folder.
    func checkOut(_ commit: String, to folder: String) async throws -> CommitTree {
        let tree = try CommitTree(
            listing: try await run(
                ["ls-tree", "-r", "-t", "-l", "-z", commit], limit: (CommitLimits.listingBytes, CommitTree.tooMany)))
        // Files keep their modes in images, whose programs may run as any user.
        umask(0o022)
        do { try File.createFolders(folder) } catch { throw CommandFailure("cannot create \(folder): \(error)") }
        try await run(
            ["read-tree", "--reset", "-u", commit],
            variables: ["GIT_WORK_TREE": folder, "GIT_INDEX_FILE": folder + ".index"])
        return tree
    }

    // MARK: Running git

    private func environment(adding variables: [String: String]) -> [String] {
        let fixed = [
            "PATH": GitRepository.folders.joined(separator: ":"), "LC_ALL": "C", "GIT_DIR": path,
            "GIT_CONFIG_NOSYSTEM": "1", "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_ATTR_NOSYSTEM": "1",
            "GIT_TERMINAL_PROMPT": "0", "GIT_NO_REPLACE_OBJECTS": "1", "GIT_ALLOW_PROTOCOL": "http:https:git:ssh",
            // A small pack can hold an object of any size, which git would unpack in memory.
            "GIT_ALLOC_LIMIT": String(CommitLimits.checkoutBytes),
        ]
        var all = inherited.merging(fixed) { $1 }.merging(variables) { $1 }
        // The daemon may allow fewer transports, but no others.
        if let allowed = inherited["GIT_ALLOW_PROTOCOL"] {
            let known = allowed.split(separator: ":").filter { ["http", "https", "git", "ssh"].contains($0) }
            all["GIT_ALLOW_PROTOCOL"] = known.joined(separator: ":")
        }
        return all.map { "\($0.key)=\($0.value)" }
    }

    /// - Parameter limit: the most output, and the failure for more.
    /// - Returns: git's output.
    @discardableResult
    func run(
        _ arguments: [String], variables: [String: String] = [:], input: Int32? = nil, isFetch: Bool = false,
        limit: (bytes: Int, failure: CommandFailure)? = nil
    ) async throws -> [UInt8] {
        guard let program = GitRepository.folders.map({ $0 + "/git" }).first(where: File.exists) else {
            throw CommandFailure("git is not installed on this manager: install it, as with `apt install git`")
        }
        let name = "git \(arguments[0])"
        let bytes = CommitLimits.outputBytes
        let limit = limit ?? (bytes, CommandFailure("\(name) prints more than the limit of \(bytes) bytes"))
        let words = ["git", "-C", path] + GitRepository.settings.flatMap { ["-c", $0] } + arguments
        let environment = environment(adding: variables)
        return try await BlockingIO.run {
            let deadline = ContinuousClock.now + .seconds(CommitLimits.gitSeconds)
            return try GitRepository.output(of: program, words, environment, input: input, name: name) { count in
                if count > limit.bytes { return limit.failure }
                if isFetch, packedBytes > CommitLimits.packBytes { return GitRepository.tooLarge }
                if ContinuousClock.now < deadline { return nil }
                return CommandFailure("\(name) did not end within the limit of \(CommitLimits.gitSeconds) s")
            }
        }
    }

    /// Runs a program to its end.
    ///
    /// - Parameter excess: given the size of the output so far, returns the failure for which the program is killed.
    private static func output(
        of program: String, _ arguments: [String], _ environment: [String], input: Int32?, name: String,
        excess: (Int) -> CommandFailure?
    ) throws -> [UInt8] {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw CommandFailure("cannot run \(name): \(Errno.current)") }
        defer { close(ends[0]) }
        do {
            let errors = try File.inMemory(named: "errors", [])
            let process: Int32
            do {
                defer { close(ends[1]) }
                let null = try File.open("/dev/null", O_RDONLY)
                process = try ChildProcess.spawn(
                    try File.open(program, File.pathOnly), arguments: arguments, environment: environment,
                    descriptors: [input ?? null.number, ends[1], errors.number], isSessionLeader: true)
            }
            var output: [UInt8] = []
            var failure: CommandFailure?
            var isOpen = true
            while isOpen, failure == nil {
                if BlockingIO.wait(for: POLLIN, of: ends[0], milliseconds: CommitLimits.checkMilliseconds) {
                    let piece = BlockingIO.read(upTo: 1 << 16, from: ends[0])
                    output += piece ?? []
                    isOpen = piece != nil
                }
                failure = excess(output.count)
            }
            if failure != nil { kill(-process, SIGKILL) }
            let code = try ChildProcess.wait(process).exitCode
            if let failure { throw failure }
            if code == 0 { return output }
            let text = String(decoding: try errors.read(upTo: CommitLimits.outputBytes, at: 0), as: UTF8.self)
            let lines = text.split(whereSeparator: \.isNewline).prefix(CommitLimits.errorLines)
                .map { TerminalText.line(String($0.trimmingPrefix("fatal: "))) }
            throw CommandFailure(
                "\(name): " + (lines.isEmpty ? "it ended with \(code)" : lines.joined(separator: "; ")))
        } catch let error as Errno {
            throw CommandFailure("cannot run \(name): \(error)")
        }
    }
}
