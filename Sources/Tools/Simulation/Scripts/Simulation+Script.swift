import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import Placing
import Primitives

/// Plays a ``Script``. Its steps wait for states, so it meets its coincidence however the control loops' timing changes.
extension Simulation {
    /// Outlasts a takeover.
    private static let stepTimeout: Microseconds = 120_000_000
    /// A write is refused if a loop has changed its object meanwhile.
    private static let writeAttempts: Int = 10

    func play(_ script: Script) throws {
        guard let first = script.steps.first else { return }
        try wait(in: first) { tables in agents.allSatisfy { tables.nodes[$0.id]?.status.state == .ready } }
        for step in script.steps {
            trace("script: line \(step.line), \(step.verb)")
            try wait(in: step) { _ in true }
            try perform(step, through: try step.require(leader, "leader"))
        }
    }

    private func perform(_ step: ScriptStep, through process: ManagerProcess) throws {
        switch step.verb {
        case "await": try awaitState(step)
        case "sleep": try run(until: now + (try step.time(step.argument(0))))
        case "age":
            for _ in 0...NodeHistory.inFlight { process.propose(Transaction([], time: time)) }
            let index: UInt64 = process.tables.index + NodeHistory.inFlight
            try wait(in: step) { $0.index > index }
        case "create", "update", "rename", "remove": try write(step) { try serviceChanges(step, $0) }
        case "nodes": try write(step) { try availabilityChanges(step, $0) }
        case "move", "cancel": try write(step) { try moveChanges(step, $0, at: wallClock(of: process.id)) }
        case "deploy": try deploy(step)
        case "use-empty":
            let all: [SlotMount] = SlotMount.all(of: try service(step, process.tables), in: process.tables)
            use(nil, at: try step.require(all.first, "mount"), insists: true, through: process)
        case "dismiss": remove(try worker(step, 0).id, through: process)
        case "backup": backUp(process.tables)
        case "restore": try restoreCluster()
        case "clock": for manager in managers { manager.wallOffset += try step.time(step.argument(0)) }
        case "sync": for manager in managers { manager.disk.syncMicroseconds = try step.time(step.argument(0)) }
        case "lose-disk": loseDataDisk(of: try worker(step, 0))
        case "save", "crash":
            let running: [ClusterTask] = try tasks(step, of: step.argument(0), process.tables).filter { task in
                agents.contains { $0.containers[task.id]?.state == .running }
            }
            let task: ClusterTask = try step.require(running.first, "such container")
            let host: SimulatedAgent = try step.require(task.nodeID.flatMap { agent($0) }, "node")
            if step.verb == "save" { host.write(as: task.id) } else { _ = host.endContainer(of: task.id) }
        case "cut", "part", "stall", "reboot", "kill":
            disturb(try worker(step, 0), by: step.verb, for: try step.time(step.argument(1)))
        default: throw step.failure("there is no verb \(step.verb)")
        }
    }

    private func disturb(_ worker: SimulatedAgent, by verb: String, for duration: Microseconds) {
        switch verb {
        case "cut": worker.cutOff(until: now + duration)
        case "part": worker.leases.partedFromWorkersUntil = now + duration
        case "stall": worker.stalledUntil = now + duration
        default:
            worker.crash(isReboot: verb == "reboot")
            scheduler.after(duration) { worker.start() }
        }
    }

    // MARK: Waits

    private func awaitState(_ step: ScriptStep) throws {
        let subject: String = try step.argument(1)
        switch try step.argument(0) {
        case "task": try wait(in: step) { try !tasks(step, of: subject, $0).isEmpty }
        case "node":
            let id: NodeID = try worker(step, 1).id
            let state: NodeState = try step.choice(step.argument(2))
            try wait(in: step) { $0.nodes[id]?.status.state == state }
        case "transfer":
            let phase: VolumeTransfer.Phase = try step.choice(subject)
            try wait(in: step) { tables in tables.transfers.contains { $0.phase == phase } }
        default: throw step.failure("only a task, a node or a transfer can be awaited")
        }
    }

    /// Runs until the first event after which the leader's state meets the condition.
    private func wait(in step: ScriptStep, until condition: (ClusterTables) throws -> Bool) throws {
        func isMet() throws -> Bool {
            guard let leader, leader.duties != nil else { return false }
            return try condition(leader.tables)
        }
        if try isMet() { return }
        try run(until: now + Self.stepTimeout) { (try? isMet()) != false }
        guard try isMet() else { throw step.failure("it has waited in vain") }
    }

    // MARK: Writes

