import ClusterModel
import Compose
import DockerSchema
import SwarmClient

/// Deploys a plan's services, each once its dependencies are met.
extension StackDeployment {
    /// The progress of deploying the services.
    private struct Progress {
        /// Keys of the services deployed so far, changed or not.
        var deployed: Set<String> = []
        /// Keys of the services that the deployment has created or updated.
        var changed: Set<String> = []
        /// Dependencies skipped because of `--detach`, reported once at the end.
        var unawaited: [String] = []
        var dependencies: DependencyWait
        var printer: ProgressPrinter
        /// The last poll of the stack; nil if a service was deployed since.
        var look: StackSnapshot?
        /// The dependencies being waited for in this pass.
        var waits: [String] = []
    }

    mutating func deployServices() async throws {
        var progress = Progress(
            dependencies: DependencyWait(limit: try wait.limit()), printer: ProgressPrinter(isQuiet: wait.quiet))
        defer {
            progress.printer.end()
            for warning in serviceWarnings.grouped { Console.warning(warning) }
        }
        var open = plan.services
        var data = DataWait()
        while !open.isEmpty {
            (progress.look, progress.waits) = (nil, [])
            var left: [ServicePlan] = []
            for service in open {
                let isReady = try await isReady(service, &progress)
                guard isReady else {
                    left.append(service)
                    continue
                }
                progress.printer.end()
                try await retakeTurn()
                let restarts = restarts(service, changed: progress.changed)
                try checkIsNotOvertaken(service)
                notes.begin("service \(service.spec.name)")
                recorder.mark(.service, service.spec.name, .running)
                let hasChanged = try await deploy(service, restarts: restarts)
                try await startEmpty(service.spec.name)
                notes.finish("service \(service.spec.name)")
                progress.deployed.insert(service.key)
                recorder.mark(.service, service.spec.name, hasChanged ? .done : .unchanged)
                if hasChanged {
                    progress.changed.insert(service.key)
                    scope.changed.insert(service.spec.name)
                }
                // The last poll is now stale.
                progress.look = nil
            }
            if left.count == open.count {
                if let look = progress.look {
                    let stack = StackProgress(look, requested, of: plan.services.count)
                    progress.printer.show(stack.line(progress.waits), problems: [], activity: stack.activity)
                    let names = Set(left.flatMap(\.dependencies).map { "\(plan.name)_\($0.service)" })
                    let awaited = look.services.filter { names.contains($0.Spec.Name ?? "") && requested[$0.ID] != nil }
                    let lack = await data.failure(among: awaited.flatMap { look.tasks(of: $0).all }, engine)
                    if var failure = lack ?? binds.failure(in: look, among: awaited.map(\.ID)) {
                        failure.message += "\nThen deploy again, for " + left.map(\.spec.name).joined(separator: ", ")
                        throw failure
                    }
                }
                recorder.releaseTurn()
                try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
            }
            open = left
        }
        if !progress.unawaited.isEmpty {
            say("Not waiting because of --detach: \(progress.unawaited.joined(separator: "; "))")
        }
    }

    /// - Throws: ``CommandFailure`` if a newer deployment has made the service differ from the files.
    private func checkIsNotOvertaken(_ service: ServicePlan) throws {
        let name = service.spec.name
        guard isOvertaken(name) else { return }
        if case .keep = try objects.step(for: service, resolution: resolution(for: service), restarts: false) { return }
        var failure = CommandFailure(
            "\(name) was changed by another command meanwhile: a newer deployment of stack \(plan.name)\n"
                + "To ask for it again, repeat the command", status: .notReached)
        failure.isOvertaken = true
        throw failure
    }

    /// Whether an existing service's tasks are replaced even if its spec is unchanged.
    ///
    /// - Parameter changed: keys of the services that the deployment creates or updates.
    func restarts(_ service: ServicePlan, changed: Set<String>) -> Bool {
        guard objects.services.contains(where: { $0.Spec.Name == service.spec.name }) else { return false }
        return runsJobs && service.spec.mode.isJob
            || service.dependencies.contains { $0.restarts && changed.contains($0.service) }
    }

