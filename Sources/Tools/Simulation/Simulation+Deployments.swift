import ClusterModel
import ClusterState
import Orchestration
import Primitives

/// The state of the users who deploy stacks.
struct Deployers {
    var clients: [SimulatedDeployer] = []
    /// The deployment that follows the faults, and has to succeed.
    var last: DeploymentID?
    /// The one after it, which upgrades the store together with a broken service.
    var brokenUpgrade: DeploymentID?
    var calmSince: Microseconds?
    var conversions = ConversionChecker()
}

/// Users deploy two stacks with hooks and dependencies, change their services by hand, cancel and retry.
extension Simulation {
    private static let interval: Microseconds = 500_000
    private static let unfinishedDeployments = 3
    private static let serviceNames = ["api", "db", "migrate", "web"]
    /// The time in which the managers come to know what the last faults have done.
    private static let recovery: Microseconds = 20_000_000

    func planDeployments() {
        scheduler.after(Self.interval) { [self] in
            if let process = leader, process.duties != nil, process.tables.cluster != nil {
                if isCalm { deployOnceMore(through: process) }
                if actsByChance { actOnStacks(through: process) }
                runDeployers(through: process)
            }
            planDeployments()
        }
    }

    private func runDeployers(through process: ManagerProcess) {
        let time = wallClock(of: process.id)
        deployers.clients = deployers.clients.compactMap { client in
            var client = client
            // A refusal ends the command.
            guard
                let changes = try? client.step(process.tables, now: time, random: &chance.random)
            else { return nil }
            propose(changes, through: process)
            return client.isGone ? nil : client
        }
    }

    /// The seed itself chooses the runs with a store, which costs the others no random number.
    private var storeImage: String? {
        options.seed % 7 == 0 ? ConversionChecker.databaseImage : options.seed % 7 < 3 ? "store" : nil
    }

    private func newRevisionID() -> RevisionID { RevisionID(using: &chance.random) }

    // MARK: Fault phase

    private func actOnStacks(through process: ManagerProcess) {
        let tables = process.tables
        let unfinished = tables.deployments.sorted.filter { !$0.isFinished }
        if chance.perMinute(options.deployments, every: Self.interval), unfinished.count < Self.unfinishedDeployments {
            if chance.percent(30), retry(in: tables) { return }
            // Some clients vanish before they have submitted their plan, and some stay.
            let stay = chance.percent(40) ? 10 : 120
            let steps = (before: chance.percent(15) ? chance.pick(2...3) : 200, after: chance.pick(0...stay))
            deployers.clients.append(deployer(of: newWish(tables), steps: steps, detaches: chance.percent(35)))
        }
        guard chance.perMinute(options.interventions, every: Self.interval) else { return }
        if chance.percent(20), var deployment = chance.pick(unfinished) {
            trace("deployment \(deployment.id) is cancelled")
            deploymentChecker.noteCancellation(of: deployment.id)
            deployment.cancel(by: "bob", now: wallClock(of: process.id))
            return propose([.update(deployment)], through: process, as: .deploymentCancelled)
        }
        // A change matters most where a rollback may meet it.
        let onTrial = Set(unfinished.filter(\.rollsBack).flatMap(\.changes).map(\.name))
        let services = tables.services.sorted.filter { !$0.spec.mode.isJob }
        let exposed = services.filter { onTrial.contains($0.spec.name) }
        guard let service = chance.pick(exposed.isEmpty ? services : exposed) else { return }
        var spec = service.spec
        if chance.percent(60) {
            spec.mode = .replicated(UInt64(chance.pick(3...5)))
        } else {
            (spec.task.container.image, spec.task.container.labels[StackWish.releaseLabel]) = ("v1", "\(nextValue())")
        }
        let write = try? ServiceWrite(spec).update(
            of: service, in: tables, now: wallClock(of: process.id), revision: newRevisionID)
        propose(write?.changes ?? [], through: process)
    }

    func deployer(of wish: StackWish, steps: (before: Int, after: Int), detaches: Bool) -> SimulatedDeployer {
        let id = DeploymentID(value: UInt128(nextValue()))
        trace("deployment \(id) begins: \(wish)")
        deploymentChecker.note(wish, as: id)
        return SimulatedDeployer(wish, id: id, steps: steps, detaches: detaches)
    }

    private func retry(in tables: ClusterTables) -> Bool {
        let failed = tables.deployments.sorted.filter {
            DeploymentQueue(ofStack: $0.stack, in: tables).obstacle(toRetrying: $0) == nil
        }
        guard let former = chance.pick(failed), let wish = deploymentChecker.wish(of: former.id) else { return false }
        var client = deployer(of: wish, steps: (before: 200, after: 0), detaches: true)
        guard (try? client.retry(former, in: tables)) != nil else { return false }
        coverage.note(.deploymentRetried)
        deployers.clients.append(client)
        return true
    }

