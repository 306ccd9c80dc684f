import ClusterModel
import Compose
import Deploying
import DockerSchema
import SwarmClient

/// A plan whose images are pinned to their current digests, where their tags may have moved, or else to the digests of
/// ``HeldImages``.
struct ResolvedImages {
    private(set) var plan: StackPlan
    /// By image name as written in the files, also for hooks.
    private(set) var pins: [String: PinnedImage]
    /// See ``HeldImages/notes``.
    let notes: [String]
    /// The images that their registries say they lack, or refuse to this user; sorted.
    let unavailable: [String]

    /// - Parameters:
    ///   - known: the pins of an earlier lookup.
    ///   - awaited: names of the services whose image must be built or pushed first, so that its digest is unknown.
    ///   - isPreview: whether to check the tags that the managers would resolve, too.
    init(
        of survey: StackSurvey, known: [String: PinnedImage] = [:], awaited: Set<String> = [], isPreview: Bool = false,
        _ engine: EngineClient
    ) async throws {
        plan = survey.plan
        pins = known
        let policy = survey.policy
        // A commit's hook names a built image by its digest.
        for task in plan.services.map(\.spec.task) where !task.placement.platforms.isEmpty {
            let image = task.container.image
            pins[image] = PinnedImage(name: image, platforms: task.placement.platforms)
        }
        var held = HeldImages(of: plan, policy, deployed: survey.deployed, volumeKeepers: survey.volumeKeepers)
        let services = plan.services.filter { !awaited.contains($0.spec.name) }
        let due = services.filter { policy.resolution(for: $0) == .always }
        let own = try Self.questions(about: due, survey) { _, _ in true }
        let left = try Self.questions(about: services.filter { policy.resolution(for: $0) == .changed }, survey) {
            own[$0] == nil && survey.isNew($0, in: $1) && (isPreview || !held.writers(of: $0).isEmpty)
        }
        let answers = await Self.answers(to: Array(own.values) + left.values, policy, engine)
        // The managers warn of the other faults when they resolve a tag.
        let relevant = answers.filter { own[$0.key] != nil || isPreview && $0.value.isUnavailable }
        unavailable = relevant.filter(\.value.isUnavailable).keys.sorted()
        if let warning = ImageLookup.warning(of: relevant) { engine.output.warning(warning) }
        for case (let image, .found(let pinned)) in answers where own[image] != nil { pins[image] = pinned }
        let deciding = answers.filter { own[$0.key] != nil || !held.writers(of: $0.key).isEmpty }
        try await held.choose(among: deciding, engine) { [running = held.running] tags in
            if !awaited.isEmpty { return true }
            return try await survey.changesMore(than: tags, among: running, engine)
        }
        notes = held.notes
        for image in answers.keys { pins[image] = held.image(for: image) ?? pins[image] }
        for (index, service) in plan.services.enumerated() where !awaited.contains(service.spec.name) {
            let written = service.spec.task.container.image
            let newest = policy.resolution(for: service) == .always ? pins[written] : nil
            guard let image = held.image(for: written, of: service.spec.name) ?? newest else { continue }
            plan.services[index].spec = service.spec.running(image)
        }
        pinStartSteps()
    }

    /// One question for each tag of the services and their hooks, by its name as written.
    private static func questions(
        about services: [ServicePlan], _ survey: StackSurvey, where isWanted: (String, ServicePlan) -> Bool
    ) throws -> [String: ImageLookup.Question] {
        var questions: [String: ImageLookup.Question] = [:]
        for service in services {
            let existing = survey.objects.service(named: service.spec.name)
            for image in [service.spec.task.container.image, service.preDeploy?.image].compactMap({ $0 })
            where !image.contains("@") && questions[image] == nil && isWanted(image, service) {
                questions[image] = ImageLookup.Question(
                    image: image, headers: try survey.policy.registry.headers(for: image), service: existing?.ID)
            }
        }
        return questions
    }

    private static func answers(
        to questions: [ImageLookup.Question], _ policy: DeploymentPolicy, _ engine: EngineClient
    )
        async -> [String: ImageLookup.Answer]
    {
        let asked = questions.sorted { $0.image < $1.image }
        let notice = policy.wait.quiet ? nil : ImageLookup.notice(of: asked.map(\.image), to: engine.output)
        return await withNotice(notice, after: CommandLimits.imageSilenceSeconds, to: engine.output) {
            await ImageLookup(engine: engine).answers(to: asked)
        }
    }

    /// Gives a step that names another service's image its digest. Nodes resolve the task's own image.
    private mutating func pinStartSteps() {
        let images = plan.services.map(\.spec.task.container.image)
        for (index, own) in images.enumerated() {
            for (number, step) in plan.services[index].spec.task.container.startSteps.enumerated() {
                let image = ([own] + images).first { TaggedImage($0).isMeant(by: TaggedImage(step.image)) }
                if let image, image != own { plan.services[index].spec.task.container.startSteps[number].image = image }
            }
        }
    }
}

extension StackSurvey {
    /// Whether the deployed service does not run the image under this very name, so that `changed` resolves it.
    fileprivate func isNew(_ image: String, in service: ServicePlan) -> Bool {
        guard let former = objects.service(named: service.spec.name)?.Spec else { return true }
        let running = former.TaskTemplate?.ContainerSpec?.Image ?? ""
        if running == image { return false }
        return former.Labels?[StackLabels.image] != image || !TaggedImage(running).isMeant(by: TaggedImage(image))
    }
}
