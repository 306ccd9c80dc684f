import AgentCore
import ClusterModel
import Primitives

/// A simulated machine whose daemon may crash between any two steps, so that users may never get a response.
struct World {
    enum Request: CaseIterable { case create, start, stop, restart, kill, remove }

    /// The result of a directive, not yet delivered to the engine.
    enum Event {
        case started(ContainerID)
        case ended(ContainerID, ContainerExit)
        case removed(ContainerID)
    }

    /// A user's knowledge of a container.
    struct Expectation {
        var answered: Request
        /// True if a later request got no response, so it may or may not have taken effect.
        var isUnsure = false
        var daemonStarts = 0
        var reboots = 0
    }

    var random: SeededRandom
    var engine = Engine() { didSet { engine.assertSound() } }
    var now = Instant(nanoseconds: 1)
    var directives: [Engine.Directive] = []
    /// Pending requests. Each may be answered once `after` directives are done, because its effect is durable then.
    var asked: [ContainerID: (request: Request, after: Int)] = [:]
    var done = 0
    var events: [Event] = []
    var disk: [ContainerID: PlainContainer.Record] = [:]
    /// The runtime's containers: nil while running, otherwise the exit.
    var machine: [ContainerID: ContainerExit?] = [:]
    var expected: [ContainerID: Expectation] = [:]
    var rules: [ContainerID: (rule: RestartRule, isRemovedAtEnd: Bool)] = [:]
    /// Exit codes of programs that exited on their own since their last start.
    var ownEnds: [ContainerID: Int32] = [:]

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    mutating func pick(_ count: Int) -> Int { Int(random.next() % UInt64(count)) }
    func wallClock() -> Timestamp { Timestamp(nanoseconds: Int64(now.nanoseconds)) }

    // MARK: Steps

    mutating func step() {
        switch pick(20) {
        case 0..<4: request()
        case 4: programEnds()
        case 5: endDaemon(withMachine: false)
        case 6: if pick(3) == 0 { endDaemon(withMachine: true) }
        case 7...8:
            now = now + .milliseconds(pick(20_000))
            directives += engine.onTick(now: now)
        default: advance()
        }
    }

    /// Delivers one pending event or performs one pending directive, if there is any.
    mutating func advance() {
        if !events.isEmpty, directives.isEmpty || pick(2) == 0 {
            deliver(events.remove(at: pick(events.count)))
        } else if !directives.isEmpty {
            perform(directives.removeFirst())
            done += 1
        }
        answer()
    }

    mutating func request() {
        let ids = expected.keys.sorted()
        guard let id = ids.isEmpty ? nil : ids[pick(ids.count)], pick(4) != 0 else { return create() }
        let kind = Request.allCases[1 + pick(5)]
        // One request at a time per container: the result of concurrent requests is unspecified.
        guard asked[id] == nil else { return }
        let new: [Engine.Directive]
        do throws(Failure) {
            new =
                switch kind {
                case .create: []
                case .start: try engine.start(id, now: now)
                case .stop: try engine.stop(id, StopOrder(), now: now)
                case .kill: try engine.stop(id, .kill, now: now)
                case .restart: try engine.restart(id, StopOrder(), now: now)
                case .remove: try engine.remove(id, isForced: true, withVolumes: false, now: now)
                }
        } catch { return }
        // No directives means that the container is already in the requested state, or an operation is in progress.
        directives += new
        if !new.isEmpty { asked[id] = (kind, done + directives.count) }
    }

    mutating func create() {
        let id = ContainerID(high: UInt128(random.next()), low: 0)
        let isRemovedAtEnd = pick(4) == 0
        let rules: [RestartRule] = [.no, .always, .unlessStopped, .onFailure(maximum: 0)]
        let rule = isRemovedAtEnd ? .no : rules[pick(4)]
        let record = PlainContainer.Record(
            id: id, name: "", created: wallClock(), rule: rule, isRemovedAtEnd: isRemovedAtEnd)
        guard let new = try? engine.create(record, seed: random.next()) else { return }
        self.rules[id] = (rule, isRemovedAtEnd)
        directives += new
        asked[id] = (.create, done + directives.count)
    }

    mutating func programEnds() {
        let running = machine.filter { $0.value == nil }.keys.sorted()
        guard !running.isEmpty else { return }
        let id = running[pick(running.count)]
        let code = Int32(pick(2))
        ownEnds[id] = code
        end(id, code: code)
    }

    private mutating func end(_ id: ContainerID, code: Int32) {
        guard let state = machine[id], state == nil else { return }
        let end = ContainerExit(code: code, finishedAt: wallClock())
        machine[id] = end
        events.append(.ended(id, end))
    }

    /// Crashes the daemon, which loses all pending work. A machine crash also kills every container.
    mutating func endDaemon(withMachine: Bool) {
        done += directives.count
        directives = []
        events = []
        for id in asked.keys { expected[id, default: Expectation(answered: .create)].isUnsure = true }
        asked = [:]
        if withMachine { machine = machine.filter { $0.value != nil } }
        for id in expected.keys {
            expected[id]?.daemonStarts += 1
            if withMachine { expected[id]?.reboots += 1 }
        }
        engine = Engine()
        for (id, record) in disk.sorted(by: { $0.key < $1.key }) {
            let found: RestoredContainer =
                switch machine[id] {
                case .none: .none
                case .some(.none): .running(ContainerStatus(containerID: "\(id)"), since: wallClock())
                case .some(.some(let end)): .exited(end)
                }
            directives += engine.onRestored(record, found, now: now, wallClock: wallClock())
        }
    }

    // MARK: The shell

    private mutating func perform(_ directive: Engine.Directive) {
        switch directive {
        case .save(let record):
            disk[record.id] = record
        case .start(let id):
            machine[id] = .some(nil)
            ownEnds[id] = nil
            events.append(.started(id))
        case .stop(let id, _): end(id, code: 143)
        case .remove(let id, _):
            machine[id] = nil
            events.append(.removed(id))
        case .probe: break
        case .tell(let id, .removed):
            expected[id] = nil
            asked[id] = nil
        case .tell: break
        }
    }

    /// Answers the requests whose effect is durable and whose container is in the requested state.
    private mutating func answer() {
        for (id, (request, after)) in asked where after <= done {
            let isDone =
                switch request {
                case .create: true
                case .start, .restart: engine[id]?.phase == .running
                case .stop, .kill: engine[id]?.phase == .resting
                case .remove: false
                }
            guard isDone else { continue }
            asked[id] = nil
            expected[id] = Expectation(answered: request)
        }
    }

    private mutating func deliver(_ event: Event) {
        switch event {
        case .started(let id): directives += engine.onStarted(id, now: now, wallClock: wallClock())
        case .ended(let id, let end):
            // An exit is never delivered before the container's start.
            let isStarting = events.contains { if case .started(id) = $0 { true } else { false } }
            if isStarting { events.append(event) } else { directives += engine.onEnded(id, end, now: now) }
        case .removed(let id):
            disk[id] = nil
            directives += engine.onRemoved(id)
        }
    }

    // MARK: Quiescence

    /// Runs all pending work without further crashes or exits. Returns false if it never finishes.
    mutating func calmDown() -> Bool {
        for _ in 0..<10_000 {
            if directives.isEmpty, events.isEmpty {
                guard let next = engine.nextWakeUp else { return true }
                now = max(now, next)
                directives += engine.onTick(now: now)
            }
            advance()
        }
        return false
    }
}