    private func newWish(_ tables: ClusterTables) -> StackWish {
        var wish = wholeWish(stack: chance.percent(85) ? "shop" : "blog")
        wish.isOfCommit = chance.percent(25)
        wish.statesStartPeriod = !ConversionChecker.lateCheckSeeds.contains(options.seed)
        wish.rollsBack = wish.isOfCommit || chance.percent(65)
        wish.timeout = .seconds(chance.pick(10...30))
        if !wish.isOfCommit, chance.percent(40) {
            let left = wish.parts.suffix(chance.pick(1...2)).map(\.name)
            wish.parts.removeLast(left.count)
            wish.prunesLast = wish.rollsBack && chance.percent(50)
            if chance.percent(50) { wish.removals = left.filter { tables.service(named: $0) != nil } }
        }
        guard chance.percent(35) else { return wish }
        let index = chance.pick(0...wish.parts.count - 1)
        if chance.percent(30) {
            wish.parts[index].hook = "bad"
        } else {
            wish.parts[index].image = wish.parts[index].isJob ? "bad" : "missing"
        }
        return wish
    }

    /// All services, each depending on some of those before it. Their order is not that of their names.
    private func wholeWish(stack: String) -> StackWish {
        var parts: [StackWish.Part] = []
        let image = chance.percent(50) ? "good" : "v1"
        for name in Self.serviceNames.shuffled(using: &chance.random) {
            let isJob = name == "migrate"
            var part = StackWish.Part(name: "\(stack)_\(name)", image: isJob ? Self.jobImage : image, isJob: isJob)
            part.replicas = UInt64(chance.pick(1...2))
            part.dependencies = parts.filter { _ in chance.percent(35) }.map { other in
                .init(other.name, other.isJob ? .completed : chance.percent(70) ? .healthy : .started)
            }
            if !isJob, chance.percent(40) { part.hook = Self.jobImage }
            parts.append(part)
        }
        let release = nextValue()
        if let storeImage, let index = parts.firstIndex(where: { $0.name == "shop_db" }) {
            parts[index].image = "\(storeImage):\(release)"
        }
        return StackWish(stack: stack, release: release, parts: parts)
    }

    // MARK: Calm phase

    /// Deploys a sound stack once the others have ended, and then removes the jobs, which may have failed for good.
    private func deployOnceMore(through process: ManagerProcess) {
        let tables = process.tables
        let since = deployers.calmSince ?? now
        deployers.calmSince = since
        guard deployers.clients.isEmpty, tables.deployments.sorted.allSatisfy(\.isFinished) else { return }
        guard deployers.last == nil else {
            if let storeImage, deployers.brokenUpgrade == nil { return upgradeBesideBrokenService(to: storeImage) }
            let jobs = tables.services.sorted.filter { $0.spec.mode.isJob && deploymentsProblem == nil }
            return propose(jobs.map { .delete(.service($0.id), version: nil) }, through: process)
        }
        guard now >= since + Self.recovery, agents.allSatisfy({ tables.nodes[$0.id]?.status.state == .ready }) else {
            return
        }
        var wish = wholeWish(stack: "shop")
        wish.rollsBack = chance.percent(50)
        let client = deployer(of: wish, steps: (before: 200, after: 0), detaches: false)
        deploymentChecker.requireSuccess(of: client.id)
        (deployers.last, deployers.clients) = (client.id, [client])
    }

    /// During the faults, other deployments mostly take over before such a rollback has ended.
    private func upgradeBesideBrokenService(to image: String) {
        let release = nextValue()
        let store = StackWish.Part(name: "shop_db", image: "\(image):\(release)")
        var wish = StackWish(
            stack: "shop", release: release, parts: [store, .init(name: "shop_web", image: "missing")])
        (wish.rollsBack, wish.timeout) = (true, .seconds(5))
        let client = deployer(of: wish, steps: (before: 200, after: 200), detaches: chance.percent(50))
        (deployers.brokenUpgrade, deployers.clients) = (client.id, [client])
    }

    /// Nil once all deployments have ended.
    var deploymentsProblem: String? {
        guard options.deployments > 0 else { return nil }
        if let open = leader?.tables.deployments.sorted.first(where: { !$0.isFinished }) {
            return "deployment \(open.id) is still \(open.phase), with the turn \(open.turn): \(open.log.suffix(2))"
        }
        let last = storeImage == nil ? deployers.last : deployers.brokenUpgrade
        return last.map(deploymentChecker.hasEnded) == true ? nil : "the last deployment has not run"
    }

    func checkDeployments(_ changes: [StateChange], _ tables: ClusterTables) throws(Violation) {
        guard options.deployments > 0 else { return }
        if isTraced { for line in changes.compactMap(\.deploymentStory) { trace(line) } }
        try deployers.conversions.check(changes, tables, now: now, coverage)
        try deploymentChecker.check(changes, tables, coverage)
    }
}

extension StateChange {
    fileprivate var deploymentStory: String? {
        func text(_ object: ClusterObject?) -> String? {
            switch object {
            case .deployment(let it):
                "deployment \(it.id): \(it.phase), \(it.turn), \(it.client), \(it.events.count) events, "
                    + "changes \(it.changes.map(\.name)) \(it.message)"
            case .service(let it): "service \(it.spec.name): release \(it.spec.task.release ?? 0), \(it.spec.mode)"
            default: nil
            }
        }
        return text(after) == text(before) ? nil : text(after) ?? text(before).map { "removed: \($0)" }
    }
}
