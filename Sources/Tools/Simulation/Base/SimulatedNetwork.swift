import Consensus

/// The links between managers.
final class SimulatedNetwork {
    private struct Link: Hashable {
        let from: RaftID
        let to: RaftID
    }

    /// The shape of a network partition.
    enum Partition {
        /// Two sides that cannot reach each other.
        case split([RaftID], [RaftID])
        /// The first side cannot reach the second, but the reverse works.
        case oneWay([RaftID], [RaftID])
        /// Two sides, and one member that reaches both.
        case bridge([RaftID], [RaftID], by: RaftID)
        /// Each member reaches only its two neighbors.
        case ring([RaftID])

        fileprivate var fault: Fault {
            switch self {
            case .split: .partitionSplit
            case .oneWay: .partitionOneWay
            case .bridge: .partitionBridge
            case .ring: .partitionRing
            }
        }
    }

    private let options: SimulationOptions
    private let scheduler: Scheduler
    private let chance: Chance
    private let coverage: CoverageCounter
    private var blocked: Set<Link> = []
    private var lastArrival: [Link: Microseconds] = [:]
    /// The number of messages sent on each link. Messages are numbered to detect reordering.
    private var numbersSent: [Link: Int] = [:]
    private var newestNumber: [Link: Int] = [:]
    var isCalm = false
    /// The number of partitions so far.
    private(set) var partitions = 0
    /// The fault to count when the current partition blocks its first message; nil afterwards.
    private var partitionUnmet: Fault?

    init(
        options: SimulationOptions, scheduler: Scheduler, chance: Chance, coverage: CoverageCounter
    ) {
        self.options = options
        self.scheduler = scheduler
        self.chance = chance
        self.coverage = coverage
    }

    var isWhole: Bool { blocked.isEmpty }

    func heal() { blocked = [] }

    /// - Parameter fault: the fault to count once the partition blocks a message; nil to use its shape.
    func part(_ partition: Partition, as fault: Fault? = nil) {
        func cut(_ one: [RaftID], _ other: [RaftID]) {
            for from in one { for to in other { blocked.insert(Link(from: from, to: to)) } }
        }
        heal()
        partitions += 1
        partitionUnmet = fault ?? partition.fault
        switch partition {
        case .split(let one, let other):
            cut(one, other)
            cut(other, one)
        case .oneWay(let one, let other):
            cut(one, other)
        case .bridge(let one, let other, let bridge):
            cut(one.filter { $0 != bridge }, other.filter { $0 != bridge })
            cut(other.filter { $0 != bridge }, one.filter { $0 != bridge })
        case .ring(let members):
            for (place, from) in members.enumerated() {
                for (other, to) in members.enumerated() {
                    let distance = abs(place - other)
                    if distance > 1, distance < members.count - 1 { blocked.insert(Link(from: from, to: to)) }
                }
            }
        }
    }

    func isOpen(from: RaftID, to: RaftID) -> Bool { blocked.isEmpty || !blocked.contains(Link(from: from, to: to)) }

    /// - Parameters:
    ///   - wait: the delay before the message is sent.
    ///   - arrive: called on delivery, possibly more than once.
    ///   - lost: called if the message is dropped.
    func transmit(
        from: RaftID, to: RaftID, after wait: Microseconds, extra: Microseconds = 0,
        arrive: @escaping () throws -> Void, lost: @escaping () -> Void
    ) {
        if isCalm { return scheduler.after(wait + extra + chance.pick(100...1_000), arrive) }
        if chance.perMille(options.lossPerMille) {
            coverage.note(.messageLost)
            return lost()
        }
        let number = nextNumber(from: from, to: to)
        let isDoubled = chance.perMille(options.doublePerMille)
        if isDoubled { coverage.note(.messageDoubled) }
        for copy in 0..<(isDoubled ? 2 : 1) {
            scheduler.after(delay(from: from, to: to, after: wait + extra)) { [self] in
                guard isOpen(from: from, to: to) else {
                    coverage.note(.messageBlocked)
                    if let fault = partitionUnmet.take() { coverage.note(fault) }
                    return lost()
                }
                if copy == 0 { noteOrder(of: number, from: from, to: to) }
                try arrive()
            }
        }
    }

    private func nextNumber(from: RaftID, to: RaftID) -> Int {
        numbersSent[Link(from: from, to: to), default: 0] += 1
        return numbersSent[Link(from: from, to: to), default: 0]
    }

    private func noteOrder(of number: Int, from: RaftID, to: RaftID) {
        let link = Link(from: from, to: to)
        if number < newestNumber[link] ?? 0 { coverage.note(.messageReordered) }
        newestNumber[link] = max(number, newestNumber[link] ?? 0)
    }

    private func delay(from: RaftID, to: RaftID, after wait: Microseconds) -> Microseconds {
        var delay = wait + chance.pick(100...100 + options.delayMicroseconds)
        if chance.perMille(options.latePerMille) {
            coverage.note(.messageLate)
            delay += chance.pick(10_000...1_500_000)
        } else if options.isNetworkOrdered {
            let link = Link(from: from, to: to)
            let arrival = max(scheduler.now + delay, (lastArrival[link] ?? 0) + 1)
            lastArrival[link] = arrival
            delay = arrival - scheduler.now
        }
        return delay
    }
}
