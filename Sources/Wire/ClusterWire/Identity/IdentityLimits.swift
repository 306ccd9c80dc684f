public enum IdentityLimits {
    static let rootValidity = Duration.seconds(20 * 365 * 86_400)
    /// An operator's root must be valid at least this much longer, because no node can reconnect after the root
    /// expires.
    static let shortestOwnRoot = Duration.seconds(365 * 86_400)
    /// Operators are warned this long before the root expires, because they have to replace it with all nodes up.
    static let rootNotice = Duration.seconds(90 * 86_400)
    /// Certificates are backdated by this much, for nodes whose clocks lag.
    static let backdating = Duration.seconds(3600)
    /// Maximum number of manager addresses in a token.
    public static let tokenAddresses = 7
    /// Validity of a joiner's self-signed certificate. Short, because it is used only for joining.
    static let joinerValidity = Duration.seconds(86_400)
    /// Maximum number of roots trusted at once: the newest, and older ones that may still be some node's only root.
    public static let trustedRoots = 5
}
