/// The limits of checks and updates of images. `docs/apps/image-updates.md` names those that users meet.
public enum ImageUpdateLimits {
    /// How long a check begins new requests: one that a user waits for, and one of the leader.
    public static let requestedCheckTime = Duration.seconds(30)
    public static let regularCheckTime = Duration.seconds(300)
    static let requestsPerRegistry = 4
    /// A registry counts as down once so many of its repositories have failed, without an answer in between.
    static let failingRepositories = 3
    /// A higher tag is a stray if its image is so much older. Maintained versions are rebuilt in any order.
    static let strayAge = Duration.seconds(180 * 86_400)
    /// The build times that one list of tags may ask for.
    static let measuredTags = 8
    /// The pulls for build times, at each registry and in each period. Docker Hub allows 100 without an account.
    static let measuringPulls = 20
    static let measuringPeriod = Duration.seconds(6 * 3600)
    static let longestRetryAfter = Duration.seconds(86_400)
    /// The least time before a registry without an answer is asked again: for a check, and for a scheduled run.
    static let checkRetry = Duration.seconds(3600)
    static let runRetry = Duration.seconds(300)

    /// A schedule's time is skipped if the cluster had no leader for so long after it.
    static let startWindow = Duration.seconds(3600)
    /// After so long, a run begins no further deployment. It also limits each backup.
    public static let runTime = Duration.seconds(3 * 3600)
    /// Other runs wait for a deployment until it has this age.
    static let exclusiveTime = Duration.seconds(900)
    static let deploymentTimeout = Duration.seconds(900)
    static let rememberedPulls = 100

    /// Together, these keep the cluster's object within a transaction.
    static let trackedImages = 500
    static let faultBytes = 300
    static let watchedImages = 100
    static let countedCrashes = 20
    static let excusedCrashes = 40
}
