import ClusterModel
import Compose
import FoundationEssentials
import StackClient
package import SwarmClient

extension RegistryAuthOptions {
    /// These options with `--username` limited to the registries that need an account, if the stack uses several and the
    /// user has named none.
    func limited(to plan: StackPlan, _ engine: EngineClient) async -> RegistryAuthOptions {
        let built: [String] = plan.services.filter { $0.build != nil }.map { $0.spec.task.container.image }
        var images: [String] = plan.services.map { $0.spec.task.container.image }
        images += plan.services.compactMap { $0.preDeploy?.image }
        return await limited(to: images, built: built, engine)
    }

    package func limited(to images: [String], built: [String], _ engine: EngineClient) async -> RegistryAuthOptions {
        guard credentials.username != nil, authRegistry.isEmpty else { return self }
        func registries(_ images: [String]) -> Set<String> { Set(images.map { RegistryAccount.registry(of: $0) }) }
        let pulled: [String] = withRegistryAuth ? Set(images).subtracting(built).sorted() : []
        guard registries(built + pulled).count > 1 else { return self }
        // A name without a slash is one of Docker Hub's public library, or exists only on the nodes.
        let questions = pulled.filter { $0.contains("/") }.map { ImageLookup.Question(image: $0, headers: []) }
        var closed = built.filter { RegistryAccount.namesRegistry($0) }
        var unreadable: [String] = []
        for (image, answer) in await ImageLookup(engine: engine).answers(to: questions) {
            switch answer {
            case .found: break
            case .denied: closed.append(image)
            case .missing, .refused, .silent: unreadable.append(image)
            }
        }
        // Some registries hide private images behind 404, and some are reachable only for the workers.
        let noneAsks = closed.isEmpty
        if noneAsks { closed = unreadable }
        var chosen = registries(closed)
        if chosen.count != 1 || noneAsks {
            // Docker Hub also refuses the names of images that exist only on the nodes.
            chosen.remove(RegistryLogin.hub)
            let served = await readableByOtherLogins(closed.filter { pulled.contains($0) }, engine)
            let unserved = chosen.intersection(registries(closed.filter { !served.contains($0) }))
            if !unserved.isEmpty { chosen = unserved }
            let names = chosen.isEmpty ? "none of them" : chosen.sorted().joined(separator: " and ")
            Console.warning(
                "the stack uses several registries, and the account of --username goes to \(names): name its registry "
                    + "with --auth-registry")
        }
        var result = self
        result.authRegistry = chosen.sorted()
        if chosen.isEmpty { (result.credentials.username, result.withRegistryAuth) = (nil, false) }
        return result
    }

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
