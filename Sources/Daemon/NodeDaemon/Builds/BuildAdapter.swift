import ContainerFiles
import ContainerRuntime
import DockerSchema
import Dockerfile
import EnginePorts
import ImageBuild
import ImageStore
import LinuxSystem
import LocalContainers
import Logging
import Primitives
import Synchronization
import TaskLogs
import WorkerNode

/// The API's view of this node's builds.
final class BuildAdapter: BuildPort {
    private let opened = Mutex<ImageBuilder?>(nil)
    private let maker: ContainerMaker
    private let images: ImageAdapter
    private let keptLogs: KeptLogs
    private let events: EventHub
    private let log: Logger

    init(maker: ContainerMaker, images: ImageAdapter, keptLogs: KeptLogs, events: EventHub, log: Logger) {
        self.maker = maker
        self.images = images
        self.keptLogs = keptLogs
        self.events = events
        self.log = log
    }

    func set(_ builder: ImageBuilder) { opened.withLock { $0 = builder } }

    private func builder() throws(Failure) -> ImageBuilder {
        guard let builder = opened.withLock({ $0 }) else {
            throw Failure(.unavailable, "images cannot be built yet: swarmd is starting")
        }
        return builder
    }

    // MARK: Building

    func prepare(_ order: BuildOrder, _ body: UploadBody) async throws -> any ReadyBuild {
        let builder = try builder()
        var request = BuildRequest(options: order.options)
        request.confinement = order.confinement
        request.isForDeployment = order.isForDeployment
        let preface = UploadPreface()
        await images.makeRoom()
        var source: BuildSource
        do {
            source = try await builder.receive(order.hasPreface ? PrefacedBody(body: body, preface: preface) : body)
        } catch let failure as Failure where failure.code == .resourceExhausted {
            // The client's next attempt finds room.
            await images.makeRoom(isFull: true)
            throw failure
        }
        var given = GivenCredentials()
        given.accounts = BuildAdapter.accounts(order.accounts)
        var hasNames = false
        if order.hasPreface {
            let preface = try preface.decoded()
            try given.take(preface)
            // These are paths on this node, and a step would get whatever is there.
            if let confinement = order.confinement, !given.agents.isEmpty {
                throw confinement.refusal("only administrators pass a socket of the node as an ssh agent: use buildx")
            }
            hasNames = request.take(preface)
        }
        request.leavesOutOwnFiles = !order.hasPreface && order.remote == nil
        request.credentials = order.client.map { ClientCredentials(client: $0) } ?? given
        if let remote = order.remote {
            request.upload = source
            source = try await builder.fetch(remote, for: request)
            hasNames = false
        }
        do {
            let prepared = try await builder.prepare(request, source, hasNames: hasNames)
            let hidden: [String] = order.hiddenArguments.compactMap { order.options.arguments[$0] }
            return Ready(
                build: prepared,
                runner: BuildContainers(
                    maker: maker, host: order.host, labels: order.stepLabels, isConfined: order.confinement != nil,
                    log: log),
                events: events,
                kept: order.stack.map {
                    KeptBuildLog(stack: $0, image: order.options.names.first ?? "build", hiding: hidden, in: keptLogs)
                })
        } catch let error as DockerfileError {
            throw Failure(.invalidArgument, "dockerfile parse error: \(error)")
        }
    }

    private struct Ready: ReadyBuild {
        let build: PreparedBuild
        let runner: BuildContainers
        let events: EventHub
        let kept: KeptBuildLog?

        var plan: BuildPlan? { build.plan }

        func run(_ report: @escaping @Sendable (BuildEvent) -> Void) async throws -> (id: String, names: [String]) {
            do {
                let image = try await build.run(runner) { [kept] event in
                    kept?.add(BuildTranscript().text(of: event))
                    report(event)
                }
                await kept?.end(nil)
                // As in Docker, the events of a built image carry its id.
                publish("create", of: image.id, as: image.id)
                for name in image.names { publish("tag", of: image.id, as: name) }
                return (image.id, image.names)
            } catch {
                await kept?.end(error)
                guard let failure = error as? CommandFailed else { throw error }
                throw BuildCommandFailure(exitCode: failure.exitCode, description: failure.description)
            }
        }

