import ClusterModel

extension EngineVersion {
    /// The version that simulated nodes report: the first one with all stored features. The length of its text affects
    /// each run, so the build's own version would give the recorded seeds other histories after a release.
    static let simulated: EngineVersion = StoredFeature.allCases.map(\.since).max() ?? .current
}
