import DockerSchema
import Primitives

/// The system that runs a journal's stacks before the take-over: Docker's swarm, or Compose. It has the steps in which the two
/// differ, and ``Migration`` calls them in the journal's order. Each step looks at what is there, so it can be repeated.
protocol MigrationSource {
    /// The inputs that the start in this cluster needs besides the journal.
    associatedtype Start

    var migration: Migration { get }
    /// Whether the volumes of both sides are on the machine of this command.
    var isLocal: Bool { get }

    /// Removes the helpers that an interrupted command has left on both sides.
    func removeLeftovers() async throws
    /// Runs before anything is stopped, so that a refusal costs no downtime.
    func prepareStart(_ sides: SpecTranslation) async throws -> Start
    func stop(_ journal: inout MigrationJournal) async throws
    /// Fails if another program has started the stacks again at the source.
    func requireStopped(since time: Timestamp) async throws
    /// - Returns: the moment at which all tasks ran.
    func startHere(_ start: Start, _ journal: inout MigrationJournal, _ sides: SpecTranslation) async throws
        -> ContinuousClock.Instant

    /// Ends a stop that an interrupted command has begun, and that would otherwise end after ``startAgain(_:)``.
    func settleStop(_ journal: inout MigrationJournal) async throws
    /// - Returns: the moment at which everything ran at the source.
    func startAgain(_ journal: inout MigrationJournal) async throws -> ContinuousClock.Instant
    /// Undoes a new take-over that has failed, if the source does that unasked.
    ///
    /// - Returns: whether the stacks run at the source again.
    func giveBackUnused(_ journal: inout MigrationJournal) async throws -> Bool
}

extension MigrationSource {
    var docker: MigrationSide { migration.docker }
    var here: MigrationSide { migration.here }
    var wait: MigrationWait { migration.wait }
}

/// The facts about a journal's source that the plans need. Pure.
protocol SourceRules {
    /// Completes "runs …" in messages.
    var title: String { get }

    func needsCopy(_ volume: MigrationRecord.Volume) -> Bool
    /// Returns the names of the services or containers that have changed at the source since the record was made.
    func outdatedNames(_ sides: SpecTranslation) -> [String]
    /// Says why a tie to a stack that stays here forbids a return; nil if it does not.
    func obstacle(_ tie: StackTie, splitsNetworks: Bool) -> String?
    func obstaclesToReturn(_ sides: SpecTranslation) -> [String]
    /// Names the settings of a service here that a return would undo; nil if the source lacks the service.
    func changes(of service: Docker.Service, _ sides: SpecTranslation) -> [String]?
}
