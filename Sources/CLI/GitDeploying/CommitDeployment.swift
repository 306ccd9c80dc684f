import AccessSchema
import ClusterModel
import Compose
import DockerSchema
import Dockerfile
import Operations
import Primitives
import SourceSchema
import StackClient
import SwarmClient
import Synchronization

/// Deploys one commit as a stack, for `git push` and for a followed branch. It has the rights of its client.
package struct CommitDeployment {
    var engine: EngineClient
    var job: CommitJob
    var repository: GitRepository
    var commit: CommitFacts
    /// The place of the checkout, which must not exist yet.
    var folder: String

    /// An image that the commit names and its registry lacks.
    private struct MissingImage: Error {
        var message: String
    }

    /// Prints its progress. A failure leaves the stack as it was before the first attempt, unless the outcome is
    /// `interrupted`.
    ///
    /// - Parameter refusal: a fault of the commit that its fetch has shown.
    func run(refusal: CommandFailure? = nil) async -> CommitReport {
        let warnings = Mutex<[String]>([])
        var own = self
        own.engine.output.onWarning = { text in
            warnings.withLock { if $0.count < CommitLimits.warnings, !$0.contains(text) { $0.append(text) } }
        }
        let recorder = DeploymentRecorder(
            own.engine, stack: job.Stack, rollsBack: true, id: job.ID.flatMap { DeploymentID($0) })
        recorder.describe(commit: commit.id, author: commit.author, subject: commit.subject)
        var report = await EngineClient.$record.withValue(recorder) { await own.deploy(refusal: refusal, recorder) }
        report.Message = HiddenValues.masked(report.Message)
        report.Warnings = warnings.withLock { $0 }.map {
            String(HiddenValues.masked($0).replacing(folder + "/", with: "").prefix(CommitLimits.warningCharacters))
        }
        return report
    }

    private func deploy(refusal: CommandFailure?, _ recorder: DeploymentRecorder) async -> CommitReport {
        var report = CommitReport(Outcome: .deployed, Commit: commit.id, Author: commit.author, Subject: commit.subject)
        engine.output.line("Deploying \(commit.shortID) to stack \(job.Stack): \(commit.subject)")
        // The revision to return to if an interrupted deployment has left changes. It is found before the builds,
        // so that their failure does not undo what an operator has changed meanwhile.
        var unfinished: UInt64?
        var (hasBegun, isRollbackDue) = (false, false)
        do {
            if try await engine.rememberStack(job.Stack) != job.ReturnTo { unfinished = job.ReturnTo }
            if let refusal { throw refusal }
            guard let deployment = try await prepared(returningTo: unfinished, &report) else {
                (report.IsUnchanged, report.Revision) = (true, job.Baseline?.Revision)
                return report
            }
            hasBegun = true
            let outcome = await deployment.run()
            if case .rollbackDue = outcome { isRollbackDue = true }
            if let failure = outcome.failure { throw failure }
            report.Revision = try await engine.rememberStack(job.Stack)
            report.Addresses = await addresses(of: deployment.plan)
            await recorder.end(.succeeded)
        } catch let missing as MissingImage {
            (report.Outcome, report.Message) = (.waiting, missing.message)
        } catch {
            let hold = error as? Hold
            var failure = hold.map { CommandFailure($0.message) } ?? CommandFailure(ofDeployment: error)
            var isInterrupted = failure.isOutage
            do {
                // A stream, such as a build's, may end with any error when the daemon goes away.
                _ = try await EngineClient.$record.withValue(nil) {
                    try await engine.get(["nodes"], as: [Docker.Node].self)
                }
                if unfinished != nil, !hasBegun, !isInterrupted {
                    let former = StackDeployment(
                        StackPlan(withoutObjects: job.Stack), .commit(returningTo: unfinished), engine)
                    let outcome = await former.rollBack(after: failure)
                    if case .rollbackDue = outcome { isRollbackDue = true }
                    failure = outcome.failure ?? failure
                }
            } catch { isInterrupted = true }
            report.Outcome = isInterrupted || isRollbackDue ? .interrupted : hold == nil ? .failed : .held
            failure.message = failure.message.replacing(folder + "/", with: "")
            (report.Message, report.Cause) = (failure.message, failure.deploymentCause.rawValue)
            // A held commit has a record only if it has undone an interrupted one.
            if hold == nil || recorder.view != nil {
                await recorder.end(isRollbackDue ? .rollbackDue(failure) : .failed(failure))
            }
        }
        return report
    }

    /// Does all that comes before the first change of the stack.
    ///
    /// - Returns: nil if the commit changes nothing of the stack.
    private func prepared(returningTo revision: UInt64?, _ report: inout CommitReport) async throws -> StackDeployment?
    {
        let tree = try await repository.checkOut(commit.id, to: folder)
        let checkout = try Checkout(folder)
        let stored = try await engine.variables(ofStack: job.Stack)
        let timeout = try CommitFiles.timeout(
            variables: stored.values.merging(job.Variables ?? [:]) { $1 }, dotEnv: bytes(".env", in: checkout))
        let deployed = try await engine.get(
            ["services"], try EngineClient.filters([EngineClient.stackFilter(job.Stack)]), as: [Docker.Service].self
        ).map(\.Spec)
        var (plan, search, hidden) = try await plan(of: tree, in: checkout, deployed: deployed, stored: stored)
        let files: [String] = search.names
        let folders = files.prefix(1).map { $0 + "/.." } + (job.Files?.isEmpty != false ? ["/"] : [])
        let dotEnvs = folders.compactMap {
            try? checkout.bytes(String(UnixPath.joined($0, ".env").dropFirst()), limit: ComposeLoader.fileBytes)
        }
        var digests: [String: String] = [:]
        var seen: Set<String> = []
        for index in plan.buildOrder where seen.insert(plan.services[index].spec.task.container.image).inserted {
            guard let build = plan.services[index].build,
                let inputs = CommitBuilds.withInputsOfServices(build, in: plan, digests: digests)
            else { continue }
            digests[plan.services[index].spec.task.container.image] = try digest(of: inputs, tree, checkout)
        }
        var review = CommitReview(
            plan: plan, tree: tree, checkout: checkout, running: deployed, committed: try await committedServices(),
            hasDotEnv: !dotEnvs.isEmpty, hidden: hidden.compactMap { $0.loss(since: job.Baseline) })
        report.Digest = CommitDigest.of(plan, builds: digests, shipped: review.entries)
        let lines = Set(dotEnvs.flatMap { ComposeLoader.settings(inEnvironmentFile: $0).keys })
        let listed: Set<String> = lines.count > CommitLimits.listedVariables ? [KnownInputs.anyVariable] : lines
        report.UnsetVariables = KnownInputs(of: plan, dotEnv: listed).entries
        report.UnsetVariables?.insert(contentsOf: HiddenFiles.entries(of: hidden), at: 0)
        report.UnsetVariables?.insert(contentsOf: try CommitFolders.entries(of: plan.folderPairs), at: 0)
        if search.override != nil { report.UnsetVariables?.insert(KnownInputs.overrideEntry, at: 0) }
        // The service of a Dockerfile gets all stored variables.
        if !files.isEmpty {
            report.UnsetVariables? += NamedVariables.entries(of: plan.namedVariables, bytes: KnownInputs.entryBytes)
        }
        // A misspelt key changes no spec, and so no digest.
        let known = KnownInputs(entries: job.Baseline?.UnsetVariables ?? [])
        let isSame: Bool =
            revision == nil && report.Digest != nil && report.Digest == job.Baseline?.Digest
            && !plan.refusedKeys.contains { known.ignored($0) == false }
        let resolution: ImageResolution? = job.TakesNewestImages == true ? .always : nil
        var policy = DeploymentPolicy.commit(timeout: timeout, resolution: resolution, returningTo: revision)
        // The specs would show no change when an interrupted commit is repeated.
        policy.changesFiles = !isSame
        let unseen: [DeploymentLoss] = review.hidden + lastDeployment(before: review).hiddenLines(in: plan)
        if isSame, unseen.isEmpty || isApproved, await isCurrent(review),
            let held = try await heldImages(ifOnlyTheyMoved: review, policy), try await !redeploys(review, policy)
        {
            held.notes.forEach(engine.output.line)
            for service in plan.services { engine.output.line("Unchanged service \(service.spec.name)") }
            engine.output.line("The commit changes nothing of stack \(job.Stack), so changes by hand stay too")
            report.Addresses = await addresses(of: plan)
            return nil
        }
        if files.isEmpty, let own = deployed.first(where: { $0.Name == plan.services[0].spec.name }) {
            DockerfileService.keepSettings(
                of: own, committed: review.committed?.first { $0.Name == own.Name }, isUnfinished: revision != nil,
                in: &plan)
            review.plan = plan
        }
        // The differences from the deployed commit are those of the unfinished one, and no changes by hand.
        if revision != nil { review.committed = deployed }
        try await checkLosses(review, &policy)
        warnOfChangesByHand(review)
        let reusable = try await StackDeployment(plan, policy, engine).withoutUnsuitableImages(deployed)
        CommitBuilds.reuseImages(in: &plan, digests: digests, deployed: await engine.withoutLostImages(reusable))
        try await checkImages(of: plan, deployed: deployed)
        var built = try await StackDeployment(plan, policy, engine).buildAhead()
        CommitBuilds.finish(&built)
        return StackDeployment(built, policy, engine)
    }

    // MARK: The plan

    /// Empty for a file that cannot be read.
    private func bytes(_ path: String, in checkout: Checkout) -> [UInt8] {
        (try? checkout.bytes(path, limit: ComposeLoader.fileBytes)) ?? []
    }

    private func plan(
        of tree: CommitTree, in checkout: Checkout, deployed: [Docker.ServiceSpec], stored: StoredVariables
    ) async throws
        -> (plan: StackPlan, search: ProjectFiles, hidden: [HiddenFiles])
    {
        if String(decoding: bytes(".gitattributes", in: checkout), as: UTF8.self).contains("filter=lfs") {
            engine.output.warning("files in Git LFS are not fetched: builds and containers get their pointer files")
        }
        let edition = try job.Edition.map(Edition.option)
        let choice: Bool? = KnownInputs(entries: job.Baseline?.UnsetVariables ?? []).hadOverride
        let isNew: Bool = job.Baseline?.Revision == nil && job.Preview == nil
        let search = try CommitFiles.find(
            in: tree, given: job.Files, dotEnv: bytes(".env", in: checkout), isPreview: job.Preview != nil,
            variables: job.Variables ?? [:], readsOverride: isNew ? false : choice ?? edition.map { _ in true },
            read: { bytes($0, in: checkout) })
        let names = search.names
        var files = StackFiles(checkout: checkout, composeFiles: names)
        files.isPreview = job.Preview != nil
        (files.variables, files.stored) = (job.Variables ?? [:], stored)
        (files.edition, files.search) = (edition, search)
        files.variables["SWARM_COMMIT"] = commit.id
        files.variables["SWARM_BRANCH"] = job.Branch
        files.variables["SWARM_PREVIEW_HOST"] = job.Preview?.Host
        files.readsTopVariables = job.Files?.isEmpty != false
        if names.isEmpty {
            try CommitFiles.checkOnlyService(replacing: deployed, of: job.Stack)
            files.generated = CommitFiles.generated(
                host: try await host(), hasDotEnv: tree.has(".env"), stored: stored.values.keys.sorted())
        }
        // A failed task's last lines and the daemon's refusals may quote the values. They go to logs and notices.
        let texts = names.map { String(decoding: bytes($0, in: checkout), as: UTF8.self) } + [job.Stack]
        let values = (job.Variables ?? [:]).values.filter { value in !texts.contains { $0.contains(value) } }
        HiddenValues.hide(HiddenValues.texts(of: values, spelledOutIn: texts))
        var plan = try await files.plan(stack: job.Stack, engine)
        // The checkout's folder says nothing about the project.
        plan.folder = nil
        if names.isEmpty { DockerfileService.add(job.Variables ?? [:], to: &plan) }
        let written = plan
        try await chooseVolumes(in: &plan) { former, tree, checkout in
            try await former.plan(of: tree, in: checkout, deployed: deployed, stored: stored).plan
        }
        let hidden = HiddenFiles.all(written: written, placed: plan, tree, checkout)
        if let preview = job.Preview {
            let rules = try PreviewRules(plan, host: preview.Host, sharedSecrets: preview.Secrets ?? [])
            for note in rules.notes { engine.output.warning("in a preview, \(note)") }
            plan = rules.plan
            // The keys with which 0.9.0 has deployed the preview's stack are not known.
            if choice == nil { plan.refusedKeys = [] }
        }
        CommitBuilds.nameImages(in: &plan)
        engine.output.warn(of: plan.earlyWarnings)
        guard !plan.isBlank else {
            throw CommandFailure("\(names.joined(separator: ", ")): no services to deploy: add some under services:")
        }
        return (plan, search, hidden)
    }

    /// The host name of a repository that has only a Dockerfile.
    private func host() async throws -> HostName? {
        if let given = job.Preview?.Host ?? job.Host { return try HostName(given) }
        let policy = try await engine.get(["stacks", job.Stack, "policy"], as: PolicyView.self)
        let host = CommitFiles.host(of: job.Stack, allowed: policy.Allowed["host"] ?? [])
        if host == nil {
            engine.output.warning(
                "the service gets no host name. An administrator gives it one with `swarmctl stack allow \(job.Stack) "
                    + "--http-host NAME`")
        }
        return host
    }

    // MARK: Images

    /// - Returns: nil for a build whose inputs are not all in the commit, or that asks to be run each time.
    private func digest(of build: BuildDefinition, _ tree: CommitTree, _ checkout: Checkout) throws -> String? {
        guard !build.ignoresCache, build.uncachedStages.isEmpty, !build.pulls, build.context.hasPrefix("/") else {
            return nil
        }
        let root = checkout.root
        func content(_ path: String) -> String? {
            (try? checkout.bytes(path, limit: DockerfileLimits.fileBytes)).map { String(decoding: $0, as: UTF8.self) }
        }
        // The build itself reports a file that is missing, invalid or outside of the checkout.
        func context(_ path: String, dockerfile: String?) -> CommitBuilds.Context? {
            let ignored = dockerfile.flatMap { content($0 + ".dockerignore") } ?? content(path + "/.dockerignore") ?? ""
            guard let real = try? checkout.resolve(path), let rules = try? IgnoreRules(ignored) else { return nil }
            let relative = String(decoding: real.utf8.dropFirst(root.utf8.count + 1), as: UTF8.self)
            return CommitBuilds.Context(entries: tree.entries(below: relative), rules: rules)
        }
        let candidates = (build.dockerfile.map { [$0] } ?? ["Dockerfile", "dockerfile"]).map {
            UnixPath.joined(build.context, $0)
        }
        let file = build.text == nil ? candidates.first { content($0) != nil } : nil
        guard let dockerfile = build.text ?? file.flatMap(content), let main = context(build.context, dockerfile: file)
        else { return nil }
        var contexts = ["": main]
        for (name, address) in build.contexts where !address.hasPrefix("docker-image://") {
            guard BuildJob.isFolder(address), let other = context(address, dockerfile: nil) else { return nil }
            contexts[name] = other
        }
        return CommitBuilds.digest(of: build, dockerfile: dockerfile, contexts: contexts)
    }

    /// A pipeline may push an image after the commit that names it.
    ///
    /// - Throws: ``MissingImage`` for an image that the stack does not run yet, and that cannot be found.
    private func checkImages(of plan: StackPlan, deployed: [Docker.ServiceSpec]) async throws {
        let running = deployed.compactMap { $0.TaskTemplate?.ContainerSpec?.Image }.map(TaggedImage.init)
        let named = Set(plan.services.filter { $0.build == nil }.map(\.spec.task.container.image))
        let questions = named.sorted().filter { name in !running.contains { $0.isMeant(by: TaggedImage(name)) } }
            .map { ImageLookup.Question(image: $0, headers: []) }
        for (image, answer) in await ImageLookup(engine: engine).answers(to: questions).sorted(by: { $0.key < $1.key })
        {
            switch answer {
            case .found: break
            case .denied(let reason), .missing(let reason), .refused(let reason), .silent(let reason):
                // An image may have been loaded on the nodes.
                if (try? await engine.send("GET", ["images", image, "json"])) != nil { continue }
                // The lookup may have failed because the daemon or the leader is away.
                _ = try await engine.get(["nodes"], as: [Docker.Node].self)
                throw MissingImage(
                    message: "nothing was deployed, because the image \(image) is not available: \(reason)")
            }
        }
    }

    private func addresses(of plan: StackPlan) async -> [String] {
        let routed = Set(plan.services.filter(\.spec.hasRoutes).map(\.spec.name))
        return routed.isEmpty ? [] : (try? await engine.addresses(ofServices: routed)) ?? []
    }
}

extension EngineClient {
    /// Leaves out the services whose built image the managers lack, so that it is built again. A backup of the cluster
    /// contains no images.
    func withoutLostImages(_ services: [Docker.ServiceSpec]) async -> [Docker.ServiceSpec] {
        var kept: [Docker.ServiceSpec] = []
        for service in services {
            let image = TaggedImage(service.TaskTemplate?.ContainerSpec?.Image ?? "")
            if service.Labels?[CommitBuilds.label] != nil, let digest = image.digest {
                do {
                    try await send("GET", ["v2", ImageText.split(image.name).repository, "manifests", String(digest)])
                } catch {
                    // Other errors do not show a loss, and a needless build may replace the tasks.
                    if (error as? CommandFailure)?.httpStatus == 404 { continue }
                }
            }
            kept.append(service)
        }
        return kept
    }
}
