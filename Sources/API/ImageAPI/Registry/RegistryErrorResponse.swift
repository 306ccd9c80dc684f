import DockerSchema
import EngineCore
package import HTTPTypes
package import HummingbirdCore
import NIOCore
package import Primitives

/// An error response of the registry (OCI distribution spec, "Error Codes").
package struct RegistryErrorResponse: Error, Hashable {
    package enum Code: String {
        case blobUnknown = "BLOB_UNKNOWN"
        case blobUploadInvalid = "BLOB_UPLOAD_INVALID"
        case blobUploadUnknown = "BLOB_UPLOAD_UNKNOWN"
        case denied = "DENIED"
        case digestInvalid = "DIGEST_INVALID"
        case manifestBlobUnknown = "MANIFEST_BLOB_UNKNOWN"
        case manifestInvalid = "MANIFEST_INVALID"
        case manifestUnknown = "MANIFEST_UNKNOWN"
        case nameInvalid = "NAME_INVALID"
        case nameUnknown = "NAME_UNKNOWN"
        case rangeInvalid = "RANGE_INVALID"
        case sizeInvalid = "SIZE_INVALID"
        case tagInvalid = "TAG_INVALID"
        case tooManyRequests = "TOOMANYREQUESTS"
        case unavailable = "UNAVAILABLE"
        case unknown = "UNKNOWN"
        case unsupported = "UNSUPPORTED"

        fileprivate var status: HTTPResponse.Status {
            switch self {
            case .blobUnknown, .blobUploadUnknown, .manifestUnknown, .nameUnknown: .notFound
            case .denied: .forbidden
            case .rangeInvalid: .rangeNotSatisfiable
            case .tooManyRequests: .tooManyRequests
            case .unavailable: .serviceUnavailable
            case .unknown: .internalServerError
            case .unsupported: .methodNotAllowed
            default: .badRequest
            }
        }
    }

    package var code: Code
    package var message: String
    /// Each digest is reported as a separate error with this code.
    var digests: [String] = []
    package var status: HTTPResponse.Status
    package var headers: HTTPFields = [:]

    package init(_ code: Code, _ message: String, digests: [String] = []) {
        self.code = code
        self.message = message
        self.digests = digests
        status = code.status
    }

    /// Converts a failure of the underlying ports.
    package init(_ failure: Failure) {
        switch failure.code {
        case .permissionDenied: self.init(.denied, failure.description)
        case .unavailable, .deadlineExceeded, .unknown: self.init(.unavailable, failure.description)
        case .resourceExhausted:
            self.init(.denied, failure.description)
            // Use a status that clients do not retry at once, since the result would be the same.
            status = HTTPResponse.Status(code: 507, reasonPhrase: "Insufficient Storage")
        case .invalidArgument: self.init(.unsupported, failure.description)
        default:
            self.init(.unknown, failure.description)
            status = HTTPResponse.Status(code: Reply.statusCode(of: failure.code))
        }
    }

    private struct Body: Encodable {
        struct Item: Encodable {
            var code: String
            var message: String
            var detail: [String: String]?
        }

        var errors: [Item]
    }

    package var response: Response {
        let items =
            digests.isEmpty
            ? [Body.Item(code: code.rawValue, message: message)]
            : digests.map { Body.Item(code: code.rawValue, message: "\(message): \($0)", detail: ["digest": $0]) }
        var headers = headers
        headers[.contentType] = "application/json"
        // If the body cannot be encoded it is left empty, since the status code says most.
        let body = (try? Reply.line(Body(errors: items))) ?? []
        return Response(status: status, headers: headers, body: ResponseBody(byteBuffer: ByteBuffer(bytes: body)))
    }
}
