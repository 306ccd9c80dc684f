/// Limits for sharing images between nodes.
enum ClusterImageLimits {
    /// Timeouts for locating an image: per manager, and overall. A pull from a registry waits for this lookup.
    static let answerTime = Duration.seconds(2)
    static let findTime = Duration.seconds(5)
    /// Timeout for one manager to tell which images the cluster needs, and the most digests and names in one question.
    static let needsTimeout = Duration.seconds(5)
    static let keysPerQuestion = 2_000
    /// Timeout for reading one blob chunk from another node.
    static let readTime = Duration.seconds(300)
    /// How often a manager checks for newly pushed images, and how often it recomputes which images it must keep.
    static let look = Duration.seconds(1)
    static let retentionCheckInterval = Duration.seconds(30)
    /// Delay before a failed image fetch is retried.
    static let retry = Duration.seconds(60)
    /// Timeout and polling interval for a pushed image to reach another manager.
    static let copyTime = Duration.seconds(300)
    static let copyPollInterval = Duration.milliseconds(250)
    /// Chunk size for sending a blob to a registry client.
    static let registryPieceBytes = 64 << 10
}
