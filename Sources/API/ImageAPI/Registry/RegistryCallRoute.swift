import ClusterModel
import ClusterState
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import NIOCore
import Primitives

/// The cluster as a registry: the OCI distribution API over the images that were pushed to the cluster.
///
/// The cluster state maps names to digests, and managers store the content.
package struct RegistryCallRoute: SubjectRoute {
    package let method: HTTPRequest.Method
    package let path: [String]

    /// Matches unknown paths too, because registry clients expect errors in the registry's format.
    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        self.method = method == .head ? .get : method
        self.path = path
    }

    package func answer(_ exchange: Exchange, by api: ImageAPI) async throws -> Response {
        do {
            var response = try await api.answer(try RegistryCall(path: path), method, exchange)
            response.headers[.registryVersion] = "registry/2.0"
            return response
        } catch let error as RegistryErrorResponse {
            throw error
        } catch let failure as Failure {
            throw RegistryErrorResponse(failure)
        } catch {
            // The client has disconnected or sent malformed HTTP.
            throw RegistryErrorResponse(.blobUploadInvalid, "the request was interrupted or malformed: \(error)")
        }
    }
}

extension HTTPField.Name {
    private static func known(_ name: String) -> HTTPField.Name {
        // All names below are valid.
        guard let name = HTTPField.Name(name) else { preconditionFailure("\(name) is not a valid header name") }
        return name
    }

    static let contentDigest = known("Docker-Content-Digest")
    static let uploadID = known("Docker-Upload-UUID")
    static let registryVersion = known("Docker-Distribution-API-Version")
    static let subject = known("OCI-Subject")
    static let tag = known("OCI-Tag")
    static let filtersApplied = known("OCI-Filters-Applied")
    static let link = known("Link")
    static let warning = known("Warning")
}

extension ImageAPI {
    fileprivate func answer(
        _ call: RegistryCall, _ method: HTTPRequest.Method, _ exchange: Exchange
    ) async throws -> Response {
        // Clients probe this endpoint to detect a registry.
        if call == .version, method == .get {
            return Response(
                status: .ok, headers: [.contentType: "application/json"],
                body: ResponseBody(byteBuffer: .init(string: "{}")))
        }
        let registry = try await registryPort()
        switch (call, method) {
        case (.catalog, .get): return try await registryCatalog(exchange)
        case (.tags(let name), .get): return try await registryTags(name, exchange)
        case (.referrers(let name, let digest), .get): return try await referrers(of: digest, in: name, exchange)
        case (.manifest(let name, let reference), .get):
            return try await registryManifest(reference, in: name, registry)
        case (.manifest(let name, let reference), .put):
            return try await putManifest(reference, in: name, exchange, registry)
        case (.manifest(let name, let reference), .delete):
            return try await deleteManifest(reference, in: name, registry)
        case (.blob(let name, let digest), .get): return try await registryBlob(digest, in: name, exchange, registry)
        case (.blob(_, let digest), .delete): return try await deleteBlob(digest, registry)
        case (.uploads(let name), .post): return try await beginUpload(to: name, exchange, registry)
        case (.upload(let name, let id), .get):
            return Response(status: .noContent, headers: try await uploads.find(id, in: name).fields(id))
        case (.upload(let name, let id), .patch):
            let upload = try await uploads.append(
                exchange.request.body, try UploadPart(exchange.request), to: id, in: name)
            return Response(status: .accepted, headers: upload.fields(id))
        case (.upload(let name, let id), .put): return try await finishUpload(id, in: name, exchange)
        case (.upload(let name, let id), .delete):
            try await uploads.cancel(id, in: name)
            return Response(status: .noContent)
        default:
            throw RegistryErrorResponse(
                .unsupported, "\(method.rawValue) \(call.path) is not a supported registry operation")
        }
    }

    /// - Throws: unless this node is an active manager. On a worker, the error lists the managers.
    private func registryPort() async throws -> any RegistryPort {
        let membership = await cluster.membership()
        if membership.state == .active, !membership.isManager {
            // Omit the ports: they are for traffic between nodes, not for this API.
            let managers = await registry.managers().sorted().map { address in
                String(address[..<(address.lastIndex(of: ":") ?? address.endIndex)])
            }
            throw RegistryErrorResponse(
                .denied,
                "this node is a worker, and the cluster's registry is on its managers: use one of them"
                    + " (\(managers.joined(separator: ", ")))")
        }
        if let refusal = DockerTexts.refusal(of: membership) { throw RegistryErrorResponse(.denied, refusal.message) }
        return registry
    }
}
