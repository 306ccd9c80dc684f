import Access
import DockerSchema
import EngineCore
import EnginePorts
import Primitives

/// The last hour and day of a node, its services, its tasks and its front door. No I/O.
struct CurveHistory: Sendable {
    typealias Span = Docker.Curves.Span
    private typealias Key = CurveTable.Key

    enum Subject: Hashable, Sendable {
        /// The machine, with all host names.
        case node
        /// The sum of the named services and those of the stack, with the host names of the named ones.
        case services(Set<String>, stack: String?)
        case task(String)
    }

    private static let machineKey = Key(name: "")

    private var machine = CurveTable(width: CurveSample.Counters.pointWidth, limit: 1)
    /// Services have curves of their own, which outlive those of their tasks.
    private var services: CurveTable
    private var tasks: CurveTable
    private var hosts: CurveTable
    private var last: CurveSample?

    init(
        tasks: Int = EngineLimits.taskCurves, services: Int = EngineLimits.serviceCurves,
        hosts: Int = EngineLimits.hostCurves
    ) {
        self.tasks = CurveTable(width: CurveSample.Counters.pointWidth, limit: tasks)
        self.services = CurveTable(width: CurveSample.Counters.pointWidth, limit: services)
        self.hosts = CurveTable(width: 2, limit: hosts)
    }

    private var machineCurve: CurveTable.Curve? { machine.curves[CurveHistory.machineKey] }

    // MARK: Recording

    /// Records the step that ended last. The first sample only provides the counters to start from.
    mutating func record(_ sample: CurveSample) {
        guard let former = last else {
            last = sample
            return
        }
        let (step, elapsed) = (CurveSample.step(endedAt: sample.time), sample.instant - former.instant)
        guard step >= 0, step != CurveSample.step(endedAt: former.time), elapsed >= EngineLimits.curveSampleGap
        else { return }
        last = sample
        let seconds = Double(elapsed.wholeNanoseconds) / 1e9
        let samples = Span.day.samples(upTo: step).count { $0 == step || machineCurve?.hour[$0] != nil }
        let own = sample.machine.point(since: former.machine, seconds: seconds)
        machine.record([CurveHistory.machineKey: own], at: step, samples: samples)

        var (taskPoints, servicePoints): ([Key: [Float]], [Key: [Float]]) = ([:], [:])
        for (id, task) in sample.tasks {
            // The totals of a task that ran before without being sampled cover an unknown time.
            let isNew = task.startedAt.map { $0 >= former.time - elapsed } ?? false
            let before = former.tasks[id]?.counters ?? (isNew ? CurveSample.Counters() : task.counters)
            let point = task.counters.point(since: before, seconds: seconds)
            taskPoints[Key(name: id, owner: task.stack)] = point
            servicePoints.add(point, to: Key(name: task.service, owner: task.stack))
        }
        tasks.record(taskPoints, at: step, samples: samples)
        services.record(servicePoints, at: step, samples: samples)
        hosts.record(CurveHistory.points(of: sample.routes, since: former.routes, seconds), at: step, samples: samples)
    }

    private static func points(
        of routes: [RouteResponses], since former: [RouteResponses], _ seconds: Double
    ) -> [Key: [Float]] {
        // The proxy outlives swarmd, so its first totals cover an unknown time.
        if former.isEmpty { return [:] }
        let earlier = Dictionary(former.map { ([$0.host, $0.path, $0.service], $0) }) { first, _ in first }
        var points: [Key: [Float]] = [:]
        for route in routes {
            var counts = [route.responses, route.errors]
            let before = earlier[[route.host, route.path, route.service]]
            // A reload sets the counters to zero.
            if let before, before.responses <= route.responses,
                before.errors <= route.errors
            {
                counts = [route.responses - before.responses, route.errors - before.errors]
            }
            counts[1] += route.abandoned - min(route.abandoned, before?.abandoned ?? 0)
            counts[0] = max(counts[0], counts[1])
            points.add(counts.map { Float(Double($0) / seconds) }, to: Key(name: route.host, owner: route.service))
        }
        return points
    }

