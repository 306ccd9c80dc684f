import ClusterModel
import ClusterState
import DockerSchema
import Placing
import Primitives
import Recovering
import Updating

extension Advice {
    /// One piece for a cluster with databases, until it has a recovery kit or any `x-backup`.
    static func noBackup(in tables: ClusterTables) -> [Advice] {
        guard tables.cluster?.kit == nil, tables.services.sorted.allSatisfy(\.spec.backupLabels.isEmpty),
            case let names = tables.databasesWithData, !names.isEmpty
        else { return [] }
        var advice = Advice(
            kind: .noBackup, subject: "cluster", summary: "The cluster has databases, but no scheduled backup")
        advice.details = [
            "A lost disk or a bad update would cost the data of \(names.joined(separator: ", ")).",
            "If a database needs no backup, write `x-backup: false` at its volume or service.",
        ]
        advice.remedies = [Docker.Remedy("Back up all data", .createKitTo, "REPOSITORY")]
        return [advice]
    }

    static func flawedBackups(in tables: ClusterTables) -> [Advice] {
        guard tables.cluster?.kit != nil, tables.cluster?.isDrill == false else { return [] }
        let flaws = tables.nodes.sorted.flatMap { tables.backupFlaws(on: $0, tables.kitScope) }
        return Dictionary(grouping: flaws, by: \.data.name).map { name, own in
            var advice = Advice(kind: .flawedBackup, subject: name, summary: "The backups of \(name) may be incomplete")
            advice.details = own.map { "\($0.text). \($0.remedy)" }
            let stacks = Set(own.flatMap(\.stacks))
            if stacks.count == 1 { advice.stack = stacks.first ?? nil }
            return advice
        }
    }
}