    /// Returns once the changes are stored.
    private func write(_ step: ScriptStep, _ changes: (ClusterTables) throws -> [Change]) throws {
        for _ in 0..<Self.writeAttempts {
            let process: ManagerProcess = try step.require(leader, "leader")
            let wanted: [Change] = try changes(process.tables)
            if wanted.isEmpty { return }
            var isStored: Bool?
            propose(wanted, through: process) { isStored = $0 }
            try wait(in: step) { _ in isStored != nil }
            if isStored == true { return }
        }
        throw step.failure("the managers refuse its write")
    }

    private func serviceChanges(_ step: ScriptStep, _ tables: ClusterTables) throws -> [Change] {
        func creation(of former: ServiceSpec, as name: String) throws -> Change {
            var spec: ServiceSpec = try step.applied(to: former)
            spec.name = name
            return .create(.service(Service(id: ServiceID(value: UInt128(1_000 + nextValue())), spec: spec)))
        }
        if step.verb == "create" {
            var spec: ServiceSpec = ServiceSpec(
                name: "", task: TaskSpec(container: ContainerSpec(image: "v1")), mode: .replicated(1))
            spec.task.restart.delay = .zero
            return [try creation(of: spec, as: step.argument(0))]
        }
        let present: Service = try service(step, tables)
        let removal: Change = .delete(.service(present.id), version: nil)
        if step.verb == "remove" { return [removal] }
        // As with the random operators, a task may have to wait for `volume use` after these.
        if step.verb == "rename" || step["mounts"] != nil { badDay.hasBegun = true }
        if step.verb == "rename" { return [removal, try creation(of: present.spec, as: step.argument(1))] }
        let spec: ServiceSpec = try step.applied(to: present.spec)
        return update(present) { $0 = spec }
    }

    /// The arguments are the availabilities of the workers, in their order.
    private func availabilityChanges(_ step: ScriptStep, _ tables: ClusterTables) throws -> [Change] {
        var changes: [Change] = []
        for (worker, name) in zip(agents, step.arguments) {
            let availability: NodeAvailability = try step.choice(name)
            if let node = tables.nodes[worker.id] { changes += set(availability, node) }
        }
        return changes
    }

    private func moveChanges(_ step: ScriptStep, _ tables: ClusterTables, at time: Timestamp) throws -> [Change] {
        let volume: String = try step.argument(0)
        let source: NodeID = try worker(step, 1).id
        if step.verb == "cancel" {
            let cluster: Cluster = try VolumeMoves.cancel(volume, on: source, in: tables, now: time)
            return [.update(.cluster(cluster), bySpec: false)]
        }
        let move = try VolumeMoves.start(
            volume, from: source, to: try worker(step, 2).id, bytesPerSecond: 0, isForced: false,
            id: TransferID(value: UInt128(1_000 + nextValue())), in: tables, now: time)
        return [.update(.cluster(move.cluster), bySpec: false)]
    }

    /// The arguments are the stack's services, as `NAME:IMAGE` or `NAME:IMAGE:IMAGE-OF-HOOK`.
    private func deploy(_ step: ScriptStep) throws {
        var wish: StackWish = StackWish(stack: "shop", release: nextValue(), parts: [])
        for argument in step.arguments {
            let words: [String] = argument.split(separator: ":").map { String($0) }
            let image: String = try step.require(words.dropFirst().first, "image")
            var part: StackWish.Part = StackWish.Part(name: words[0], image: image, isJob: image == Self.jobImage)
            part.hook = words.dropFirst(2).first
            wish.parts.append(part)
        }
        if let timeout = step["rollback-after"] {
            wish.rollsBack = true
            wish.timeout = .microseconds(try step.time(timeout))
        }
        deployers.clients.append(deployer(of: wish, steps: (before: 200, after: 200), detaches: false))
    }

    // MARK: Names

    private func worker(_ step: ScriptStep, _ index: Int) throws(Violation) -> SimulatedAgent {
        let name: String = try step.argument(index)
        return try step.require(agents.first { $0.description.hostname == name }, "node \(name)")
    }

    private func service(_ step: ScriptStep, _ tables: ClusterTables) throws(Violation) -> Service {
        let name: String = try step.argument(0)
        return try step.require(tables.service(named: name), "service \(name)")
    }

    private func tasks(_ step: ScriptStep, of service: String, _ tables: ClusterTables) throws -> [ClusterTask] {
        try tables.tasks.sorted.filter { task in
            guard task.serviceName == service else { return false }
            return try step.matches(task, on: task.nodeID.flatMap { tables.nodes[$0]?.hostname })
        }
    }
}
