import ClusterModel
package import Compose
import DockerSchema
import Dockerfile
import SwarmClient

/// Builds the images of a stack's `build` sections.
struct StackBuilder {
    let plan: StackPlan
    let policy: DeploymentPolicy
    let engine: EngineClient
    let reporter: DeploymentReporter

    /// Builds missing images before the cluster is changed.
    ///
    /// - Returns: the plan with their digests, so that all tasks run exactly the image that was built.
    func build(among objects: StackObjects) async throws -> StackPlan {
        var plan = plan
        // Several services may share an image.
        var pinned: [String: (image: String, platform: Platform)] = [:]
        var builders: [String: ServicePlan] = [:]
        var targets = try await ArchitectureSurvey(plan: plan, policy: policy, engine: engine).targets(among: objects)
        var finished: Set<String> = []
        var shown: [BuildDefinition] = []
        for index in plan.buildOrder {
            let service = plan.services[index]
            defer { finished.insert(service.key) }
            let image = service.spec.task.container.image
            guard let build = service.build else { continue }
            if let first = builders[image], first.build?.makesSameImage(as: build) == false {
                engine.output.warning(
                    "services \(first.key) and \(service.key) have different builds of \(image), and both run "
                        + "the same image: give each build its own image name")
            }
            builders[image] = builders[image] ?? service
            if pinned[image] == nil {
                let isOfCluster = !RegistryAccount.namesRegistry(image)
                var builder = engine
                if try await isDue(build, image) {
                    let resolved = try plan.resolvingServices(in: build, finished: finished)
                    // Services with the same `build` and no `image` each get a name for what the cache already has.
                    let isQuiet =
                        policy.wait.quiet || !build.ignoresCache && shown.contains(where: resolved.makesSameImage)
                    builder = try await run(resolved, of: image, on: try targets[image]?.builder(), isQuiet: isQuiet)
                    shown.append(resolved)
                } else {
                    // No build is due, but push a local image that names no registry: other nodes may lack it.
                    guard isOfCluster, await has("images", image, []) else { continue }
                    targets[image]?.needs.removeAll(where: \.isOfBuild)
                }
                try targets[image]?.check(
                    try await builder.get(["images", image, "json"], as: Docker.Image.self).Architecture)
                if isOfCluster {
                    try await builder.pushToCluster(image)
                    if builder.node != nil { try await refreshLocalImage(image) }
                } else {
                    try await builder.push(image, policy.registry, isQuiet: true)
                }
                pinned[image] = try await builder.pin(image)
            }
            if let (name, platform) = pinned[image] { plan.services[index].spec.task.run(name, on: platform) }
        }
        return plan
    }

    /// - Parameter manager: nil for the client's own.
    /// - Returns: a client for the manager that has the image.
    private func run(_ build: BuildDefinition, of image: String, on manager: BuildTarget.Machine?, isQuiet: Bool)
        async throws
        -> EngineClient
    {
        var job = try BuildJob(build, image: image, architecture: manager?.architecture, engine.output)
        job.stack = plan.name
        job.checkout = try plan.checkout.map { try Checkout($0) }
        var builder = engine
        if let manager, !manager.isOwn {
            reporter.say("Building \(image) on \(manager.hostname), for \(manager.architecture)")
            builder.node = manager.id
        } else {
            reporter.say("Building \(image)")
        }
        reporter.recorder.mark(.build, image, .running)
        reporter.recorder.releaseTurn()
        // The build for a command is no deployment.
        if DeploymentRecorder.current != nil { try await reporter.recorder.report() }
        // A build may well succeed without its agents and limits, so their lack does not fail the deployment.
        for (id, source) in build.agents.sorted(by: { $0.key < $1.key }) {
            do {
                guard builder.node == nil else { throw CommandFailure("another node builds the image") }
                job.agents[id] = try BuildAgent.socket(for: source, builder)
            } catch let failure as CommandFailure {
                engine.output.warning("\(build.place): build.ssh \(id) is ignored: \(failure.message)")
            }
        }
        do {
            _ = try await job.run(builder, BuildView(isQuiet ? .quiet : .auto, to: engine.output))
        } catch let failure as CommandFailure where failure.httpStatus == 403 {
            if job.agents.isEmpty, job.ulimits.isEmpty { throw failure }
            engine.output.warning("\(build.place): building without build.ssh and build.ulimits: \(failure.message)")
            (job.agents, job.ulimits) = ([:], [])
            _ = try await job.run(builder, BuildView(isQuiet ? .quiet : .auto, to: engine.output))
        }
        reporter.recorder.mark(.build, image, .done)
        return builder
    }

    /// Replaces an earlier build on the client's own manager, which the next deployment would push again.
    private func refreshLocalImage(_ image: String) async throws {
        guard await has("images", image, []) else { return }
        let (repository, tag) = ImageText.split(image)
        let query = [("fromImage", repository), ("tag", tag == "<none>" ? "latest" : tag)]
        try await ProgressLines.print(
            try await engine.stream("POST", ["images", "create"], query), isQuiet: true, toError: true,
            to: engine.output)
    }

