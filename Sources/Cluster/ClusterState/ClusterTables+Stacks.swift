public import ClusterModel

/// A stack is not a stored object: services belong to it by label.
extension ClusterTables {
    /// Ordered by name.
    public func services(ofStack name: String) -> [Service] {
        services.sorted.filter { $0.spec.stack == name }.sorted { $0.spec.name < $1.spec.name }
    }
}
