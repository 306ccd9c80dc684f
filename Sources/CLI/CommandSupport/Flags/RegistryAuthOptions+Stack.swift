import ClusterModel
package import Compose
import DockerSchema
import FoundationEssentials
import Operations
package import StackClient
package import SwarmClient

extension RegistryAuthOptions {
    private var lacksRegistry: Bool { credentials.username != nil && authRegistry.isEmpty }

    /// See ``limited(to:built:_:)``.
    package func limited(to stack: KeptStack, _ engine: EngineClient) async throws -> RegistryAuthOptions {
        guard lacksRegistry else { return self }
        // The deployment prints the warnings of the files.
        var muted = engine
        muted.output = CommandOutput { _ in }
        return try await limited(to: try await stack.plan(muted).plan, engine)
    }

    /// See ``limited(to:built:_:)``.
    package func limited(to plan: StackPlan, _ engine: EngineClient) async throws -> RegistryAuthOptions {
        let built: [String] = plan.services.filter { $0.build != nil }.map { $0.spec.task.container.image }
        var images: [String] = plan.services.compactMap { $0.preDeploy?.image }
        for container in plan.services.map(\.spec.task.container) {
            images += [container.image] + container.startSteps.map(\.image).filter { !$0.isEmpty }
            for case .image(let name) in container.mounts.map(\.source) { images.append(name) }
        }
        return try await limited(to: images, built: built, engine)
    }

    /// These options with `--username` limited to the one registry that needs an account, if the images are at several
    /// and the user has named none.
    ///
    /// - Throws: ``CommandFailure`` if the account could be meant for more than one.
    package func limited(to images: [String], built: [String], _ engine: EngineClient) async throws
        -> RegistryAuthOptions
    {
        let pulled: [String] = withRegistryAuth ? Set(images).subtracting(built).sorted() : []
        let all = Self.registries(of: built + pulled)
        guard lacksRegistry, all.count > 1 else { return self }
        // A name without a slash is one of Docker Hub's public library, or exists only on the nodes.
        let questions = pulled.filter { $0.contains("/") }.map { ImageLookup.Question(image: $0, headers: []) }
        var closed: [String] = []
        var unanswered: [String] = []
        for (image, answer) in await ImageLookup(engine: engine).answers(to: questions) {
            switch answer {
            case .found: break
            // Some registries hide private images behind 404.
            case .denied, .missing: closed.append(image)
            case .refused, .silent: unanswered.append(image)
            }
        }
        // The managers have used their own logins for the lookups. Only an administrator may list those.
        let logins = (try? await engine.get(["registries"], as: [Docker.RegistryLogin].self)) ?? []
        let known = all.intersection(logins.filter { $0.Username == credentials.username }.map(\.Registry))
        let others = known.union(Self.registries(of: built.filter(RegistryAccount.namesRegistry) + unanswered))
        var chosen = others.union(Self.registries(of: closed))
        if chosen.count > 1 {
            let served = await readableByOtherLogins(closed, engine)
            let unserved = others.union(Self.registries(of: closed.filter { !served.contains($0) }))
            if !unserved.isEmpty { chosen = unserved }
        }
        guard chosen.count <= 1, unanswered.isEmpty else {
            throw CommandFailure(
                "the password was not sent, because it is unclear which registry the account of --username is for: name "
                    + "it with --auth-registry. The images are at \(all.sorted().joined(separator: " and "))")
        }
        var result = self
        result.authRegistry = chosen.sorted()
        if chosen.isEmpty {
            Console.warning(
                "no registry of the stack asks for the account of --username: name one with --auth-registry")
            result.credentials.username = nil
            result.withRegistryAuth = false
        }
        return result
    }

    private static func registries(of images: [String]) -> Set<String> { Set(images.map(RegistryAccount.registry)) }

    /// The images that an account of `docker login` can read, if its name is not that of `--username`.
    private func readableByOtherLogins(_ images: [String], _ engine: EngineClient) async -> Set<String> {
        let questions = images.compactMap { image -> ImageLookup.Question? in
            guard let login = try? RegistryAccount.find(for: image, environment: ProcessInfo.processInfo.environment),
                login.username != credentials.username, let header = try? login.header()
            else { return nil }
            return ImageLookup.Question(image: image, headers: [header])
        }
        let answers = await ImageLookup(engine: engine).answers(to: questions)
        return Set(answers.filter { if case .found = $0.value { true } else { false } }.keys)
    }
}
