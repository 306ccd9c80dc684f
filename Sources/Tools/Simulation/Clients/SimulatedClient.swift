import ClusterMessages
import ClusterModel
import ClusterState
import Consensus
import Primitives

/// A client that reads and writes registers, one operation at a time, through varying managers.
final class SimulatedClient {
    private static let timeout: Microseconds = 3_000_000
    private static let longestRetry: Microseconds = 15_000_000

    private unowned let world: Simulation
    private let number: Int
    private var target: RaftID = 1
    /// The last observed version and value of each register.
    private var known: [Int: (version: UInt64, value: UInt64)] = [:]
    private var calls = 0
    private var isThinking = false
    /// Numbers the think timers, so that a superseded one is ignored.
    private var thoughts = 0
    /// The latest attempt of the current write, counted from 0.
    private var lastAttempt = 0

    init(_ number: Int, in world: Simulation) {
        self.number = number
        self.world = world
    }

    func start() { think() }

    private func think() {
        isThinking = true
        thoughts += 1
        let thought = thoughts
        world.scheduler.after(world.chance.pick(0...2_000 * world.options.thinkMilliseconds)) { [self] in
            if world.isOverForClients || thought != thoughts { return }
            operate()
        }
    }

    /// Sends the next operation to `manager` immediately, unless one is in flight.
    func hurry(to manager: RaftID, writing isWrite: Bool) {
        guard isThinking, !world.isOverForClients else { return }
        thoughts += 1
        isThinking = false
        calls += 1
        target = manager
        let key = world.chance.pick(0...world.options.keys - 1)
        if isWrite { write(key) } else { read(key) }
    }

    private func operate() {
        isThinking = false
        calls += 1
        if world.chance.percent(15) { target = world.chance.pick(world.managers)?.id ?? target }
        let key = world.chance.pick(0...world.options.keys - 1)
        if world.chance.percent(world.options.readPercent) { read(key) } else { write(key) }
    }

    // MARK: Reads

    private func read(_ key: Int) {
        let call = calls
        let operation = world.history.call(key, number, .read, at: world.now)
        timeOut(call)
        submit(
            .read { [self] outcome in
                guard calls == call else { return }
                switch outcome {
                case .success(let tables):
                    let config = tables.configs[SimulatedClient.id(of: key)]
                    let value = config.map { SimulatedClient.value(in: $0.data) } ?? 0
                    world.history.finish(key, operation, .value(value), at: world.now)
                    known[key] = config.map { ($0.meta.version, value) }
                    if let config { world.saw(value, version: config.meta.version) }
                case .failure: followLeader()
                }
                finish()
            }, to: target)
    }

    // MARK: Writes

    /// A write in flight.
    private struct Write {
        let call: Int
        let key: Int
        let value: UInt64
        let operation: Int
        /// The manager that forwards the write to the leader.
        let proposer: RaftID
        var attempts: ProposalAttempts
        var attempt = 0
    }

    private func write(_ key: Int) {
        let seen = known[key]
        // Prefer deleting a register whose write is about to be retried.
        let isDeletion = seen != nil && world.chance.percent(world.doubted.contains(key) ? 80 : 8)
        let value = isDeletion ? 0 : world.nextValue()
        let operation = world.history.call(
            key, number, .compareAndSet(expected: seen?.value ?? 0, new: value), at: world.now)
        let transaction = Transaction(
            [change(key, seen: seen?.version, value)], time: world.wallClock(of: target))
        var attempts = ProposalAttempts(transaction, id: UInt64(number + 1) << 32 | UInt64(calls) << 1)
        attempts.begin(applied: world.manager(target)?.process?.tables.index ?? 0)
        let write = Write(
            call: calls, key: key, value: value, operation: operation, proposer: target, attempts: attempts)
        lastAttempt = 0
        timeOut(calls) { [self] in doubt(write) }
        propose(write)
    }

    /// Handles an unknown outcome by proposing the write again later, as managers do for their clients once they find a
    /// leader.
    private func doubt(_ write: Write) {
        // A later attempt is already in flight.
        guard write.attempt == lastAttempt else { return }
        guard write.attempt == 0, world.chance.percent(80) else { return finish() }
        lastAttempt += 1
        world.doubted.insert(write.key)
        world.scheduler.after(world.chance.pick(0...Self.longestRetry)) { [self] in
            world.doubted.remove(write.key)
            guard calls == write.call, !world.isOverForClients else { return }
            world.coverage.note(.writeRepeated)
            var write = write
            _ = write.attempts.fail(Failure(.unknown, "no answer"))
            write.attempt = lastAttempt
            timeOut(write.call)
            propose(write)
        }
    }

