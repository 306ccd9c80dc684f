/// The limits of deploying a commit.
package enum CommitLimits {
    /// The variables of a `.env` whose names are stored with the deployed commit. Its unset ones need room too.
    static let listedVariables = 100
    /// The compressed objects of one fetch or push.
    static let packBytes = 256 << 20
    /// The files of a commit together.
    static let checkoutBytes = 512 << 20
    /// The files, folders and links of a commit.
    static let entries = 100_000
    /// The listing of a commit. A few small objects can describe a tree of any size.
    static let listingBytes = 24 << 20
    /// The output and the errors of other git commands.
    package static let outputBytes = 1 << 20
    /// The time for one git command, a fetch or the upload of a push included.
    static let gitSeconds = 600
    /// The interval at which a running git command is checked against its limits.
    static let checkMilliseconds: Int32 = 50
    /// The lines of git's errors in a message.
    static let errorLines = 4
    /// An author's name, or a subject.
    static let textCharacters = 200
    /// The warnings in a commit's report.
    static let warnings = 200
    static let warningCharacters = 1000
    /// The paths that a message lists.
    static let shownPaths = 5
    /// The longest wait for a commit's tasks. With a rollback, it must fit into the hour that the leader gives a run.
    static let longestTimeoutSeconds = 25 * 60
    /// The time without requests after which a preview sleeps, unless its file sets one.
    static let previewSleep = "15m"

    /// The branches, tags, options and shallow roots of one push.
    static let pushLines = 1000
    /// The time for which a client may send or read nothing.
    static let clientSeconds = 30
    /// The wait for another push to the same stack.
    static let queueSeconds = 900
    static let queueMilliseconds = 250
    static let leaseRetrySeconds = 1
    /// The interval of lease renewals, and of keep-alive packets to the client.
    static let renewalSeconds = 5
    /// The packs of a cached repository above which they are merged.
    static let cachedPacks = 50
    /// A cached repository above this size is dropped.
    static let cachedBytes = 2 * packBytes
    /// A cached repository is dropped after this time without a push.
    static let cachedSeconds = 30 * 24 * 3600
}
