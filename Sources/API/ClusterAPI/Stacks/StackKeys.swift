import Access
import Age
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Primitives
import SourceSchema

/// Routes for the key that opens a stack's encrypted files. No answer has its private half.
package enum StackKeyRoute: SubjectRoute {
    case key(String), unwrap(String)

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        guard method == .post else { return nil }
        switch Array(path.dropFirst(2)) {
        case ["key"]: self = .key(path[1])
        case ["key", "unwrap"]: self = .unwrap(path[1])
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .key(let name): try await api.stackKey(name, isForPreviews: exchange.query.flag("previews"))
        case .unwrap(let name): try await api.unwrap(try await exchange.body(UnwrapRequest.self).value, for: name)
        }
    }
}

/// Where a stack's key is stored. All previews of a stack share one key, in the record of that stack.
private struct KeyPlace {
    let name: String
    let isForPreviews: Bool

    init(stack: String, isForPreviews: Bool = false, in tables: ClusterTables) {
        let production = tables.stack(named: stack)?.source?.previewOf ?? ""
        name = production.isEmpty ? stack : production
        self.isForPreviews = isForPreviews || !production.isEmpty
    }

    func key(in tables: ClusterTables) -> AgeKey? {
        tables.stack(named: name).flatMap { AgeKey(bytes: isForPreviews ? $0.previewAgeKey : $0.ageKey) }
    }
}

extension ClusterAPI {
    fileprivate func stackKey(_ name: String, isForPreviews: Bool) async throws -> Response {
        guard name.wholeMatch(of: /[A-Za-z0-9]([A-Za-z0-9_\-]*[A-Za-z0-9])?/) != nil,
            name.utf8.count < ModelLimits.serviceNameCharacters
        else { throw Failure(.invalidArgument, "\"\(name)\" is not a stack's name: letters, digits, - and _ inside") }
        var key = AgeKey.random()
        // Admission lets no deployer write a stack's record, which also holds its policy.
        try await keepingRecord(of: caller).write(picksName: true) { tables in
            let place = KeyPlace(stack: name, isForPreviews: isForPreviews, in: tables)
            if let stored = place.key(in: tables) {
                key = stored
                return []
            }
            let stored = tables.stack(named: place.name)
            var record = stored ?? StackRecord(id: StackID(value: cluster.freshID()), name: place.name)
            if place.isForPreviews { record.previewAgeKey = key.bytes } else { record.ageKey = key.bytes }
            return [stored == nil ? .create(.stack(record)) : .update(.stack(record), bySpec: false)]
        }
        return try Reply.json(PublicStackKey(Recipient: key.recipient))
    }

    fileprivate func unwrap(_ request: UnwrapRequest, for name: String) async throws -> Response {
        let tables = try await managerTables()
        guard let key = KeyPlace(stack: name, in: tables).key(in: tables) else { return try Reply.json(UnwrapAnswer()) }
        var answer = UnwrapAnswer(Recipient: key.recipient)
        if let text = request.WrappedKeys[key.recipient] {
            do { answer.DataKey = DockerJSON.base64(try WrappedKey(armored: text).unwrapped(by: key)) } catch {
                throw Failure(.invalidArgument, "a file's data key for stack \(name) cannot be opened: \(error)")
            }
        }
        return try Reply.json(answer)
    }
}
