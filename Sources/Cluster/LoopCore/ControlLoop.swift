public import ClusterModel
public import ClusterState
public import NodeExchange
public import Primitives

/// One concern of the leader, as a function of the replicated state. Its next step follows from the tables and `now`,
/// so a new leader continues where the old one stopped.
///
/// A loop keeps only caches between runs. Each field of the store is written by one loop:
///
/// | field | loop |
/// | --- | --- |
/// | for jobs: the fields of Replicas, Restarts and Updates; `Service.job`; a scheduled run's `taskVersion` | Jobs |
/// | the deletion of a command's job whose client or service is gone | Jobs |
/// | `Service.autoscale`; `replicas` in the spec of autoscaled services | Autoscaling |
/// | `Service.asleepSince` | Sleep |
/// | a new task in a slot without an active one; `desiredState` of surplus slots; `Service.homes` | Replicas |
/// | the successor and the shutdown of a task that ended; `desiredState` from `ready` to `running` | Restarts |
/// | the addresses of a lost task that its starting successor inherits | Restarts |
/// | the successor of an outdated task; `isCanary`; `Service.update`; `spec` in an automatic rollback | Updates |
/// | `Service.provenPorts`; `predecessorPorts` of an existing task | Updates |
/// | `desiredState` shutdown of tasks whose node is lost, drained or unfit; `status` orphaned | Nodes |
/// | the successor of a task that still serves on a drained node | Nodes |
/// | `desiredState` of a start-first successor whose node is cut off from the overlay | Nodes |
/// | `Cluster.transfers`; the successor and the shutdown of a task whose volumes move | Volumes |
/// | `Service.volumeBindings` and `dataLosses`; `StoredVolume`; the end of `Cluster.awaited`; the bindings of a prepared task; the shutdown of a task on outdated data | Bindings |
/// | the successor of a task that is moved to a better node; the start of its volumes' move; `Service.rebalance` | Rebalance |
/// | `nodeID`; `dataTime`; `volumeBindings`; spare host-mode ports; `status` from pending to assigned | Scheduling |
/// | `createdFolders`; the record of a bind, when a task is assigned | Scheduling |
/// | `Service.isSpread`, which a user's update to one replica clears | Scheduling; for folders also Bindings |
/// | `ownerTask`; the shutdown of a task whose sidecars need another node | Scheduling |
/// | `status` pending of a new task that needs no allocation | the loop that creates it |
/// | `status` from new to pending; addresses; `Service.ports` and `slotAddresses`; `Network.allocation` | Allocation |
/// | `Network.knownAddresses`; the deletion of networks that are marked as removed | Allocation |
/// | `desiredState` remove of tasks without a service; every task deletion | Reaping |
/// | the services of a deployment's plan; a deployment whose client is gone, with its rollback; the deletion of deployments and plans | Deployments |
///
/// A successor is a new task in the same slot. A loop that creates one also writes the predecessor in the same
/// transaction. The predecessor's version is checked, so two loops can never both fill one slot.
public protocol ControlLoop: Sendable {
    /// Processes the changes, or rescans everything if `changes` is nil (the first run of a term).
    ///
    /// The shell keeps at most one round of a loop's transactions in flight. Once they are applied or refused, it calls
    /// again with the resulting state and all changes since, at `wakeAt` at the latest.
    mutating func run(
        _ tables: ClusterTables, changes: [StateChange]?, now: Timestamp, random: inout SeededRandom
    ) -> LoopOutput
}

/// A loop with caches that follow the changes.
public protocol CachingLoop: ControlLoop {
    /// Describes a difference between the caches and the state, whose changes the loop has all seen; nil if there is
    /// none. Scans everything, so only tests and the simulator call it.
    func contradiction(to tables: ClusterTables) -> String?
}

/// A loop that acts on the front door's requests. They are never stored, so a new leader knows of none.
public protocol TrafficLoop: ControlLoop {
    mutating func take(_ traffic: DoorTraffic, of node: NodeID, at now: Timestamp)
}

/// The result of a loop's run. Its transactions are independent: a refused one does not block the others.
public struct LoopOutput: Hashable, Sendable {
    public var transactions: [Transaction]
    /// Run again by then even if nothing changes.
    public var wakeAt: Timestamp?

    public init(transactions: [Transaction] = [], wakeAt: Timestamp? = nil) {
        self.transactions = transactions
        self.wakeAt = wakeAt
    }
}
