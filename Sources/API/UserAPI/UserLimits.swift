/// Limits of users, their keys and their connections.
package enum UserLimits {
    static let users = 1000
    static let nameBytes = 64
    static let patternsPerUser = 100
    static let patternBytes = 100
    static let keysPerUser = 32
    static let commentScalars = 100
    /// Names and addresses in the managers' certificates, besides their own.
    static let hosts = 32
    static let invitationAddresses = 5
    static let longestValidity = Duration.seconds(100 * 365 * 86_400)

    /// Stored sessions. A further one ends the one that was used longest ago.
    static let browsersPerUser = 32
    static let sessionValidity: Duration = .seconds(86_400)
    static let lastingValidity: Duration = .seconds(30 * 86_400)
    /// A session's use is stored this rarely. It also limits the writes that a viewer can cause.
    static let useInterval: Duration = .seconds(300)
    static let shortestSessionSecretBytes = 32
    /// SSH logins and dashboard sessions at one manager.
    package static let sessionsPerUser = 128
    /// Open connections at one manager, so that no user takes all of its file descriptors.
    package static let connectionsPerUser = 2048

    /// In Unicode scalars. OWASP asks for 15 where a password can be the only factor.
    static let passwordLength = 15...256
    /// Characters of a password that continue no sequence, repetition or well-known word.
    static let unforeseenCharacters = 8
    /// Argon2id's costs, above OWASP's minimum of 19 MiB and two passes.
    static let hashBytes = 32 << 20
    static let hashPasses: UInt64 = 3
    /// Passwords that wait for each of a manager's two threads that hash.
    static let waitingHashes = 32
    /// Wrong passwords and codes from one address, browser or session, at one manager.
    static let guessesOfOne = GuessLimits.Rate(atOnce: 10, interval: .seconds(180))
    /// Those for one name. It is the higher rate, so that a single client cannot use it up.
    static let guessesOfName = GuessLimits.Rate(atOnce: 20, interval: .seconds(120))
    /// RFC 4226 §4 recommends 160 bits.
    static let factorKeyBytes = 20...64
    static let recoveryCodes = 10
    /// A recovery code has this many groups of four digits.
    static let recoveryGroups = 4

    /// Removed people whom single sign-on keeps out.
    static let blockedPeople: Int = 5000
    /// Users whose rights one write changes. A transaction also has to hold their records for the audit log.
    static let usersPerWrite: Int = 50
    /// Steps of logins that wait for the OpenID Connect provider at one manager.
    static let providerSteps: Int = 32
    /// Time for which logins share the provider's description, so that strangers cannot cause a request each.
    static let discoveryValidity: Duration = .seconds(5)
    /// Age up to which a login through the provider counts like a password that is entered once more.
    static let recentLogin: Duration = .seconds(600)

    /// The TLS handshake, the whole of an enrolment, or the request at the login socket.
    package static let identificationTimeout = Duration.seconds(30)
    package static let unidentifiedConnections = 512
    /// A provider's code can have some kilobytes.
    package static let loginRequestBytes = 16 << 10

    /// Interval at which silent connections are compared with the state and the clock.
    package static let revocationInterval = Duration.milliseconds(100)
    /// Interval at which a manager with users' connections checks that its state is the cluster's.
    package static let confirmationInterval = Duration.seconds(10)
    /// Interval at which a manager opens and closes its listeners, as changes through other managers require.
    package static let listenerInterval = Duration.seconds(1)

    static let authorityValidity = Duration.seconds(20 * 365 * 86_400)
    /// Tolerates clients whose clocks are behind.
    static let backdating = Duration.seconds(86_400)
}