        private func publish(_ action: String, of image: String, as name: String) {
            events.publish(
                NodeEvent(kind: "image", action: action, id: image, attributes: ["name": name], time: Clock.wallTime))
        }
    }

    /// Keys the accounts by registry host. Clients send host names or URLs, and the index URL for Docker Hub.
    private static func accounts(_ known: [String: APICredentials]) -> [String: ImageStore.RegistryCredentials] {
        var accounts: [String: ImageStore.RegistryCredentials] = [:]
        for (name, entry) in known.sorted(by: { $0.key < $1.key }) {
            guard let account = entry.forStore else { continue }
            let address = name.firstRange(of: "://").map { name[$0.upperBound...] } ?? name[...]
            let host = String(address.prefix { $0 != "/" })
            let registry = ["index.docker.io", "registry-1.docker.io"].contains(host) ? "docker.io" : host
            // The first entry wins: Docker Desktop stores extra tokens under the registry's URL, such as
            // …/v1/access-token.
            if accounts[registry] == nil { accounts[registry] = account }
        }
        return accounts
    }

    func files(of image: String) async throws -> ArchiveBody { try await builder().files(of: image) }

    // MARK: The cache

    func cacheRecords() async throws -> [BuildCacheRecord] {
        try await builder().entries()
    }

    func pruneCache(
        _ isWanted: @escaping @Sendable (BuildCacheRecord) -> Bool
    ) async throws -> (ids: [String], bytes: Int64) {
        try await builder().prune(isWanted)
    }

    /// The cache's layers and the containers share one directory.
    func diskFreeBytes() throws -> Int64 {
        let folder = maker.runtime.folder
        do throws(Errno) {
            return Int64(clamping: try DiskRoom(at: folder).freeBytes)
        } catch { throw Failure(.internal, "cannot read the free space of \(folder): \(error)") }
    }
}

/// Credentials that are requested from the client when a step needs them.
private struct ClientCredentials: BuildCredentials {
    let client: any BuildClient

    func secret(_ id: String) async throws -> [UInt8]? { try await client.secret(id) }
    func agent(_ id: String) async throws -> String? { try await client.agent(id) }

    func account(at registry: String) async throws -> ImageStore.RegistryCredentials? {
        try await client.account(at: registry)?.forStore
    }
}

extension GivenCredentials {
    fileprivate mutating func take(_ preface: Docker.BuildPreface) throws(Failure) {
        for (id, text) in preface.Secrets ?? [:] {
            guard let bytes = DockerJSON.bytes(base64: text) else {
                throw Failure(.invalidArgument, "Secrets.\(id): not base64")
            }
            secrets[id] = bytes
        }
        agents = preface.Agents ?? [:]
    }
}

extension BuildRequest {
    /// - Returns: whether the upload has several contexts.
    fileprivate mutating func take(_ preface: Docker.BuildPreface) -> Bool {
        if let text = preface.Dockerfile { dockerfile = (text, preface.DockerfileName ?? "Dockerfile") }
        for (name, address) in preface.Contexts ?? [:] {
            if address.hasPrefix(Docker.BuildPreface.uploadScheme) {
                contexts[name] = .uploaded(String(address.dropFirst(Docker.BuildPreface.uploadScheme.count)))
            } else if let (folder, reference) = LayoutAddress.parts(of: address) {
                contexts[name] = .layout(folder, reference: reference)
            } else if address.hasPrefix(Docker.BuildPreface.imageScheme) {
                contexts[name] = .image(String(address.dropFirst(Docker.BuildPreface.imageScheme.count)))
            } else {
                contexts[name] = .remote(address)
            }
        }
        return preface.HasNames ?? false
    }
}
