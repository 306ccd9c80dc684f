import AsyncHTTPClient
import ByteStreams
import Compose
package import DockerSchema
package import Dockerfile
import FoundationEssentials
import NIOCore
package import SwarmClient

/// The inputs and options of a build, on the client side.
package struct BuildJob {
    package enum Context: Hashable {
        case folder(String)
        /// A git repository, or the URL of an archive: the daemon fetches it.
        case remote(String)
        /// An archive on standard input.
        case input
        /// No files at all.
        case nothing
    }

    package var context: Context
    /// Absolute, or relative to the working directory; nil for the context's Dockerfile.
    package var dockerfile: String?
    /// The Dockerfile's content, if it does not come from a file.
    package var text: String?
    package var options = BuildOptions()
    /// By id.
    package var secrets: [String: [UInt8]] = [:]
    package var agents: [String: String] = [:]
    /// Named contexts: directories, git repositories, URLs, `docker-image://` or `oci-layout://` references.
    package var contexts: [String: String] = [:]
    /// `NAME:ADDRESS`
    package var hosts: [String] = []
    package var sharedMemoryBytes: Int64?
    package var ulimits: [Docker.Ulimit] = []
    /// An existing network for `RUN` commands, instead of that of ``options``.
    var networkName: String?
    /// Explicitly given accounts, by registry.
    package var accounts: [String: RegistryAccount] = [:]
    /// The bytes already read from standard input.
    package var readInput: [UInt8] = []
    /// Confines the folders and files that the build reads.
    var checkout: Checkout?
    /// `stack deploy` builds the image, so the collector may take it once no revision needs it.
    var isForDeployment = false
    /// The stack for which the node keeps the log.
    var stack: String?

    package init(context: Context) { self.context = context }

    /// Builds the image on the daemon's node.
    ///
    /// - Returns: the image's id.
    package func run(_ engine: EngineClient, _ view: BuildView) async throws -> String {
        var view = view
        var (preface, archive) = try upload()
        preface.Contexts = archive.contexts
        let line = try DockerJSON.encode(preface) + [UInt8(ascii: "\n")]
        let body = PrefacedArchive(line: line, archive: archive)
        let answer = try await engine.stream(
            "POST", ["build"], try query(),
            headers: [("Content-Type", Docker.BuildPreface.contentType)] + RegistryAccount.headersForBuilds(accounts),
            body: .stream(body, length: .unknown))
        var id: String?
        var lines = JSONLines()
        for try await piece in answer {
            for bytes in lines.add(piece.readableBytesView) {
                let line = try DockerJSON.decode(Docker.BuildLine.self, answer: bytes)
                if let error = line.error {
                    view.end()
                    guard let stack, checkout != nil else { throw CommandFailure(error) }
                    throw CommandFailure("\(error)\n`swarmctl stack logs --builds \(stack)` shows the whole log")
                }
                if case .result(let result) = line.aux { id = result.ID }
                if let step = line.step { view.show(step) }
            }
        }
        view.end()
        guard let id else {
            throw CommandFailure("the connection to the daemon was lost before the build was complete: build again")
        }
        return id
    }

    /// This machine's platform, for which a Dockerfile is checked.
    package static var platform: BuildPlatform {
        #if arch(arm64)
            BuildPlatform(os: "linux", architecture: "arm64")
        #else
            BuildPlatform(os: "linux", architecture: "amd64")
        #endif
    }

    // MARK: Request

    private func query() throws -> [(String, String)] {
        var query = [("steps", "1")]
        func add(_ name: String, _ value: String?) { if let value, !value.isEmpty { query.append((name, value)) } }
        if !options.arguments.isEmpty { add("buildargs", try DockerJSON.text(options.arguments)) }
        if !options.labels.isEmpty { add("labels", try DockerJSON.text(options.labels)) }
        for name in options.names { add("t", name) }
        add("target", options.target)
        add("platform", options.platform)
        add("networkmode", options.network == .standard ? networkName : options.network.rawValue)
        add("nocache", options.ignoresCache ? "1" : nil)
        for stage in options.uncachedStages where !options.ignoresCache { add("nocachefilter", stage) }
        add("insecure", options.allowsInsecure ? "1" : nil)
        add("deployment", isForDeployment ? "1" : nil)
        add("stack", stack)
        let hidden = options.arguments.filter { HiddenValues.masked($0.value) != $0.value }
        add("hiddenargs", hidden.keys.sorted().joined(separator: ","))
        add("pull", options.pulls ? "1" : nil)
        add("dockerfile", options.dockerfile == "Dockerfile" ? nil : options.dockerfile)
        let (sources, targets) = (options.cacheSources.map(\.text), options.cacheTargets.map(\.text))
        if !sources.isEmpty { add("cachefrom", try DockerJSON.text(sources)) }
        if !targets.isEmpty { add("cacheto", try DockerJSON.text(targets)) }
        for host in hosts { add("extrahosts", host) }
        add("shmsize", sharedMemoryBytes.map(String.init))
        if !ulimits.isEmpty { add("ulimits", try DockerJSON.text(ulimits)) }
        if case .remote(let address) = context { add("remote", address) }
        return query
    }

    private func upload() throws -> (Docker.BuildPreface, ContextArchive) {
        var preface = Docker.BuildPreface()
        preface.Secrets = secrets.mapValues { DockerJSON.base64($0) }
        preface.Agents = agents
        let file = try dockerfileText()
        preface.Dockerfile = file?.text
        preface.DockerfileName = file?.name
        var archive = ContextArchive()
        switch context {
        case .folder(let path):
            preface.HasNames = true
            archive.add(try resolved(path), as: ContextArchive.mainName, try ignoreRules(file?.path, in: path))
        case .nothing: preface.HasNames = true
        case .input: archive.input = readInput
        case .remote: break
        }
        for (name, address) in contexts.sorted(by: { $0.key < $1.key }) {
            let layout = LayoutAddress.parts(of: address)
            guard layout != nil || BuildJob.isFolder(address) else {
                archive.contexts[name] = address
                continue
            }
            guard context != .input else {
                throw CommandFailure(
                    "--build-context \(name): a folder cannot be added to a context on standard input")
            }
            let place = "\(ContextArchive.othersName)/\(archive.contexts.count)"
            if let layout {
                archive.add(try resolved(layout.folder), as: place, IgnoreRules())
                archive.contexts[name] = "\(LayoutAddress.scheme)\(place)@\(layout.reference)"
                continue
            }
            archive.add(try resolved(address), as: place, try ignoreRules(nil, in: address))
            archive.contexts[name] = Docker.BuildPreface.uploadScheme + place
        }
        return (preface, archive)
    }

    private func resolved(_ folder: String) throws -> String {
        do { return try checkout.resolve(folder) } catch {
            throw CommandFailure("cannot read the build context \(shown(folder)): \(error)")
        }
    }

    private func shown(_ path: String) -> String { checkout?.shown(path) ?? path }

    package static func isFolder(_ address: String) -> Bool {
        !address.contains("://") && GitAddress(address, allowsShort: true) == nil
    }

    /// Returns nil if the daemon reads the Dockerfile from the context.
    package func dockerfileText() throws -> (text: String, name: String, path: String?)? {
        if let text { return (text, dockerfile ?? "Dockerfile", nil) }
        guard case .folder(let folder) = context else { return nil }
        let path = dockerfile ?? BuildJob.dockerfile(in: folder)
        do {
            let bytes = try checkout.bytes(path, limit: DockerfileLimits.fileBytes)
            return (String(decoding: bytes, as: UTF8.self), shown(path), path)
        } catch { throw CommandFailure("cannot read \(shown(path)): \(error)") }
    }

    private static func dockerfile(in folder: String) -> String {
        let usual = folder == "." ? "Dockerfile" : "\(folder)/Dockerfile"
        let small = folder == "." ? "dockerfile" : "\(folder)/dockerfile"
        let manager = FileManager.default
        return !manager.fileExists(atPath: usual) && manager.fileExists(atPath: small) ? small : usual
    }

    /// Reads the Dockerfile's own `.dockerignore` file, or else the context's.
    private func ignoreRules(_ dockerfile: String?, in folder: String) throws -> IgnoreRules {
        for path in [dockerfile.map { $0 + ".dockerignore" }, "\(folder)/.dockerignore"].compactMap(\.self) {
            let bytes: [UInt8]
            do { bytes = try checkout.bytes(path, limit: DockerfileLimits.fileBytes) } catch {
                if case .other = error, checkout == nil { continue }
                if error == .isMissing || error == .isFolder { continue }
                throw CommandFailure("cannot read \(shown(path)): \(error)")
            }
            do {
                return try IgnoreRules(String(decoding: bytes, as: UTF8.self), file: path)
            } catch { throw CommandFailure("\(error)") }
        }
        return IgnoreRules()
    }
}
