import ClusterModel
import Primitives

/// The schedule of polls, and their latest answers: one for each remote, however many stacks follow it.
struct Polls: Sendable {
    /// The answer of a poll that began while a stack followed the remote.
    struct Answer {
        var outcome: PollOutcome
        var knownHosts: String
        /// Consecutive failed polls.
        var failures: Int
        /// The stack's counts when the poll began.
        var pollRequests: UInt64
        var deployRequests: UInt64

        var heads: [String: String]? { if case .heads(let heads) = outcome { heads } else { nil } }
    }

    private struct Requests: Hashable {
        var poll: UInt64
        var deploy: UInt64
    }

    private struct Entry {
        /// The requests, by stack, that the running poll serves; nil if none runs.
        var running: [String: Requests]?
        var served: [String: Requests] = [:]
        /// Whether the running poll may have read the repository before a change that is known already.
        var isOutdated = false
        var outcome: PollOutcome?
        var knownHosts = ""
        var failures = 0
        var endedAt: Timestamp?
    }

    private var entries: [GitRemote: Entry] = [:]

    func answer(of remote: GitRemote, for stack: String) -> Answer? {
        guard let entry = entries[remote], let outcome = entry.outcome, let requests = entry.served[stack] else {
            return nil
        }
        return Answer(
            outcome: outcome, knownHosts: entry.knownHosts, failures: entry.failures, pollRequests: requests.poll,
            deployRequests: requests.deploy)
    }

    mutating func finish(_ remote: GitRemote, _ outcome: PollOutcome, knownHosts: String, now: Timestamp) {
        guard var entry = entries[remote], let running = entry.running else { return }
        if !entry.isOutdated {
            (entry.served, entry.outcome) = (running, outcome)
            entry.knownHosts = remote.knownHosts.isEmpty ? knownHosts : remote.knownHosts
            if case .fault = outcome { entry.failures += 1 } else { entry.failures = 0 }
        }
        (entry.running, entry.isOutdated, entry.endedAt) = (nil, false, now)
        entries[remote] = entry
    }

    /// Drops the answer, so that a new poll is due.
    mutating func discard(_ remote: GitRemote) {
        guard var entry = entries[remote] else { return }
        (entry.served, entry.isOutdated) = ([:], entry.running != nil)
        entries[remote] = entry
    }

    /// Starts the polls that are due. Stacks with an unfinished deployment go first, then requested polls.
    mutating func start(for stacks: [FollowedStack], now: Timestamp, _ pass: inout Follower.Pass) {
        var groups: [GitRemote: [FollowedStack]] = [:]
        for stack in stacks where !stack.source.isEnding {
            if let remote = stack.remote { groups[remote, default: []].append(stack) }
        }
        entries = entries.filter { $1.running != nil || groups[$0] != nil }
        let usual = max(FollowLimits.pollInterval, FollowLimits.pollSpacing * groups.count)
        var due: [(rank: Int, time: Timestamp, name: String, remote: GitRemote, requests: [String: Requests])] = []
        for (remote, members) in groups {
            let entry = entries[remote] ?? Entry()
            guard entry.running == nil else { continue }
            let requests = Dictionary(
                uniqueKeysWithValues: members.map {
                    ($0.name, Requests(poll: $0.source.pollRequests, deploy: $0.source.deployRequests))
                })
            let isRequested = requests.contains { entry.served[$0] != $1 }
            var pause = members.map { $0.repository?.interval ?? usual }.min() ?? usual
            if entry.failures > 0 {
                pause = Backoff(first: FollowLimits.pollRetry, ceiling: pause).pause(after: entry.failures)
            }
            // An end in the future means that the clock was set back.
            let time =
                entry.endedAt.flatMap { $0 > now ? nil : $0 + (isRequested ? FollowLimits.pollGap : pause) } ?? now
            guard time <= now else {
                pass.wake(at: time)
                continue
            }
            let rank = !isRequested ? 2 : members.contains { $0.source.returnRevision != nil } ? 0 : 1
            due.append((rank, time, members[0].name, remote, requests))
        }
        let room = FollowLimits.concurrentPolls - entries.values.count { $0.running != nil }
        for poll in due.sorted(by: { ($0.rank, $0.time, $0.name) < ($1.rank, $1.time, $1.name) }).prefix(room) {
            entries[poll.remote, default: Entry()].running = poll.requests
            pass.directives.append(.poll(poll.remote))
        }
    }
}
