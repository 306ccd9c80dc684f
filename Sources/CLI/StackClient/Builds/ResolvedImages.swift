import ClusterModel
import Compose
import Deploying
import DockerSchema
import SourceSchema
import SwarmClient

/// A plan whose images are pinned to their current digests, where their tags may have moved.
struct ResolvedImages {
    private(set) var plan: StackPlan
    /// By image name as written in the files, also for hooks.
    private(set) var pins: [String: PinnedImage]

    /// - Parameters:
    ///   - known: the pins of an earlier lookup.
    ///   - awaited: names of the services whose image must be built or pushed first, so that its digest is unknown.
    init(
        of survey: StackSurvey, known: [String: PinnedImage] = [:], awaited: Set<String> = [], _ engine: EngineClient,
        _ reporter: DeploymentReporter
    ) async throws {
        (plan, pins) = (survey.plan, known)
        let policy = survey.policy
        func isDue(_ service: ServicePlan) -> Bool {
            policy.resolution(for: service) == .always && !awaited.contains(service.spec.name)
        }
        // A commit's hook names a built image by its digest.
        for task in plan.services.map(\.spec.task) where !task.placement.platforms.isEmpty {
            let image = task.container.image
            pins[image] = PinnedImage(name: image, platforms: task.placement.platforms)
        }
        var questions: [String: ImageLookup.Question] = [:]
        for service in plan.services where isDue(service) {
            let existing = survey.objects.service(named: service.spec.name)
            for image in [service.spec.task.container.image, service.preDeploy?.image].compactMap({ $0 })
            where !image.contains("@") && questions[image] == nil {
                questions[image] = ImageLookup.Question(
                    image: image, headers: try policy.registry.headers(for: image), service: existing?.ID)
            }
        }
        let asked = questions.values.sorted { $0.image < $1.image }
        let notice = policy.wait.quiet ? nil : ImageLookup.notice(of: asked.map(\.image), to: engine.output)
        let answers = await withNotice(notice, after: CommandLimits.imageSilenceSeconds, to: engine.output) {
            await ImageLookup(engine: engine).answers(to: asked)
        }
        if let warning = ImageLookup.warning(of: answers) { engine.output.warning(warning) }
        for case (let image, .found(let pinned)) in answers { pins[image] = pinned }
        try await spareFailedImages(among: plan.services.filter(isDue), survey, engine, reporter)
        for index in plan.services.indices where isDue(plan.services[index]) {
            guard let image = pins[plan.services[index].spec.task.container.image] else { continue }
            plan.services[index].spec = plan.services[index].spec.running(image)
        }
        // A step that names another service's image gets its digest. Nodes resolve the task's own image.
        let images = plan.services.map(\.spec.task.container.image)
        for (index, own) in images.enumerated() {
            for (number, step) in plan.services[index].spec.task.container.startSteps.enumerated() {
                let image = ([own] + images).first { TaggedImage($0).isMeant(by: TaggedImage(step.image)) }
                if let image, image != own { plan.services[index].spec.task.container.startSteps[number].image = image }
            }
        }
    }

    /// A commit keeps the running digest of a tag whose update has failed. A user is warned, and gets the new one.
    private mutating func spareFailedImages(
        among services: [ServicePlan], _ survey: StackSurvey, _ engine: EngineClient, _ reporter: DeploymentReporter
    ) async throws {
        var moved: [String: (tag: String, running: String, found: String)] = [:]
        for spec in services.map(\.spec) {
            let tag = spec.task.container.image
            let existing = survey.objects.service(named: spec.name)
            guard let running = existing?.Spec.TaskTemplate?.ContainerSpec?.Image, let found = pins[tag]?.name,
                running.hasPrefix(tag + "@"), running != found
            else { continue }
            moved[spec.name] = (tag, running, found)
        }
        if moved.isEmpty { return }
        for row in try await engine.storedImageFindings(ofStack: plan.name) {
            guard let (tag, running, found) = moved[row.Name],
                row.Skipped == "database" || row.Skipped == "failed" && found == "\(tag)@\(row.NewerDigest ?? "")"
            else { continue }
            let failure = "an update of \(row.Name) to a newer \(tag) has failed"
            if survey.policy.origin == .user {
                engine.output.warning(
                    "\(failure), and this deployment takes that image without a backup. To keep the running one, "
                        + "name its version in the file, or add `--resolve-image changed`")
            } else {
                pins[tag]?.name = running
                reporter.say("Keeping the running image: \(failure)")
            }
        }
    }
}
