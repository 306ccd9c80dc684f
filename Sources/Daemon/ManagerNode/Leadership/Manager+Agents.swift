import LinuxSystem
import Primitives

/// Where an agent should open its session.
enum Lead: Sendable {
    case here(Leader)
    /// `HOST:PORT`.
    case elsewhere(String)
    case unknown
}

extension Manager {
    /// Finds the leader, waiting briefly for an election in progress. Otherwise all rejected agents would keep retrying
    /// during the election.
    func whoLeads() async throws -> Lead {
        let deadline = Clock.now + ManagerLimits.electionWait
        while true {
            if let leader { return .here(leader) }
            // A newly elected leader that is not ready yet must not redirect to itself.
            if !isLeader, let address = leaderAddress { return .elsewhere(address) }
            if Clock.now >= deadline { return .unknown }
            try await Task.sleep(for: ManagerLimits.electionPollInterval)
        }
    }
}
