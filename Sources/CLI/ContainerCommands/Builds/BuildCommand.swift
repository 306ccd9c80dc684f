import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import Dockerfile
import FoundationEssentials
import Glibc
import Primitives
import StackClient
import SwarmClient

struct BuildCommand: EngineCommand {
    static let configuration = CommandConfiguration(
        commandName: "build", abstract: "Build an image from a Dockerfile on this node",
        discussion: """
            The context is a folder, a Git repository, the URL of a tar archive, or - to read an archive or a Dockerfile from \
            standard input. Progress is printed to standard error.

            EXAMPLES
              swarmctl build -t shop/web:1 .
              swarmctl build --target test --build-arg GO=1.24 .
              swarmctl build --secret id=npm,src=$HOME/.npmrc -t web:1 .
              swarmctl build -t registry:5000/web:1 --push https://example.com/web.git#main
              swarmctl build --target binaries --output type=local,dest=bin .
              swarmctl build --check .      # only check the Dockerfile
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Name of the image: NAME[:TAG]; repeatable") var tag: [String] = []
    @Option(
        name: .shortAndLong,
        help: "Path of the Dockerfile, or - for standard input (default: Dockerfile in the context)") var file: String?
    @OptionGroup var content: BuildContentOptions
    @Flag(name: .shortAndLong, help: "Print only the image ID") var quiet = false
    @Option(help: "How to print progress") var progress = BuildView.Mode.auto
    @Option(
        name: .shortAndLong, help: "Write the result elsewhere: FOLDER, -, or type=local|tar|docker|oci|image,dest=PATH"
    )
    var output: [String] = []
    @Flag(help: "Push the image to the registry in its name; without one, to the cluster") var push = false
    @Option(help: "Write the image ID to this file") var iidfile: String?
    @Option(help: "Write the image's names and digests to this file (JSON)") var metadataFile: String?
    @Flag(help: "Check the Dockerfile for likely mistakes, without building") var check = false
    @OptionGroup var credentials: CredentialOptions
    /// `--load`, `--rm` and `--force-rm` have no effect: images always go to the node's store, and steps leave no
    /// containers.
    @Flag(help: .hidden) var load = false
    @Flag(help: .hidden) var rm = false
    @Flag(help: .hidden) var forceRm = false
    @Option(help: .hidden) var builder: String?
    @Option(help: .hidden) var attest: [String] = []
    @Argument(help: "Folder, Git repository, URL, or - for standard input") var context: String

    func validate() throws {
        let refused: [(String, Bool, String)] = [
            ("builder", builder != nil, "the image is built on the node of the daemon: choose that with --host"),
            ("attest", !attest.isEmpty, "attestations are not created"),
        ]
        if let (name, _, advice) = refused.first(where: \.1) {
            throw ValidationError("--\(name) is not supported: \(advice)")
        }
        if push, tag.isEmpty { throw ValidationError("--push needs the image's name: add --tag NAME") }
    }

    func run(_ engine: EngineClient) async throws {
        let outputs = try output.map { try BuildOutput($0) }
        var job = try job(engine)
        if check { return try report(try await checks(of: job, engine)) }
        let pushes = push || outputs.contains { $0.pushes }
        job.options.names += outputs.flatMap(\.names)
        guard !pushes || !job.options.names.isEmpty else {
            throw CommandFailure("cannot push an image without a name: add --tag NAME")
        }
        if let iidfile { BuildCommand.removeOldID(iidfile) }
        let view = BuildView(quiet ? .quiet : progress)
        let id = try await job.run(engine, view)
        if let iidfile {
            do { try Data(id.utf8).write(to: URL(fileURLWithPath: iidfile)) } catch {
                throw CommandFailure("the image \(id) is built, but its ID cannot be written to \(iidfile): \(error)")
            }
        }
        for output in outputs { try await output.write(id, job.options.names, engine) }
        // An export of files should leave no image, unless the same image already has a name.
        if job.options.names.isEmpty, !outputs.isEmpty, outputs.allSatisfy(\.isFiles),
            let image = try? await engine.get(["images", id, "json"], as: Docker.Image.self), image.RepoTags.isEmpty
        {
            _ = try? await engine.send("DELETE", ["images", id])
        }
        if pushes {
            for name in job.options.names { try await engine.push(name, credentials.choice, isQuiet: quiet) }
        }
        if let metadataFile { try await BuildMetadata.write(id, job.options.names, to: metadataFile, engine) }
        if quiet, !outputs.contains(where: \.takesStandardOutput) { Console.line(id) }
    }

    /// A failed build must not leave the ID of an earlier one. Devices and pipes are not removed.
    private static func removeOldID(_ path: String) {
        var status = stat()
        if lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG { unlink(path) }
    }

    // MARK: Build input

    private func job(_ engine: EngineClient) throws -> BuildJob {
        var job = BuildJob(context: try place())
        job.options = try content.options()
        job.options.names = tag
        job.secrets = try content.secrets()
        job.agents = try content.agents(engine)
        job.contexts = try FlagValue.pairs(content.buildContext)
        job.options.contextNames = Set(job.contexts.keys)
        try addAccounts(to: &job)
        job.hosts = content.addHost.map { text in
            // Docker accepts both `=` and `:`.
            text.firstIndex(of: "=").map { text[..<$0] + ":" + text[text.index(after: $0)...] } ?? text
        }
        job.sharedMemoryBytes = try content.shmSize.map { try FlagValue.bytes($0) }
        job.ulimits = try content.ulimit.map { try BuildContentOptions.ulimit($0) }
        switch (job.context, file) {
        case (.input, "-"): throw CommandFailure("standard input cannot be both the context and the Dockerfile")
        case (_, "-"): job.text = String(decoding: try input(), as: UTF8.self)
        case (.input, _): try readInput(&job)
        case (.remote, _): job.options.dockerfile = file ?? "Dockerfile"
        case (.folder, _), (.nothing, _): job.dockerfile = file
        }
        return job
    }

    /// The account of `--username` applies to the registries of the image names, or else to those of the caches. No
    /// other registry may receive it.
    private func addAccounts(to job: inout BuildJob) throws {
        guard credentials.username != nil else { return }
        let environment = ProcessInfo.processInfo.environment
        let options = job.options
        let caches = [options.cacheTargets, options.cacheSources].map { $0.compactMap(\.reference) }
        for image in ([options.names] + caches).first(where: { !$0.isEmpty }) ?? [] {
            let registry = RegistryAccount.registry(of: image)
            job.accounts[registry] = try credentials.choice.account(for: image, environment: environment)
        }
    }

    private func place() throws -> BuildJob.Context {
        if context == "-" { return .input }
        if FileManager.default.fileExists(atPath: context) { return .folder(context) }
        let isRemote = context.hasPrefix("http://") || context.hasPrefix("https://")
        guard isRemote || GitAddress(context, allowsShort: true) != nil else {
            throw CommandFailure(
                "the context \(context) is neither a folder on this machine nor a Git repository or URL")
        }
        return .remote(context)
    }

    private func input() throws -> [UInt8] { try InputFile.input(limit: DockerfileLimits.fileBytes) }

    /// Reads standard input, whose first bytes tell whether it is an archive or a plain Dockerfile.
    private func readInput(_ job: inout BuildJob) throws {
        let bytes = try ChunkReader.standardInput.read(upTo: CommandLimits.uploadPieceBytes)
        let isTar = bytes.count > 262 && bytes[257..<262].elementsEqual("ustar".utf8)
        let magics: [[UInt8]] = [
            [0x1f, 0x8b], Array("BZh".utf8), [0xfd, 0x37, 0x7a, 0x58, 0x5a], [0x28, 0xb5, 0x2f, 0xfd],
        ]
        if isTar || magics.contains(where: { bytes.starts(with: $0) }) {
            job.readInput = bytes
            job.options.dockerfile = file ?? "Dockerfile"
            return
        }
        guard file == nil else {
            throw CommandFailure("standard input must be a tar archive that contains \(file ?? "")")
        }
        job.context = .nothing
        job.text = String(decoding: bytes + (try input()), as: UTF8.self)
    }

    // MARK: Checks

    private func checks(of job: BuildJob, _ engine: EngineClient) async throws -> [DockerfileWarning] {
        guard let file = try job.dockerfileText() else {
            throw CommandFailure("--check needs a context on this machine, not a repository or URL")
        }
        do {
            let parsed = try ParsedDockerfile(file.text, name: file.name, checks: job.options.checks)
            let plan = try BuildPlan(parsed, job.options, platform: BuildJob.platform)
            var environments: [String: [String]] = [:]
            for name in plan.baseImages.subtracting(job.contexts.keys) {
                // A check pulls no images, and works without a node.
                let image = try? await engine.get(["images", name, "json"], as: Docker.Image.self)
                environments[name] = image?.Config.Env
            }
            return try plan.warnings(job.options, environments: environments)
        } catch { throw CommandFailure("\(error)") }
    }

    private func report(_ warnings: [DockerfileWarning]) throws {
        guard !warnings.isEmpty else { return Console.line("Check complete, no warnings found.") }
        for warning in warnings { Console.line("WARNING: \(warning)") }
        throw CommandFailure("the Dockerfile has \(warnings.count == 1 ? "1 warning" : "\(warnings.count) warnings")")
    }
}

extension BuildView.Mode: ExpressibleByArgument {}
