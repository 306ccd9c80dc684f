public import ClusterModel

extension Author {
    /// The stored mark of a revision that the leader has made by itself. No user can have this name.
    public static let automaticRollback = Author(name: "(automatic rollback)")
}
