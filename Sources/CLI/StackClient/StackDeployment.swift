import ClusterModel
package import Compose
package import DockerSchema
package import SwarmClient

/// Deploys a stack in phases, each a value that the next one takes: ``StagedFiles``, ``StackSurvey``,
/// ``DeploymentReview``, ``PreparedDeployment``, and the ``DeploymentOutcome`` of its ``Rollout``.
///
/// A phase that fails returns no value, so it notes what has to be undone in the ``DeploymentJournal``.
package struct StackDeployment: Sendable {
    package let plan: StackPlan
    private(set) var policy: DeploymentPolicy
    let engine: EngineClient
    let reporter: DeploymentReporter
    /// Nil unless it deploys the dependencies of a command.
    private let command: OneOffCommand.Preparation?

    package var notes: DeploymentNotes { reporter.notes }
    package var recorder: DeploymentRecorder { reporter.recorder }

    package init(_ files: StackPlan, _ policy: DeploymentPolicy, _ engine: EngineClient) {
        var plan = files
        plan.rollsBack = policy.onFailure == .rollback
        plan.runAwaitedServicesOnce()
        plan.labelDependencies()
        plan.labelFolder()
        (self.plan, self.policy, self.engine, command) = (plan, policy, engine, nil)
        reporter = DeploymentReporter(for: plan, isQuiet: policy.wait.quiet, engine)
    }

    /// The part of a command's deployment that starts its dependencies.
    init(partOf whole: StackDeployment, after command: OneOffCommand.Preparation) {
        (plan, self.command) = (command.files.plan, command)
        (policy, engine, reporter) = (whole.policy, whole.engine, whole.reporter)
    }

    /// Deploys, and waits for the services and their routes unless `--detach` is given.
    ///
    /// A caller that has made the recorder current also ends it.
    ///
    /// - Parameter confirm: is called with the stack's turn, before the first change.
    package func run(confirm: () async throws -> Void = {}) async -> DeploymentOutcome {
        var journal = DeploymentJournal(plan, policy, notes)
        if let command { (journal.created, journal.scope.bystanders) = (command.created, command.bystanders) }
        if DeploymentRecorder.current === recorder { return await runPhases(&journal, confirm) }
        // They were printed when the files were read.
        for line in WarningSummary.lines(plan.earlyWarnings) { recorder.warn(line) }
        let outcome = await EngineClient.$record.withValue(recorder) { await runPhases(&journal, confirm) }
        if outcome.failure?.disconnection != nil, journal.rollsBack, recorder.view != nil { notes.leaveToLeader() }
        await recorder.end(outcome, detaches: !journal.scope.isWatched(policy.wait) && outcome.failure == nil)
        // With `--detach`, a hook that waits for its data is no more a failure than a service that does.
        if policy.wait.detach, let failure = outcome.failure, failure.awaitsChoice, failure.isLeftToLeader {
            engine.output.warning(failure.message)
            return .succeeded
        }
        return outcome
    }

    private func runPhases(_ journal: inout DeploymentJournal, _ confirm: () async throws -> Void) async
        -> DeploymentOutcome
    {
        let beginning = ContinuousClock.now
        do {
            recorder.continueAttempt(from: policy.continuedRevision)
            try await turn.take(&journal)
            let (files, binds) = try await stage()
            let survey = try await surveyAfterOtherHooks(files)
            try PlanSize(survey).check()
            try await confirm()
            let review = try await DeploymentReview(approving: survey, files, engine)
            let prepared = try await prepare(survey, review, files, &journal)
            var rollout = Rollout(prepared, binds: binds, engine, reporter)
            return await rollout.run(&journal, since: beginning)
        } catch { return await verdict.outcome(of: error, &journal) }
    }

    private func stage() async throws -> (files: StagedFiles, binds: MissingBindWatch) {
        if let files = command?.files {
            let binds = try await MissingBindWatch(for: files.plan, policy.wait, engine)
            return (files, binds)
        }
        let folders = try await PlacedFolders(plan, policy, engine)
        let binds = try await MissingBindWatch(for: folders.plan, policy.wait, engine)
        let files = try await StagedFiles(packing: folders, engine)
        return (files, binds)
    }

    private func surveyAfterOtherHooks(_ files: StagedFiles) async throws -> StackSurvey {
        let bystanders = command?.bystanders ?? []
        var survey = try await StackSurvey(files.plan, policy, engine, ignoring: bystanders)
        while survey.deployed.contains(where: \.isPreDeploy) {
            try await engine.awaitHookJobs(ofStack: plan.name, policy.wait)
            survey = try await StackSurvey(survey.plan, policy, engine, ignoring: bystanders)
        }
        EnvFileNotice.warnings(survey).forEach(engine.output.warning)
        return survey
    }

    /// Does all that precedes the first change of the stack.
    private func prepare(
        _ survey: StackSurvey, _ review: DeploymentReview, _ files: StagedFiles, _ journal: inout DeploymentJournal
    ) async throws -> PreparedDeployment {
        // Fail before any change if a rollback would be impossible.
        if journal.rollsBack { try await journal.saveReturnPoint(engine) }
        journal.baseline = survey.deployed
        let images = try await provideImages(survey, files)
        for location in survey.isDeployer ? [] : try await BackupRepositories.missing(for: images.plan, engine) {
            notes.begin("repository \(location)")
            try await BackupRepositories.add(location, engine)
            notes.finish("repository \(location)")
        }
        // A build releases the turn.
        var objects = survey.objects
        try await turn.retake(&objects, &journal)
        let former = try await FormerState(of: images.plan, policy, objects, engine)
        journal.scope.failing = former.failing
        return PreparedDeployment(
            survey: survey.with(images.plan, objects), review: review, images: images.pins, former: former,
            knownFolders: files.knownFolders)
    }

    /// Builds images, ships files, and resolves tags.
    func provideImages(_ survey: StackSurvey, _ files: StagedFiles) async throws -> ResolvedImages {
        let built = try await builder(for: survey.plan).build(among: survey.objects)
        try await files.shipment?.push(engine, reporter)
        let images = try await ResolvedImages(of: survey.with(built), known: command?.images ?? [:], engine)
        images.notes.forEach(reporter.say)
        return images
    }

    func builder(for plan: StackPlan) -> StackBuilder {
        StackBuilder(plan: plan, policy: policy, engine: engine, reporter: reporter)
    }

    private var turn: StackTurn { StackTurn(plan: plan, wait: policy.wait, engine: engine, reporter: reporter) }

    /// The verdict on a deployment that has not reached its rollout.
    private var verdict: DeploymentVerdict {
        DeploymentVerdict(plan: plan, policy: policy, objects: StackObjects(), engine: engine, reporter: reporter)
    }

    package func preview() async throws -> StackPreview { try await DryRun(self).preview() }

    /// The losses at which the deployment would stop now. It prints nothing, and neither packs files nor resolves tags.
    package func losses() async throws -> [DeploymentLoss] {
        var muted: EngineClient = engine
        muted.output = CommandOutput { _ in }
        let folders = try await PlacedFolders(plan, policy, muted)
        var shipped: StackPlan = folders.plan
        shipped.services = shipped.servicesWithoutShippedBinds
        let survey = try await StackSurvey(shipped, policy, muted)
        try Preflight(survey, muted).checkPruning()
        // The stack's policy refuses the deployment anyway, and hides from a deployer what it does not allow.
        guard survey.verdict?.findings.isEmpty ?? true else { return [] }
        return try await DeploymentReview(of: survey, folders, isPreview: false, muted).losses
    }

    /// The same deployment, which goes on despite these losses.
    package func accepting(_ losses: [DeploymentLoss]) -> StackDeployment {
        var copy: StackDeployment = self
        copy.policy.accept(losses)
        return copy
    }

    // MARK: Commits

    /// Leaves out the services whose image no longer suits their placement, so that a commit builds it again.
    package func withoutUnsuitableImages(_ services: [Docker.ServiceSpec]) async throws -> [Docker.ServiceSpec] {
        try await ArchitectureSurvey(plan: plan, policy: policy, engine: engine).withoutUnsuitableImages(services)
    }

    /// Builds the images before the deployment runs, unless it would be refused for a reason that no image decides.
    ///
    /// - Returns: the plan with those images.
    package func buildAhead() async throws -> StackPlan {
        if plan.services.contains(where: { $0.build != nil }) {
            // The deployment prints the warnings.
            var muted = engine
            muted.output = CommandOutput { _ in }
            let files = try await StagedFiles(packing: try await PlacedFolders(plan, policy, muted), muted)
            let preflight = Preflight(try await StackSurvey(files.plan, policy, muted), muted)
            try preflight.checkPolicy()
            try await preflight.checkRoutes()
        }
        return try await builder(for: plan).build(among: StackObjects())
    }

    /// Rolls back an interrupted attempt, for a commit that has failed before its own deployment.
    package func rollBack(after failure: CommandFailure) async -> DeploymentOutcome {
        var journal = DeploymentJournal(plan, policy, notes)
        recorder.continueAttempt(from: policy.continuedRevision)
        return await verdict.fail(with: failure, &journal)
    }
}
