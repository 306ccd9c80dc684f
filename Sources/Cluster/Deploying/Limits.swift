/// The limits of waits for services, in commands and in the leader.
public enum WaitLimits {
    /// How long the tasks of a converged service or stack must be stable; see ``Settling``.
    public static let settleTime = Duration.seconds(1)
    /// How long a deployment waits for its other services after one has failed.
    static let othersAfterFailure = Duration.seconds(15)
    /// Crashes end no deployment by hand sooner than this after its other services are up, however short the restart delay.
    static let crashGrace = Duration.seconds(8)
    /// The longest watch of a task whose predecessor ran for more than the monitoring period, and then failed.
    static let prolongedWatch = Duration.seconds(30)
    /// How long a new command that listens nowhere is watched after the managers have accepted it.
    static let newCommandWatch = Duration.seconds(60)
    /// The delay before a mistake is named. If it ends the wait meanwhile, only the error names it.
    static let noticeDelay = Duration.seconds(2)
    /// A task without a health check counts as starting for the deployment's timeout divided by this.
    static let startTimesPerTimeout = 5
    /// How long after a failure, besides the monitoring period, another deployment still watches the replica.
    static let recentFailureTime = Duration.seconds(60)
    /// Timeout for a `service_started` dependency. Its dependents are then deployed anyway.
    static let startTimeout = Duration.seconds(60)
    /// How long after its start a dependency may take to listen, while a hook or set-up service waits for it.
    public static let listenTimeout = Duration.seconds(60)
    /// How long a hook waits for the restore of its volumes.
    static let hookDataTimeout = Duration.seconds(86_400)
    /// How long a plan waits for dependencies before it lets other deployments write.
    static let turnRetention = Duration.seconds(2)
    /// Tasks with the same error that a message names.
    public static let namedTasks = 3
}