    private func propose(_ write: Write) {
        submit(
            .propose(write.attempts.transaction) { [self] outcome in
                guard calls == write.call else { return }
                if write.attempt < lastAttempt {
                    // A failure of an earlier attempt says nothing about the latest.
                    guard case .success = outcome else { return }
                }
                switch outcome {
                case .success(let index): made(write, at: index)
                case .failure(let failure) where failure.code == .unknown:
                    world.coverage.note(.writeOfUnknownOutcome)
                    return doubt(write)
                case .failure(let failure) where [.unavailable, .resourceExhausted].contains(failure.code):
                    // These errors mean that the attempt had no effect.
                    if write.attempts.uncertainty == nil { world.history.withdraw(write.key, write.operation) }
                    followLeader()
                case .failure(let refusal): return refused(write, refusal)
                }
                finish()
            }, to: target)
    }

    private func made(_ write: Write, at index: LogIndex) {
        world.coverage.note(.writeAcknowledged)
        world.history.finish(write.key, write.operation, .set, at: world.now)
        known[write.key] = write.value == 0 ? nil : (index, write.value)
        if write.value != 0 { world.saw(write.value, version: index) }
    }

    private func refused(_ write: Write, _ refusal: Failure) {
        known[write.key] = nil
        var write = write
        guard write.attempts.fail(refusal) else {
            world.coverage.note(.writeRefusedAsStale)
            world.history.finish(write.key, write.operation, .refused, at: world.now)
            return finish { self.read(write.key) }
        }
        // An earlier attempt may have succeeded. The proposer knows once it has applied the refused entry.
        submit(
            .read { [self] outcome in
                guard calls == write.call else { return }
                guard case .success = outcome, let process = world.manager(write.proposer)?.process else {
                    return finish()
                }
                look(write, process)
            }, to: write.proposer)
    }

    private func look(_ write: Write, _ process: ManagerProcess) {
        var write = write
        switch write.attempts.look(process.outcomes) {
        case .made(let index):
            world.coverage.note(.earlierAttemptFound)
            made(write, at: index)
        case .notMade:
            world.coverage.note(.earlierAttemptRefuted)
            lastAttempt += 1
            write.attempt = lastAttempt
            write.attempts.begin(applied: process.tables.index)
            return propose(write)
        case .unknown: break
        }
        finish()
    }

    private func change(_ key: Int, seen version: UInt64?, _ value: UInt64) -> Change {
        let id = SimulatedClient.id(of: key)
        if value == 0 { return .delete(.config(id), version: version) }
        var writer = ByteWriter()
        writer.write(value)
        writer.write(bytes: [UInt8](repeating: UInt8(truncatingIfNeeded: value), count: world.options.valueBytes))
        let config = Config(
            id: id, meta: Meta(version: version ?? 0), name: "register-\(key)", data: writer.bytes)
        return version == nil ? .create(.config(config)) : .update(.config(config), bySpec: true)
    }

    static func id(of key: Int) -> ConfigID { ConfigID(value: UInt128(key + 1)) }

    private static func value(in data: [UInt8]) -> UInt64 {
        data.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    // MARK: Transport

    /// Switches to the manager that the current target believes to be the leader.
    private func followLeader() {
        target = world.manager(target)?.process?.node.leader ?? world.chance.pick(world.managers)?.id ?? target
    }

    /// A manager that is down rejects the request; one that dies after accepting it never answers.
    private func submit(_ input: ManagerInput, to manager: RaftID) {
        world.scheduler.after(world.chance.pick(0...1_000)) { [self] in
            guard let process = world.manager(manager)?.process else {
                let absence = Failure(.unavailable, "the manager does not run")
                switch input {
                case .propose(_, let completion): completion(.failure(absence))
                case .read(let completion): completion(.failure(absence))
                default: break
                }
                return
            }
            process.push(input)
        }
    }

    private func timeOut(_ call: Int, _ body: (() -> Void)? = nil) {
        world.scheduler.after(Self.timeout) { [self] in
            guard calls == call else { return }
            target = world.chance.pick(world.managers)?.id ?? target
            if let body { body() } else { finish() }
        }
    }

    private func finish(_ next: (() -> Void)? = nil) {
        calls += 1
        if let next { next() } else { think() }
    }
}