    // MARK: Reading

    func curves(of subject: Subject, over span: Span, now: Timestamp, for rights: Rights = .administrator)
        -> Docker.Curves
    {
        var newest = CurveSample.step(endedAt: now)
        // The sample of the step that has just ended may still be under way.
        if machineCurve?.lastStep == newest - 1 { newest -= 1 }
        let end = (newest + 1) / span.samplesPerStep
        let steps = end - Int64(span.answeredSteps)..<end
        var answer = Docker.Curves(Start: steps.lowerBound * span.stepSeconds, Step: span.stepSeconds)
        let usage: [[Double?]]
        var served: [Key: CurveTable.Curve] = [:]
        switch subject {
        case .node:
            usage = sum(of: Array(machine.curves.values), in: machine, span, steps)
            served = hosts.curves
            answer.Warnings = hosts.warnings("host names")
        case .services(let names, let stack):
            let found = services.curves.filter {
                (names.contains($0.key.name) || $0.key.owner == stack) && rights.mayView($0.key.owner)
            }
            usage = sum(of: Array(found.values), in: services, span, steps, isAbsenceZero: true)
            served = hosts.curves.filter { names.contains($0.key.owner) }
            answer.Warnings = services.warnings("services") + hosts.warnings("host names")
        case .task(let id):
            let found = tasks.curves.first { $0.key.name == id && rights.mayView($0.key.owner) }?.value
            usage = sum(of: found.map { [$0] } ?? [], in: tasks, span, steps)
            if found == nil { answer.Warnings = tasks.warnings("tasks") }
        }
        if !rights.viewsAll {
            // The stack of a host is known only from its service's tasks on this node.
            let visible = Set(services.curves.keys.filter { rights.mayView($0.owner) }.map(\.name))
            served = served.filter { visible.contains($0.key.owner) }
        }
        (answer.CPU, answer.Memory, answer.Received) = (usage[0], usage[1], usage[2])
        (answer.Sent, answer.Read, answer.Written) = (usage[3], usage[4], usage[5])
        answer.Hosts = served.sorted { $0.key < $1.key }.map { key, curve in
            let rates = sum(of: [curve], in: hosts, span, steps)
            return Docker.Curves.Host(Host: key.name, Service: key.owner, Requests: rates[0], Errors: rates[1])
        }
        return answer
    }

    /// Returns a list for each figure of the table's points.
    ///
    /// - Parameter isAbsenceZero: whether a subject uses nothing in the sampled steps that lack it, after its first.
    private func sum(
        of curves: [CurveTable.Curve], in table: CurveTable, _ span: Span, _ steps: Range<Int64>,
        isAbsenceZero: Bool = false
    ) -> [[Double?]] {
        var lists = [[Double?]](repeating: [], count: table.width)
        let zeroFrom = isAbsenceZero ? curves.map { $0.firstStep / span.samplesPerStep }.min() : nil
        let sampled = machineCurve
        for step in steps {
            var isKnown = step >= zeroFrom ?? .max && sampled?[span, step] != nil
            var total = [Double](repeating: 0, count: table.width)
            for curve in curves {
                guard let point = curve[span, step] else { continue }
                isKnown = true
                for (index, figure) in point.enumerated() { total[index] += Double(figure) }
            }
            for index in lists.indices { lists[index].append(isKnown ? Docker.Curves.rounded(total[index]) : nil) }
        }
        return lists
    }
}

extension CurveTable {
    fileprivate func warnings(_ subjects: String) -> [String] {
        omitted == 0 ? [] : ["a node keeps curves of at most \(limit) \(subjects), and has more"]
    }
}

extension [CurveTable.Key: [Float]] {
    fileprivate mutating func add(_ point: [Float], to key: Key) {
        self[key] = self[key].map { zip($0, point).map(+) } ?? point
    }
}
