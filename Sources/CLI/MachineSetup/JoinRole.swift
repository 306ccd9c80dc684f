import ArgumentParser

/// The role in which a machine joins a cluster.
package enum JoinRole: String, ExpressibleByArgument, CaseIterable, Sendable {
    case worker
    case manager
}
