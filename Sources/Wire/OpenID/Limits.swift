/// Limits of single sign-on.
public enum OpenIDLimits {
    /// Time for one request to the provider, with its body. A login makes up to four.
    public static let requestTimeout: Duration = .seconds(10)
    public static let answerBytes: Int = 256 << 10
    /// Time for logging in at the provider, which may include setting up a second factor there.
    public static let attemptValidity: Duration = .seconds(900)
    /// Logins of one person within that time. It also limits the writes that a viewer can cause.
    static let loginsPerValidity: Int = 32
    /// Tolerated difference between the clocks of the provider and of a manager.
    static let clockSkew: Duration = .seconds(120)

    /// RFC 7518 §3.3 demands 2048 bits.
    static let modulusBytes: ClosedRange<Int> = 256...1024
    static let signingKeys: Int = 64
    /// OpenID Connect Core §2.
    static let subjectBytes: Int = 255
    /// Leaves room for a number within the limit of users' names.
    static let nameBytes: Int = 56

    /// An address, a client's ID or secret, or the name of a group or claim.
    static let settingBytes: Int = 1024
    static let authorityBytes: Int = 32 << 10
    static let groups: Int = 100
    /// In all groups together, since one person may be in each.
    static let patterns: Int = 100
    static let patternBytes: Int = 100
    static let scopes: Int = 20
    static let dashboards: Int = 10

    /// Text of the provider that a message quotes.
    static let quotedScalars: Int = 300
}
