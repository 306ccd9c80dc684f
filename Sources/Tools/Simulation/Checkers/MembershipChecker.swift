import Consensus

/// Checks that any two majorities of consecutive memberships share a member. Otherwise two leaders could commit
/// different entries (paper §6, thesis §4.1).
struct MembershipChecker {
    private var last: (index: LogIndex, membership: Membership)

    init(founding: Membership) {
        last = (0, founding)
    }

    /// The newest membership.
    var current: Membership { last.membership }

    /// - Returns: the previous membership if this is the first member to apply the new one; otherwise nil.
    mutating func applied(_ membership: Membership, at index: LogIndex) throws(Violation) -> Membership? {
        guard index > last.index else { return nil }
        let before = last.membership
        last = (index, membership)
        if MembershipChecker.canDecideApart(before, membership) {
            throw .safety(
                "a majority of the voters \(membership.voters) + \(membership.outgoingVoters) of entry \(index) may share "
                    + "no member with one of \(before.voters) + \(before.outgoingVoters), which they follow")
        }
        return before
    }

    /// Whether some set of members is a quorum in one membership while the rest are a quorum in the other.
    private static func canDecideApart(_ one: Membership, _ other: Membership) -> Bool {
        let members = Array(Set(one.members + other.members))
        for choice in 0..<(1 << members.count) {
            let inside = Set(members.indices.filter { choice >> $0 & 1 == 1 }.map { members[$0] })
            if decides(inside, in: one), decides(Set(members).subtracting(inside), in: other) { return true }
        }
        return false
    }

    static func decides(_ some: Set<RaftID>, in membership: Membership) -> Bool {
        [membership.voters, membership.outgoingVoters].allSatisfy { voters in
            voters.isEmpty || 2 * some.intersection(voters).count > voters.count
        }
    }
}
