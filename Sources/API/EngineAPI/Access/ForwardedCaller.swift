import Access
import ClusterModel
import DockerSchema
import EngineCore
import EnginePorts
import Primitives

/// The caller of a request that a manager forwards to another node, which applies its rights.
struct ForwardedCaller: Codable {
    static let header = "X-Swarm-Caller"

    private var name: String
    private var origin: String
    private var deploy: [String]
    private var view: [String]
    private var commit: String?
    private var isAdministrator: Bool?
    private var files: FileGrant?

    /// The header's value; nil for an administrator, which is the other node's default.
    ///
    /// - Parameters:
    ///   - isForBuilder: also names an administrator and a commit, because the builder records the push.
    ///   - files: the permission for a request for files, which the other node cannot judge.
    static func text(of caller: Caller, isForBuilder: Bool = false, files: FileGrant? = nil) throws -> String? {
        guard isForBuilder || files != nil || !caller.isAdministrator else { return nil }
        var fields = ForwardedCaller(name: caller.author.name, origin: caller.origin, deploy: [], view: [])
        if case .limited(let deploy, let view) = caller.rights { (fields.deploy, fields.view) = (deploy, view) }
        if isForBuilder { (fields.commit, fields.isAdministrator) = (caller.author.commit, caller.isAdministrator) }
        if files != nil { fields.isAdministrator = caller.isAdministrator }
        fields.files = files
        return String(decoding: try DockerJSON.encode(fields), as: UTF8.self).percentEncoded
    }

    private static func fields(in text: String) throws(Failure) -> ForwardedCaller {
        guard let json = PercentCoding.decode(text[...], plusIsSpace: false) else {
            throw Failure(.invalidArgument, "\(header): not percent-encoded")
        }
        return try DockerJSON.decode(ForwardedCaller.self, from: json.utf8)
    }

    static func fileGrant(in text: String) throws(Failure) -> FileGrant? { try fields(in: text).files }

    static func caller(in text: String) throws(Failure) -> Caller {
        let fields: ForwardedCaller = try fields(in: text)
        return Caller(
            author: Author(name: fields.name, commit: fields.commit ?? ""),
            rights: fields.isAdministrator == true
                ? .administrator : .limited(deploy: fields.deploy, view: fields.view),
            origin: fields.origin)
    }
}

extension EngineAPI {
    /// The API for one request. Only the socket that managers reach takes a request's word for its caller.
    func acting(asForwarded text: String?, in scope: EngineServer.Scope) throws(Failure) -> EngineAPI {
        guard scope == .containers else { return self }
        var api = self
        if let text { api = acting(as: try ForwardedCaller.caller(in: text)) }
        if let text { api.context.fileGrant = try ForwardedCaller.fileGrant(in: text) }
        api.context.isForwarded = text != nil
        api.context.recordsCalls = false
        return api
    }
}
