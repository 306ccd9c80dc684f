import ClusterModel
import DockerSchema
import Primitives

/// Decides when a problem has lasted, and when it is over. Pure.
///
/// It counts surveys instead of time, and a new leader counts from zero. So neither a jump of the clock nor a new
/// leader's incomplete view of the nodes begins or ends an incident.
struct IncidentWatch: Sendable {
    private struct Sighting {
        var lastSurvey = 0
        /// The surveys that have listed it without a cause. Gaps shorter than a recovery do not reset them.
        var count = 0
        /// The id of its cause in the last survey that listed it.
        var cause: String?
    }

    private var surveys = 0
    private var sightings: [String: Sighting] = [:]
    private var listed: [Docker.ClusterProblem] = []
    /// The ids of the listed problems and of their consequences.
    private var present: Set<String> = []

    /// - Parameter planned: the ids of the problems that begin no incident.
    mutating func observe(_ problems: [Docker.ClusterProblem], planned: Set<String> = [], _ stored: Notifications) {
        let open = stored.openProblems
        sightings = sightings.filter { open.contains($0.key) || isRecent($0.key) }
        surveys += 1
        listed = problems.filter { !planned.contains($0.ID) }
        present = []
        for problem in problems {
            present.insert(problem.ID)
            let count = sightings[problem.ID]?.count ?? 0
            sightings[problem.ID] = Sighting(lastSurvey: surveys, count: count + 1)
            for consequence in problem.Consequences {
                present.insert(consequence.ID)
                sightings[consequence.ID] = Sighting(lastSurvey: surveys, cause: problem.ID)
            }
        }
        for id in open where !present.isDisjoint(with: Self.problems(hiding: id)) {
            sightings[id, default: Sighting()].lastSurvey = surveys
        }
    }

    /// The problems that take another's place in the list although it is not over: a lost node reports nothing about
    /// itself or its volumes, and a replica is listed as either missing or looping.
    private static func problems(hiding id: String) -> [String] {
        if let other = otherForm(of: id) { return [other] }
        let parts = id.split(separator: "/")
        return parts.count > 1 ? ["\(Problem.Kind.nodeDown.name)/\(parts[1])"] : []
    }

    /// A failing replica is missing until it has failed often enough for a loop, and again once it has no restarts left.
    private static func otherForm(of id: String) -> String? {
        let kind = String(id.prefix { $0 != "/" })
        let (missing, loop) = (Problem.Kind.replicasMissing.name, Problem.Kind.crashLoop.name)
        guard kind == missing || kind == loop else { return nil }
        return "\(kind == missing ? loop : missing)\(id.dropFirst(kind.count))"
    }

    private func absence(of id: String) -> Int { surveys - (sightings[id]?.lastSurvey ?? 0) }

    private func isRecent(_ id: String) -> Bool { absence(of: id) < NotificationLimits.recoverySurveys }

    /// Brings the incidents in line with the surveys so far.
    func update(_ stored: inout Notifications, now: Timestamp) {
        begin(&stored, now: now)
        trackConsequences(&stored)
        for var incident in stored.incidents where incident.endedAt == nil && incident.consequences.isEmpty {
            let damping = 2 * Int(min(incident.relapses, NotificationLimits.dampedRelapses))
            guard absence(of: incident.problem) >= NotificationLimits.recoverySurveys << damping else { continue }
            (incident.endedAt, incident.lines) = (now, [])
            stored.announce(incident)
        }
        stored.forgetEnded(now: now)
    }

    private func begin(_ stored: inout Notifications, now: Timestamp) {
        let explained = Set(stored.incidents.flatMap(\.consequences))
        let known = Dictionary(stored.incidents.map { ($0.problem, $0) }) { $1 }
        let reportedAsOther = Set(stored.openProblems.subtracting(present).compactMap { Self.otherForm(of: $0) })
        var room = NotificationLimits.incidents - stored.openProblems.count
        for problem in listed {
            let needed =
                explained.contains(problem.ID) ? NotificationLimits.aftermathSurveys : NotificationLimits.lastingSurveys
            guard let count = sightings[problem.ID]?.count, count >= needed else { continue }
            let former = known[problem.ID]
            if let former, former.endedAt == nil {
                var worse = Incident(problem, now: now)
                let isFurtherLoss = worse.kind == Problem.Kind.dataLost.name && worse.summary != former.summary
                guard problem.isFailure && !former.isFailure || isFurtherLoss else { continue }
                (worse.since, worse.relapses, worse.consequences) = (former.since, former.relapses, former.consequences)
                stored.announce(worse)
            } else if room > 0, !reportedAsOther.contains(problem.ID) {
                room -= 1
                var incident = Incident(problem, now: now)
                if let former, let end = former.endedAt, now - end < NotificationLimits.relapseWindow {
                    incident.relapses = former.relapses + 1
                }
                stored.announce(incident)
            }
        }
    }

    /// A consequence keeps its incident open until it is over, has another cause, or is reported by itself.
    private func trackConsequences(_ stored: inout Notifications) {
        let open = stored.openProblems
        let current = Dictionary(listed.map { ($0.ID, $0.Consequences.map(\.ID)) }) { $1 }
        var room = NotificationLimits.consequences
        for (index, incident) in stored.incidents.enumerated() where incident.endedAt == nil {
            let all = Set(incident.consequences).union(current[incident.problem] ?? [])
            let kept = all.filter { id in
                let cause = sightings[id]?.cause ?? incident.problem
                return isRecent(id) && !open.contains(id) && cause == incident.problem
            }
            stored.incidents[index].consequences = Array(kept.sorted().prefix(room))
            room -= min(room, kept.count)
        }
    }
}

extension ClusterSpec {
    var surveyInterval: Duration {
        let range = NotificationLimits.surveyIntervals
        return min(max(heartbeatPeriod, range.lowerBound), range.upperBound)
    }
}
