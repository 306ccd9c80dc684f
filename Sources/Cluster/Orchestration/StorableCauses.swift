public import ClusterModel
public import ClusterState

extension CausedStatus {
    /// The status without its stated cause while a node is too old to read it.
    public func storable(in tables: ClusterTables) -> Self {
        var status = self
        status.statedCause = statedCause?.storable(in: tables)
        return status
    }
}

extension Cause {
    /// Nil while a node is too old to read causes.
    public func storable(in tables: ClusterTables) -> Cause? {
        StoredFeature.refusal(of: [.cause], in: tables) == nil ? self : nil
    }
}
