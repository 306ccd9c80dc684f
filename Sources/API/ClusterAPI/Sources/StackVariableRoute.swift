import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
import Following
package import HTTPTypes
package import HummingbirdCore
import Primitives
import SourceSchema

/// Routes for the stored variables of a stack. An extension of Docker's API.
package enum StackVariableRoute: SubjectRoute {
    case list(String), change(String)
    /// For the client that reads the compose files. It is a POST, which read-only proxies of the socket refuse.
    case values(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, Array(path.dropFirst(2))) {
        case (.get, ["variables"]): self = .list(path[1])
        case (.post, ["variables"]): self = .change(path[1])
        case (.post, ["variables", "values"]): self = .values(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .list(let name):
            let tables = try await api.managerTables()
            return try Reply.json((tables.stack(named: name) ?? .blank).variableList(in: tables))
        case .values(let name):
            let tables = try await api.managerTables()
            let record = tables.stack(named: name) ?? .blank
            let untrusted = api.caller.isAdministrator ? record.deployerVariables : []
            return try Reply.json(StackVariableValues(Values: record.variables, Untrusted: untrusted))
        case .change(let name):
            let change = try await exchange.body(StackVariableChange.self).value
            var list = StackVariableList(Names: [], Overridden: [])
            var repeatsPush = false
            let names: [String] = Array((change.Values ?? [:]).keys) + (change.Remove ?? [])
            let setNames: Set<String> = Set((change.Values ?? [:]).keys)
            let replace: (ClusterTables) -> [Change] = { tables in
                let ofFiles: [Change] = tables.changes(replacingKeptValues: names, ofStack: name)
                return tables.changes(notingSetVariables: setNames, ofStack: name, among: ofFiles)
            }
            try await api.changeRecord(ofStack: name, others: replace) { record, tables in
                if record.variables.isEmpty { try api.checkRoomForVariables(in: tables) }
                let step = try record.apply(
                    change, byAdministrator: api.caller.isAdministrator, in: tables, now: api.cluster.now())
                list = record.variableList(in: tables)
                list.Next = step
                let besidesLines: [String] = setNames.subtracting(tables.dotEnvLines(ofStack: name)).sorted()
                // A commit that has failed may be waiting for the variable.
                if record.source?.attempt == nil, let inputs = record.source?.deployed?.inputs?.unsetVariables {
                    list.Unused = besidesLines.filter { NamedVariables.lacks($0, in: inputs) }
                } else if record.source == nil, let taken = tables.variableNames(inFilesOf: name) {
                    list.Unused = besidesLines.filter { !taken.contains($0) && !NamedVariables.isOfReader($0) }
                }
                guard step == .push else { return }
                record.source = record.source?.settled(in: tables, now: api.cluster.now())
                // A deployer starts no deployment with an administrator's rights.
                let runs = [record.source?.deployed, record.source?.attempt].compactMap { $0 }
                let isUnconfined = runs.contains { tables.user(named: $0.runner)?.isAdministrator == true }
                repeatsPush = api.pusher(of: record, in: tables) != nil && (api.caller.isAdministrator || !isUnconfined)
                record.source?.awaitsPoll = repeatsPush
            }
            if repeatsPush, try await api.awaitRepeatedPush(ofStack: name) { list.Next = .wait }
            return try Reply.json(list)
        }
    }
}

extension ClusterAPI {
    fileprivate func checkRoomForVariables(in tables: ClusterTables) throws(Failure) {
        let count = tables.stacks.sorted.count { !$0.variables.isEmpty && caller.rights.mayDeploy($0.name) }
        if caller.isAdministrator || count < FollowLimits.stacksWithVariables { return }
        throw Failure(
            .failedPrecondition,
            "a deployer stores variables for up to \(FollowLimits.stacksWithVariables) stacks: remove those of a former "
                + "one with \(Remedy.removeVariables)")
    }
}
