/// The limits that deployments share with other commands.
package enum CommandLimits {
    /// The shortest decrypted value that is masked in all output, and the shortest word of one that marks a setting as
    /// encrypted. Shorter ones occur by chance.
    package static let hiddenValueBytes = 6
    package static let encryptedWordBytes = 4
    /// Files of a stack that was written in a browser.
    package static let draftFiles = 200
    /// The size of all files that a stack ships, and the timeout for sending one file or folder.
    package static let shippedBytes = 256 << 20
    package static let shippingSeconds: Int64 = 600
    /// Time without output before a command says what it is waiting for.
    package static let silenceSeconds = 3
    /// Time before a command says that it waits for a registry lookup, which times out after ``imageAnswerSeconds``.
    package static let imageSilenceSeconds = 1
    /// Poll interval while a command waits for a service.
    package static let pollMilliseconds = 200
    /// Shorter at the start of a wait, since most tasks start within a fraction of a second.
    package static func pollInterval(after waited: Duration) -> Duration {
        min(max(waited / 4, .milliseconds(pollMilliseconds / 8)), .milliseconds(pollMilliseconds))
    }
    /// The time that the nodes get to learn of the first tasks of a service that was scaled to 0.
    package static let firstTasksSpreadTime = Duration.milliseconds(250)
    /// For `service run` with a command: the poll interval for its task, the silence before it says what it waits for, and
    /// the wait for the managers' record of the exit.
    package static let commandPollInterval = Duration.milliseconds(100)
    package static let commandNoticeDelay = Duration.seconds(5)
    package static let commandReportTimeout = Duration.seconds(5)
    /// The timeout of a renewal, which leaves time for another within the lease, and of the job's removal.
    package static let commandRequestSeconds: Int64 = 6
    /// How often a client asks for the stack's turn, or for the end of a deployment.
    package static let queuePollMilliseconds = 300
    /// How long a report of a deployment may take, and its last one after a signal.
    package static let reportSeconds: Int64 = 30
    package static let farewellSeconds = 5
    /// Shorter lines of secrets are not masked in a deployment's record: they would match ordinary words.
    package static let maskedSecretBytes = 6
    /// How long commands wait for a task whose data is missing, since a node may be about to report it.
    package static let missingDataSeconds = 5
    /// Further polls before an external volume counts as missing.
    package static let externalVolumeRetries = 3
    /// The losses that one line of a deployment's review names.
    package static let shownLosses: Int = 5
    /// The number of paths in one question to the nodes, whose URL must stay short.
    package static let pathsAtOnce: Int = 32
    /// The newest backups that are listed for a waiting task, and the timeout for reading them.
    package static let offeredBackups = 3
    package static let offeredBackupsSeconds = 15
    /// Poll interval of `volume move`, and how long it waits for a fault to pass.
    package static let movePollMilliseconds = 500
    package static let moveFaultSeconds = 60
    /// How long a command waits unless `--timeout` says otherwise.
    package static let waitSeconds = 300
    /// Attempts of an update that conflicts with concurrent changes.
    package static let writeAttempts = 10
    /// Log lines shown for a failed x-pre-deploy.
    package static let hookLines = 20
    /// Log lines shown for an x-pre-deploy that has passed.
    package static let passedHookLines = 100
    /// Log lines shown for a failed task.
    package static let failureLines = 10
    /// The lines among which those are chosen.
    package static let searchedFailureLines = 200
    /// Time a deployment has to remove its finished x-pre-deploy job before another deployment does.
    package static let jobRemovalSeconds = 3
    /// Services with the same warning that a deployment names.
    package static let namedServices = 3
    /// Minimum width of a truncated column.
    package static let columnCharacters = 8
    /// Services whose tasks one list fetches to explain their state.
    package static let explainedServices = 50
    /// Nodes that one request names by their IDs. More are fetched by listing all.
    package static let namedNodes = 100
    /// Chunk size of uploads.
    package static let uploadPieceBytes = 1 << 18
    /// Timeout for a node to report its tasks' usage or a task's processes. Measuring CPU usage takes a second.
    package static let nodeAnswerSeconds: Int64 = 5
    /// Timeout for a registry to resolve an image's tag.
    package static let imageAnswerSeconds: Int64 = 5
    /// Concurrent image lookups at registries.
    package static let imagesAtOnce = 20
    /// Size of one request that asks what the managers would refuse: the daemon's limit for a JSON body.
    package static let trialBytes = 4 << 20
    /// How long a deployment waits for the front door and its certificates, and after which time it says so.
    package static let doorWaitSeconds = 30
    package static let doorSilenceSeconds = 2
    /// Nodes that are named for one fault of the front door.
    package static let doorNodeNames = 5
}
