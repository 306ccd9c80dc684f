import ClusterModel
import ClusterState
import DockerSchema
import Placing
import Primitives

extension Advice {
    static func twinWriters(in tables: ClusterTables) -> [Advice] {
        writers(tables.runningTwins, .twinWriters, "run the same program")
            + writers(tables.runningJoinedWriters, .joinedWriter, "may be one service by two names")
    }

    private static func writers(_ bySource: [String: [ServiceSpec]], _ kind: Kind, _ likeness: String) -> [Advice] {
        bySource.map { source, specs in
            let names = specs.map(\.name).joined(separator: " and ")
            let noun = source.hasPrefix("/") ? "folder" : "volume"
            var advice = Advice(
                kind: kind, subject: source,
                summary: "Services \(names) \(likeness), and write to \(noun) \(source)")
            advice.details = ["Two servers can destroy files that are made for one, as those of a database are."]
            let oldest = specs[0]
            advice.remedies = specs.dropLast().map {
                Docker.Remedy("If \($0.name) was renamed", .removeService, $0.name)
            }
            advice.remedies.append(
                Docker.Remedy(
                    "If they are meant to share it", .labelService, "\(WrittenStore.sharingLabel)=true", oldest.name))
            // A database's files are never meant to be shared, and the label would also let its own tasks overlap.
            if oldest.task.writtenStores.contains(where: {
                $0.source == source && oldest.task.container.servesDatabase(in: $0)
            }) {
                advice.remedies.removeLast()
            }
            if specs.allSatisfy({ $0.stack == oldest.stack }) { advice.stack = oldest.stack }
            return advice
        }
    }
}
