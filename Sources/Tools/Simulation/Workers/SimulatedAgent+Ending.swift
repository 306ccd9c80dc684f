import AgentCore
import ClusterModel

/// A machine's orderly ends, and the loss of its volumes.
extension SimulatedAgent {
    private static let flushTimeout: Microseconds = 10_000_000

    /// Asks the leader until no service is awaited or the requests are used up, and then reboots.
    func handOver(requests: Int = 60) {
        guard daemon != nil, !isEnding else { return }
        let reboot = { (agent: SimulatedAgent) in agent.shutDown(for: agent.world.chance.pick(1_000_000...8_000_000)) }
        guard requests > 0, !world.isCalm else { return reboot(self) }
        session?.submit { [session] duties, id in if duties.handOver(id) { session?.deliver(reboot) } }
        later(200...300) { [self] in handOver(requests: requests - 1) }
    }

    func shutDown(for duration: Microseconds) {
        guard daemon != nil, !isEnding else { return }
        world.trace("agent \(description.hostname) shuts down")
        session?.submit { duties, id in duties.shutdown(id) }
        end { [self] in
            world.coverage.note(.agentShutDown)
            crash(isReboot: true)
            world.scheduler.after(world.isCalm ? 0 : duration) { [self] in start() }
        }
    }

    /// The node stays in the cluster's list until an operator removes it.
    func leave() {
        guard let session, !isEnding else { return }
        world.trace("agent \(description.hostname) leaves")
        session.submit { [id] duties, _ in duties.leave(id) }
        end { [self] in
            world.coverage.note(.nodeLeft)
            retire()
        }
    }

    /// Stops the tasks, and then refreshes the copies for as long as the timeout allows.
    private func end(deadline: Microseconds? = nil, then finish: @escaping () -> Void) {
        if !isEnding {
            isEnding = true
            act { $0.onMachineEnd(now: now, wallClock: wallClock) }
        }
        later(100...300) { [self] in
            guard daemon?.isAtRest == true else { return end(then: finish) }
            transfers.isFlushing = true
            let deadline = deadline ?? world.now + Self.flushTimeout
            if transfers.sendings.values.allSatisfy(\.isFlushed) { return finish() }
            if world.now < deadline { return end(deadline: deadline, then: finish) }
            world.coverage.note(.lastRefreshFailed)
            finish()
        }
    }

    /// Call while no container runs.
    func loseVolumes() {
        world.facts.lost[id, default: []] += volumes.sorted.filter(\.isComplete)
        (volumes.folders, volumes.claims, volumes.removed) = ([:], [:], [])
    }
}