    /// Whether the service may be deployed now. Its dependencies must have been deployed. Their conditions are not
    /// awaited for an unchanged service, or with `--detach`.
    ///
    /// - Throws: ``CommandFailure`` where another command has changed a service that was deployed before.
    private mutating func isReady(_ service: ServicePlan, _ progress: inout Progress) async throws -> Bool {
        guard service.dependencies.allSatisfy({ progress.deployed.contains($0.service) }) else { return false }
        if service.dependencies.isEmpty { return true }
        let step = try objects.step(
            for: service, resolution: resolution(for: service),
            restarts: restarts(service, changed: progress.changed))
        if case .keep = step { return true }
        guard !wait.detach else {
            progress.unawaited += service.dependencies.map {
                "\(service.spec.name) for \(plan.name)_\($0.service) \($0.condition.infinitive)"
            }
            return true
        }
        let seen: StackSnapshot
        if let look = progress.look { seen = look } else { seen = try await StackSnapshot(at: plan.name, engine) }
        progress.look = seen
        if !ReplacedSpecs(among: seen.services, self.requested).isEmpty {
            let networks = try await engine.networkNames()
            try scope.absorb(seen.services, into: &self.requested, networks: networks)
            if scope.isReplaced, let failure = scope.overtaken { throw failure }
        }
        let requested = self.requested
        let decision = progress.dependencies.decide(on: service, at: .now, stack: plan.name) { dependency, name in
            guard let other = seen.services.first(where: { $0.Spec.Name == name }) else {
                return .failed("it was removed")
            }
            let (tasks, current) = seen.tasks(of: other)
            return DependencyState(
                dependency.condition, of: other, tasks: tasks, current: current,
                isAsRequested: requested[other.ID]?.standing(of: other) == .requested)
        }
        let warnings = progress.dependencies.takeWarnings()
        if !warnings.isEmpty { progress.printer.end() }
        for warning in warnings { Console.warning(warning) }
        switch decision {
        case .deploy: return true
        case .wait(let text):
            progress.waits.append(text)
            return false
        case .fail(let failure):
            let names = Set(service.dependencies.map { "\(plan.name)_\($0.service)" })
            let awaited = seen.services.filter { names.contains($0.Spec.Name ?? "") }.map(\.ID)
            let open = StackProgress(seen, requested).open.filter(awaited.contains)
            throw await engine.explained(failure, by: seen.culprits(among: open, requested))
        }
    }

    // MARK: One service

    /// - Returns: whether the service was created or updated.
    private mutating func deploy(_ service: ServicePlan, restarts: Bool) async throws -> Bool {
        do {
            return try await decide(service, restarts: restarts)
        } catch var failure as CommandFailure where failure.httpStatus != nil {
            let isRefusal = [400, 409].contains(failure.httpStatus)
            if isRefusal, let done = await deployWithoutAddresses(service, restarts, because: failure.message) {
                return done
            }
            if !failure.message.contains(service.spec.name) {
                failure.message = "service \(service.spec.name): \(failure.message)"
            }
            throw failure
        }
    }

    /// Creates or updates the service based on its current state, and retries after a concurrent change.
    private mutating func decide(_ service: ServicePlan, restarts: Bool) async throws -> Bool {
        var left = CommandLimits.writeAttempts
        while true {
            do {
                return try await createOrUpdate(service, restarts: restarts)
            } catch let failure as CommandFailure where failure.isStale && left > 1 {
                left -= 1
                guard let index = objects.services.firstIndex(where: { $0.Spec.Name == service.spec.name }) else {
                    throw failure
                }
                objects.services[index] = try await engine.get(["services", objects.services[index].ID])
            } catch let rival as ConcurrentJobFinished {
                left -= 1
                if left == 0 { throw rival.failure }
                objects.services = try await engine.get(["services"], as: [Docker.Service].self)
            } catch let failure as CommandFailure {
                guard try await isServiceCreatedConcurrently(service, failure) else { throw failure }
                return false
            }
        }
    }

