import ClusterModel
import ClusterState
import DockerSchema
import Orchestration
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

    static func unsavedData(in tables: ClusterTables) -> [Advice] {
        Dictionary(grouping: tables.undecidedData(tables.kitScope), by: \.data.name).map { name, places in
            let nodes = places.map(\.node.hostname).sorted().joined(separator: ", ")
            let users = Set(places.flatMap(\.data.users)).sorted().joined(separator: ", ")
            var advice = Advice(kind: .unsavedData, subject: name, summary: "\(name) on \(nodes) is in no backup")
            advice.details = ["It is used by \(users), and \(places[0].gap.rawValue)."]
            if places[0].gap.takesYes {
                advice.remedies = [Docker.Remedy("Back it up", .includeInKit, name)]
            }
            advice.remedies.append(Docker.Remedy("If it needs no backup", .excludeFromKit, name))
            // The details must not tell a stack's users of other stacks.
            let stacks = Set(places.flatMap(\.data.services).map(\.spec.stack))
            if stacks.count == 1, places.allSatisfy(\.data.containers.isEmpty) { advice.stack = stacks.first ?? nil }
            return advice
        }
    }
}
