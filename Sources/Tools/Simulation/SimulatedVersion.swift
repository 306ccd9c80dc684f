import ClusterModel

extension EngineVersion {
    /// The version that simulated nodes report, which reads all stored features. The length of its text affects each
    /// run, so another length would give the recorded seeds other histories.
    static let simulated: EngineVersion = EngineVersion(9, 0, 0)
}