    /// Retries without static addresses, so that existing files still deploy if the cluster cannot assign them: an
    /// address is taken, or a node does not support them yet. A service that already has an address keeps it.
    ///
    /// - Returns: nil if the addresses were not the cause of the error.
    private mutating func deployWithoutAddresses(
        _ service: ServicePlan, _ restarts: Bool, because why: String
    ) async -> Bool? {
        guard let plain = objects.withoutAddresses(service),
            let done = try? await createOrUpdate(plain, restarts: restarts)
        else { return nil }
        for place in service.networks.compactMap(\.addressPlace) {
            Console.warning("\(place.lineDescription): ipv4_address is ignored: \(why)")
        }
        return done
    }

    private mutating func createOrUpdate(_ service: ServicePlan, restarts: Bool) async throws -> Bool {
        let resolution = resolution(for: service)
        // Only with `changed` do the managers resolve the tag. With `always`, `resolveImages` has already looked it up.
        let asksRegistry = resolution == .changed ? [("resolveImage", "true")] : []
        let headers = try registry.headers(for: service.spec.task.container.image)
        let name = service.spec.name
        let step = try objects.step(for: service, resolution: resolution, restarts: restarts)
        switch try await prepared(step, of: service, asksRegistry: asksRegistry) {
        case .create(let spec):
            await warnOfVolumes(of: spec, nil)
            try await remember()
            let givers = portGivers(for: spec)
            attempted.insert(name)
            let created = try await engine.post(
                ["services", "create"],
                predecessorQuery(for: name) + asksRegistry + givers.query + volumeGivers(for: spec),
                Docker.ServiceSpec(spec),
                headers: headers,
                as: Docker.Created.self)
            warn(created.warnings, of: name)
            noteCreated(StackObjects.Unused(kind: "services", id: created.ID, name: name))
            try await note(RequestedSpec(Docker.ServiceSpec(spec), version: created.Version), of: created.ID)
            try await notePorts(of: givers)
            return true
        // New attempts are no change: x-pre-deploy does not run, and no dependent restarts.
        case .keep(let existing, _) where headers.isEmpty && existing.isExhausted:
            let updated = try await engine.updateService(existing, to: existing.Spec, printsWarnings: false)
            say("Retrying service \(name), whose restarts were used up")
            try await note(RequestedSpec(existing.Spec, version: updated.Version), of: existing.ID)
            return false
        case .keep(let existing, _) where headers.isEmpty:
            say("Unchanged service \(name)")
            await warnOfProblems(ofVolumesOf: service.spec)
            requested[existing.ID] = RequestedSpec(existing)
            return false
        // An unchanged service is also updated if the request has a registry account. The stored account never leaves
        // the managers, so only they can tell whether it changed.
        case .update(let existing, let spec), .keep(let existing, let spec):
            await warnOfVolumes(of: spec, existing)
            try await remember()
            let givers = portGivers(for: spec)
            attempted.insert(name)
            let hasNewImage = spec.task.container.image != existing.Spec.TaskTemplate?.ContainerSpec?.Image
            let updated = try await engine.updateService(
                existing, to: Docker.ServiceSpec(spec), resolvesImage: hasNewImage && !asksRegistry.isEmpty,
                portsFrom: givers.services, query: volumeGivers(for: spec), headers: headers, printsWarnings: false)
            warn(
                wait.relevant(updated.warnings).filter { $0.cause != .volumeRenamed || !overrides.newVolumes }, of: name
            )
            let (former, container) = (existing.Spec.TaskTemplate?.ContainerSpec, spec.task.container)
            if undoes, former?.Command ?? [] != container.command || former?.Args ?? [] != container.arguments {
                listenerTimeouts[existing.ID] = spec.startTimeout
            }
            let move = StackImage.move(
                from: existing.Spec.TaskTemplate?.ContainerSpec?.Image, to: spec.task.container.image)
            var details = move.map { [$0] } ?? []
            if let old = existing.Spec.Mode?.Replicated?.Replicas, case .replicated(let new) = spec.mode, new != old {
                details.append("replicas \(old) → \(new)")
            }
            let suffix = details.isEmpty ? "" : ": " + details.joined(separator: ", ")
            say("\(restarts ? "Restarting" : "Updating") service \(name)\(suffix)")
            try await note(RequestedSpec(Docker.ServiceSpec(spec), version: updated.Version), of: existing.ID)
            try await notePorts(of: givers)
            return true
        }
    }

