/// The role in which a machine joins a cluster.
package enum JoinRole: String, CaseIterable, Sendable {
    case worker
    case manager
}
