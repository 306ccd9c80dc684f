import ClusterModel
import Placing

/// One mount of a slot. The checkers follow the data of each as a database of its own.
struct DataMount {
    /// `data-7`; for a replica `data-7#2`. All mounts except the first add their target: `data-7#2/wal`.
    let database: String
    /// The volume's name for this slot; nil for an anonymous volume.
    let name: String?
    let target: String

    /// The database at the first mount of the same slot.
    static func first(besides database: String) -> Substring { database.prefix { $0 != "/" } }
}

/// The labels by which operators and checkers recognize a database. The product does not read them.
extension TaskSpec {
    static let databaseLabel = "simulation.database"
    /// Marks the database's server, of which only one may run. Other services may work on its volume next to it.
    static let serverLabel = "simulation.server"
    /// Marks a program that writes until it is killed.
    static let stubbornLabel = "simulation.stubborn"
    /// Marks a program that writes only when it is stopped. With the value `filled`, its image has files at the mount.
    static let saverLabel = "simulation.saver"
    /// The command of programs whose volumes are not protected.
    static let cacheCommand = ["cache"]
    /// Ends the name of a volume of which each replica has its own.
    static let slotPlaceholder = "{{.Task.Slot}}"

    /// The name at the first mount, with its placeholder; nil for an anonymous volume.
    var volumeName: String? { container.mounts.first?.folderName }
    /// The name with which the databases of all slots and mounts begin.
    var database: String? { container.labels[Self.databaseLabel] ?? volumeName }
    var isServer: Bool { container.labels[Self.serverLabel] != nil }
    var isCache: Bool { container.command == Self.cacheCommand }
    var hasDataPerSlot: Bool { volumeName?.hasSuffix(Self.slotPlaceholder) ?? isCache }
    /// Whether each replica has volumes of its own, without `x-sticky`.
    var isLooseReplica: Bool { hasDataPerSlot && isCache }
    var savesAtStop: Bool { container.labels[Self.saverLabel] != nil }
    var fillsVolumes: Bool { container.labels[Self.saverLabel] == "filled" }

    func dataMounts(ofSlot slot: UInt64) -> [DataMount] {
        guard let database else { return [] }
        let first = hasDataPerSlot ? "\(database)#\(slot)" : database
        return container.mounts.enumerated().map { index, mount in
            let name = mount.folderName.map {
                $0.hasSuffix(Self.slotPlaceholder) ? "\($0.dropLast(Self.slotPlaceholder.count))\(slot)" : $0
            }
            return DataMount(database: index == 0 ? first : first + mount.target, name: name, target: mount.target)
        }
    }

    /// Whether a mount of any slot stands for the database.
    func owns(_ database: String) -> Bool {
        let slot = DataMount.first(besides: database).split(separator: "#").last.flatMap { UInt64($0) }
        return dataMounts(ofSlot: slot ?? 1).contains { $0.database == database }
    }

    /// Whether any slot mounts the volume by its name.
    func names(_ volume: String) -> Bool {
        let slot = volume.split(separator: "-").last.flatMap { UInt64($0) }
        return dataMounts(ofSlot: slot ?? 1).contains { $0.name == volume }
    }
}

extension ClusterTask {
    var dataMounts: [DataMount] { spec.dataMounts(ofSlot: slot) }
}

extension SlotMount {
    var database: String? { service.spec.task.dataMounts(ofSlot: slot).first { $0.target == target }?.database }
}