    private mutating func warn(_ warnings: [DaemonWarning], of service: String) {
        for warning in serviceWarnings.add(warnings, of: service) { Console.warning(warning) }
    }

    /// Records the spec just written, as the managers have stored it.
    private mutating func note(_ requested: RequestedSpec, of service: String) async throws {
        var own = requested
        own.note(try await engine.get(["services", service]))
        self.requested[service] = own
    }

    // MARK: Pruning

    /// The stack's services that the plan does not ask for.
    var surplusServices: [Docker.Service] {
        let wanted = Set(plan.services.map(\.spec.name))
        return objects.services(of: plan.name).filter { !wanted.contains($0.Spec.Name ?? "") && !$0.isPreDeploy }
    }

    /// Refuses to prune all services because of an empty file, a misspelt `services` or a forgotten profile.
    func checkPruning() throws {
        let count = surplusServices.count
        guard plan.services.isEmpty, !plan.hasNoServicesOnPurpose, count > 0 else { return }
        throw CommandFailure(
            "nothing was changed: the files contain no service, so --prune would remove all \(count) of stack "
                + "\(plan.name). To remove them, run `swarmctl stack rm \(plan.name)`, or write `services: {}` in a file"
        )
    }

    /// Whether a service has a name, port, host or volume that the plan needs. A deployment that may be rolled back
    /// removes only these surplus services first, and the others after it succeeds. Otherwise a database would be down
    /// until the rollback, and a migration would run again.
    func isInTheWay(_ service: Docker.Service) -> Bool {
        if succession.isFormerWriter(service) { return true }
        let name = service.Spec.Name?.lowercased()
        if plan.services.contains(where: { $0.spec.name.lowercased() == name }) { return true }
        let routes = ServiceSpec(routesOf: service.Spec)
        if plan.services.contains(where: { $0.spec.httpConflict(with: routes) != nil }) { return true }
        return plan.services.contains { wanted in
            wanted.spec.ports.contains { port in service.publishedPorts.contains { $0.isInTheWay(of: port) } }
        }
    }

    mutating func prune(_ services: [Docker.Service]) async throws {
        for service in services where !isOvertaken(service.Spec.Name ?? "") {
            try await remember()
            // Keep the stack's history, even if this was its last service.
            try await engine.send("DELETE", ["services", service.ID], [("history", "keep")])
            say("Removing service \(service.Spec.Name ?? service.ID)")
            recorder.mark(.removal, service.Spec.Name ?? service.ID, .done)
            notes.finish("removal of service \(service.Spec.Name ?? service.ID)")
            objects.services.removeAll { $0.ID == service.ID }
        }
    }

    /// Removes the objects that neither a service nor a revision uses.
    mutating func pruneObjects() async throws {
        objects.services = try await engine.get(["services"], as: [Docker.Service].self)
        let unused: [StackObjects.Unused]
        do {
            unused = try await prunable(among: objects, remembered: try await rememberedSpecs())
        } catch {
            Console.warning(
                "unused networks, secrets and configs were not removed, as earlier revisions may need them: \(error)"
            )
            return
        }
        for object in unused {
            do {
                try await engine.send("DELETE", [object.kind, object.id])
                say("Removing \(object.singular) \(object.name)")
            } catch let failure as CommandFailure where failure.status == .refused {
                Console.warning("\(object.name) was not removed: \(failure.message)")
            }
        }
    }
}

extension StackObjects {
    /// The service without its static addresses; nil if it requests none, or already has one.
    func withoutAddresses(_ service: ServicePlan) -> ServicePlan? {
        let existing = services.first { $0.Spec.Name == service.spec.name }
        if service.networks.allSatisfy({ $0.addressPlace == nil }) || existing?.Spec.hasOwnAddress == true {
            return nil
        }
        var plain = service
        for index in plain.networks.indices { plain.networks[index].address = nil }
        return plain
    }
}
