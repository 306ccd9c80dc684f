import Access
import EngineCore
import EnginePorts
import Logging
import NIOSSL
import UserAPI

extension EngineAPI {
    /// Identifies a client of the users' listener by the newest state. A manager without a leader admits nobody: its
    /// own state may still have a user that was removed.
    func client(with certificate: NIOSSLCertificate?, from origin: String, _ logger: Logger) async
        -> TLSConnections.Client
    {
        var stranger = Stranger(api: userAPI, origin: origin)
        do {
            if let certificate {
                let grant = try Grant(
                    key: try certificate.keyDigest(), isSSH: false, in: try await managerTables(), at: cluster.now())
                let api = acting(under: grant, from: origin)
                return TLSConnections.Client(isIdentified: true) { api.serve($0, scope: .all, logger) }
            }
        } catch {
            logger.info("\(certificate?.subjectText ?? "a client") from \(origin) is not admitted: \(error)")
            stranger.refusal = error
        }
        return TLSConnections.Client(isIdentified: false) { [stranger] in
            ServedConnection.http(
                on: $0, logger, responder: writing(logger) { request, _ in await stranger.respond(to: request) })
        }
    }
}
