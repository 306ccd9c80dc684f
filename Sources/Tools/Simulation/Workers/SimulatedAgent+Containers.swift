import AgentCore
import ClusterModel
import Primitives

extension SimulatedAgent {
    func perform(_ directive: Agent.Directive) {
        switch directive {
        case .prepare(let task, _, _):
            later(5...300) { [self] in prepared(task) }
        case .cancelPreparation: break
        case .start(let id):
            requireFresh(id)
            later(5...100) { [self] in started(id) }
        case .probe(let id, _, _):
            later(5...50) { [self] in act { $0.onHealthResult(id, exitCode: 0, now: now, wallClock: wallClock) } }
        case .ask(let id, _):
            later(5...50) { [self] in act { $0.onReadinessAnswer(id, nil, now: now, wallClock: wallClock) } }
        case .awaitListener(let id, _):
            later(5...50) { [self] in act { $0.onListening(id, wallClock: wallClock) } }
        case .admit: break
        case .stop(let id, _, _):
            requireUnreached(id)
            later(10...400) { [self] in stopped(id) }
        case .remove(let id): later(5...50) { [self] in removed(id) }
        case .save(let record): save(record)
        case .report(let id, let status): report(id, status)
        }
    }

    /// Checks that a container is started only once. The agent learns each task's state when its session begins.
    private func requireFresh(_ id: TaskID) {
        guard let told = records[id]?.task.status.state, told >= .starting else { return }
        world.fail(
            .safety("task \(id) is started on \(description.hostname), and the managers know it as \(told.name)"))
    }

    /// Checks that no node routes clients to a task that is stopped for replacement, unless it is the last one serving.
    private func requireUnreached(_ id: TaskID) {
        guard let record = records[id], record.status.state == .running, !record.task.networks.isEmpty,
            record.task.desiredState > .running, !record.isForgotten
        else { return }
        let others = world.agents.filter { $0 !== self && !$0.mayBeGivenUp }
        do throws(Violation) {
            if record.status.isServing {
                return try world.withdrawalChecker.checkLast(record.task, on: description.hostname)
            }
            try world.withdrawalChecker.checkStop(
                of: record.task, on: description.hostname,
                ledBy: others.filter { $0.led.contains(id) }.map { ($0.id, $0.description.hostname) }, at: world.now,
                world.coverage)
        } catch { world.fail(error) }
    }

    private func prepared(_ task: ClusterTask) {
        if task.spec.container.image == "missing" || isUnlucky {
            let failure = Failure(.notFound, "no such image: \(task.spec.container.image)")
            return act { $0.onPrepared(task.id, .failure(failure), now: now, wallClock: wallClock) }
        }
        useVolume(of: task)
        containers[task.id] = Container(state: .created)
        let status = ContainerStatus(containerID: "\(task.id)")
        act { $0.onPrepared(task.id, .success(status), now: now, wallClock: wallClock) }
    }

    private func started(_ id: TaskID) {
        guard containers[id] != nil, !isUnlucky else {
            let failure = Failure(.internal, "the container does not start")
            return act { $0.onStarted(id, .failure(failure), now: now, wallClock: wallClock) }
        }
        containers[id]?.state = .running
        world.coverage.note(.containerStarted)
        let image = records[id]?.task.spec.container.image
        let isBad = image == "bad"
        act { $0.onStarted(id, .success(ContainerStatus(containerID: "\(id)")), now: now, wallClock: wallClock) }
        guard isBad || image == Simulation.jobImage || isUnlucky else { return }
        // The container exits whether or not the daemon is running.
        world.scheduler.after(world.chance.pick(50...1_500) * 1000) { [self] in exited(id, code: isBad ? 1 : 0) }
    }

    private var isUnlucky: Bool { !world.isCalm && world.chance.perMille(world.options.taskFailuresPerMille) }

    private func exited(_ id: TaskID, code: Int32) {
        guard containers[id]?.state == .running else { return }
        if !world.isCalm { world.coverage.note(.containerFailed) }
        containers[id]?.state = .exited(code)
        act { $0.onExited(id, ContainerExit(code: code, finishedAt: wallClock), now: now, wallClock: wallClock) }
    }

    /// Makes one running container exit.
    ///
    /// - Returns: whether there was one.
    func endContainer() -> Bool {
        guard let id = containers.filter({ $0.value.state == .running }).keys.min() else { return false }
        world.trace("the container of task \(id) on \(description.hostname) ends")
        exited(id, code: 1)
        return true
    }

    private func stopped(_ id: TaskID) {
        if isUnlucky {
            return act { agent in
                agent.onStopFailed(id, now: now); return []
            }
        }
        if containers[id] != nil { containers[id]?.state = .exited(143) }
        act { $0.onExited(id, ContainerExit(code: 143, finishedAt: wallClock), now: now, wallClock: wallClock) }
    }

    private func removed(_ id: TaskID) {
        if isUnlucky {
            return act { agent in
                agent.onRemovalFailed(id, now: now); return []
            }
        }
        containers[id] = nil
        forgetRecord(of: id)
        act { agent in
            agent.onRemoved(id); return []
        }
    }
}
