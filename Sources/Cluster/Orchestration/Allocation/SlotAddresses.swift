import ClusterModel
import ClusterState
import LoopCore
import Primitives

/// The addresses of sticky slots during one run of ``AllocationLoop``.
///
/// A successor gets its slot's address while the predecessor still uses it, so that it can be prepared as early as any
/// other task. It has no endpoint and no interface there until it is told to run.
struct SlotAddresses {
    private struct Place: Hashable {
        var slot: UInt64
        var network: NetworkID
    }

    private let tables: ClusterTables
    private var addresses: [ServiceID: [Place: SlotAddress]] = [:]
    /// The slots that have got a task's addresses in this run.
    private var served: Set<TaskSlot> = []

    /// Derives the addresses from the records and the tasks, and has the book keep them.
    init(_ tables: ClusterTables, _ book: inout AddressBook) {
        self.tables = tables
        let services = tables.servicesByAge { $0.spec.isSticky || !$0.slotAddresses.isEmpty }
        guard !services.isEmpty else { return }
        for service in services {
            let found = current(of: service)
            addresses[service.id] = found
            book.keep(Array(found.values))
        }
    }

    /// Each slot has the addresses of its newest active task, else the recorded ones, else those of its last task.
    private func current(of service: Service) -> [Place: SlotAddress] {
        guard service.spec.isSticky, !service.spec.mode.isJob else { return [:] }
        var tasks = tables.tasks(of: service.id).filter { $0.slot > 0 && !$0.isCanary }
        tasks.sortOldestFirst()
        func addresses(of task: ClusterTask) -> [SlotAddress] {
            task.networks.map { SlotAddress(slot: task.slot, network: $0.network, address: $0.address) }
        }
        let active = tasks.filter { $0.isActive && !$0.status.state.isTerminal }
        let networks = service.spec.task.networks.filter { $0.address == nil }.map(\.network)
        var found: [Place: SlotAddress] = [:]
        for kept in tasks.flatMap(addresses) + service.slotAddresses + active.flatMap(addresses)
        where networks.contains(kept.network) {
            found[Place(slot: kept.slot, network: kept.network)] = kept
        }
        return found
    }

    /// Writes the services whose records are outdated.
    func record(in batch: inout ChangeBatch) {
        for (id, found) in addresses.sorted(by: { $0.key < $1.key }) {
            let sorted = found.values.sorted { ($0.slot, $0.network) < ($1.slot, $1.network) }
            guard var service = tables.services[id], service.slotAddresses != sorted else { continue }
            service.slotAddresses = sorted
            batch.add(.update(.service(service), bySpec: false))
        }
    }

    /// Whether the task has to wait for its sticky slot's addresses: another task got them in this run, which the tables
    /// do not show yet, or still has them on a node that has returned since this task was created.
    func isBusy(slotOf task: ClusterTask) -> Bool {
        if served.contains(TaskSlot(of: task)) { return true }
        guard task.desiredState == .running, let spec = tables.services[task.serviceID]?.spec, spec.isSticky,
            spec.update.order == .stopFirst, addresses[task.serviceID]?.isEmpty == false
        else { return false }
        return tables.tasks(in: TaskSlot(of: task)).contains { !$0.networks.isEmpty && tables.isStopping($0) }
    }

    mutating func noteAllocation(of task: ClusterTask) {
        if addresses[task.serviceID] != nil { served.insert(TaskSlot(of: task)) }
    }

    /// The address of the task's slot; nil if it has none yet, or the task would run beside another that uses it.
    func address(for task: ClusterTask, in spec: NetworkAttachmentSpec, _ book: AddressBook) -> SlotAddress? {
        guard !isMutant("SLOT_ADDRESS_FORGOTTEN"), spec.address == nil,
            let kept = addresses[task.serviceID]?[Place(slot: task.slot, network: spec.network)],
            let ids = book.holders(of: kept)
        else { return nil }
        for holder in ids.compactMap({ tables.tasks[$0] }) where !holder.status.state.isTerminal {
            guard let held = holder.networks.first(where: { $0.network == kept.network && $0.address == kept.address })
            else { continue }
            guard TaskSlot(of: holder) == TaskSlot(of: task) else { return nil }
            if holder.isActive {
                // `RestartsLoop` starts a prepared task only while the slot has no other.
                let takesTurns =
                    holder.awaitsPredecessor
                    ? held.isInherited : task.awaitsPredecessor && holder.mayTakeOver(from: task)
                guard takesTurns else { return nil }
            } else if task.desiredState == .running, tables.isStopping(holder) {
                return nil
            }
        }
        return kept
    }
}

extension ClusterTask {
    /// Takes this task's addresses away from the stopped tasks of its slot whose end nobody reports, as on a down node.
    /// The changes belong into the transaction that lets this task use the addresses.
    func takingAddresses(from others: [ClusterTask]) -> [Change] {
        others.filter { $0.id != id && !$0.isActive && !$0.status.state.isTerminal }.compactMap { other in
            var stripped = other
            stripped.networks.removeAll { held in
                networks.contains { $0.network == held.network && $0.address == held.address }
            }
            return stripped.networks == other.networks ? nil : .update(stripped)
        }
    }
}