    /// Builds nothing.
    ///
    /// - Returns: also a note for each service whose image must be built or pushed first, by service name.
    func dryRun() async throws -> (plan: StackPlan, awaited: [String: String]) {
        var plan = plan
        var notes: [String: String] = [:]
        for index in plan.services.indices {
            let service = plan.services[index]
            let image = service.spec.task.container.image
            guard let build = service.build else { continue }
            if try await isDue(build, image) {
                notes[service.spec.name] = "\(image) is built first"
                continue
            }
            guard !RegistryAccount.namesRegistry(image), await has("images", image, []) else { continue }
            if let (name, platform) = try? await engine.pin(image) {
                plan.services[index].spec.task.run(name, on: platform)
            } else {
                notes[service.spec.name] = "\(image) is copied from this node to the cluster first"
            }
        }
        return (plan, notes)
    }

    private func isDue(_ build: BuildDefinition, _ image: String) async throws -> Bool {
        if build.isDue || policy.buildsAll { return true }
        let isHostless = !RegistryAccount.namesRegistry(image)
        if isHostless, await has("images", image, []) { return false }
        let question = ImageLookup.Question(image: image, headers: try policy.registry.ownHeaders(for: image))
        // Docker Hub may have an unrelated image of that name. It can only be ours if the user has an account there.
        let isOfCluster = isHostless && (question.headers.isEmpty || !image.contains("/"))
        switch await ImageLookup(engine: engine).answer(to: question, isOfCluster: isOfCluster) {
        case .found: return false
        // Nothing can be pushed to an unreachable registry. If this node has the image, others may have it too.
        case .silent: return await !has("images", image, [])
        case .denied, .missing, .refused: return true
        }
    }

    private func has(_ kind: String, _ image: String, _ headers: [(String, String)]) async -> Bool {
        (try? await engine.send("GET", [kind, image, "json"], headers: headers)) != nil
    }
}

extension BuildDefinition {
    /// Whether the two differ at most in their place in the files, their further tags, caches, agents and limits.
    package func makesSameImage(as other: BuildDefinition) -> Bool {
        var copy = self
        (copy.place, copy.tags, copy.isDue) = (other.place, other.tags, other.isDue)
        (copy.cacheSources, copy.cacheTargets) = (other.cacheSources, other.cacheTargets)
        (copy.agents, copy.ulimits) = (other.agents, other.ulimits)
        return copy == other
    }
}

extension TaskSpec {
    fileprivate mutating func run(_ image: String, on platform: Platform) {
        container.image = image
        if placement.platforms.isEmpty { placement.platforms = [platform] }
    }
}

extension BuildJob {
    /// Creates the job for a `build` section.
    ///
    /// - Parameter architecture: that of the manager that builds, if it is known.
    fileprivate init(_ build: BuildDefinition, image: String, architecture: String?, _ output: CommandOutput) throws {
        // The loader has made directory paths absolute.
        let isFolder = build.context.hasPrefix("/")
        self.init(context: isFolder ? .folder(build.context) : .remote(build.context))
        text = build.text
        isForDeployment = true
        if let file = build.dockerfile {
            if isFolder { dockerfile = UnixPath.joined(build.context, file) } else { options.dockerfile = file }
        }
        options.arguments = build.arguments
        options.labels = build.labels
        options.target = build.target
        options.platform = build.platforms.first ?? ""
        options.names = [image] + build.tags
        options.ignoresCache = build.ignoresCache
        (options.uncachedStages, options.allowsInsecure) = (build.uncachedStages, build.allowsInsecure)
        options.pulls = build.pulls
        if build.platforms.count > 1 {
            let own = build.platforms.first { platform in
                platform.split(separator: "/").contains { Platform.goName(ofArchitecture: String($0)) == architecture }
            }
            guard let own else {
                throw CommandFailure(
                    "\(build.place): build.platforms: an image is built for one platform: name only one")
            }
            output.warning("\(build.place): build.platforms: \(image) is built only for \(own)")
            options.platform = own
        }
        if let network = RunInstruction.Network(rawValue: build.network) {
            options.network = network
        } else {
            networkName = build.network
        }
        contexts = build.contexts
        options.contextNames = Set(contexts.keys)
        options.cacheSources = Self.caches(build.cacheSources, areTargets: false, at: build.place.description, output)
        options.cacheTargets = Self.caches(build.cacheTargets, areTargets: true, at: build.place.description, output)
        ulimits = build.ulimits.map { Docker.Ulimit(Name: $0.name, Soft: $0.soft, Hard: $0.hard) }
        secrets = build.secrets
        hosts = build.hosts
        sharedMemoryBytes = build.sharedMemoryBytes
    }

    /// By the specification, an unsupported cache must not prevent the build.
    private static func caches(_ texts: [String], areTargets: Bool, at place: String, _ output: CommandOutput)
        -> [CacheLocation]
    {
        var found: [CacheLocation] = []
        for text in texts {
            do { found += try CacheLocation.read(text, isTarget: areTargets) } catch {
                output.warning("\(place): a cache is ignored: \(error)")
            }
        }
        return found
    }
}
