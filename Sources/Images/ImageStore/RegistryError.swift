import AsyncHTTPClient
import ConnectionFaults
import FoundationEssentials
import NIOCore
import NIOPosix
import NIOSSL
import Primitives

/// An error in talking to a registry, and whether a retry may succeed.
struct RegistryError: Error, CustomStringConvertible {
    var code: Failure.Code
    var description: String
    var isTransient: Bool
    /// A hint for the user, if the reason alone is not enough.
    var advice: String?
    /// The delay that the registry requests before a retry.
    var retryAfter: Duration?
    /// No credentials were given, and the registry denies anonymous access.
    var lacksAccount = false
    var certificateFault: CertificateFault?
    /// The HTTP status, if that is the error.
    var status: UInt?

    var isRateLimit: Bool { status == 429 }

    /// The user-facing error, naming the image, the registry and the reason.
    func failure(_ verb: String, _ reference: ImageReference) -> Failure {
        var advice = advice
        if lacksAccount {
            let login = reference.registry == "docker.io" ? Remedy.login() : Remedy.login(reference.registry)
            // Registries do not distinguish a missing image from a private one.
            advice = "log in with \(login)" + (verb == "push" ? "" : ", or check that the image exists")
        }
        if let fault = certificateFault { advice = fault.advice(for: reference.registry) }
        return Failure(
            code,
            "cannot \(verb) \(reference.familiar): registry \(reference.registry): \(description)"
                + (advice.map { "; " + $0 } ?? ""))
    }
}

extension RegistryError {
    private struct Body: Decodable {
        struct Item: Decodable {
            var code: String?
            var message: String?
        }
        var errors: [Item]?
        /// GitHub and token servers send these fields instead of `errors`.
        var details: String?
        var message: String?
    }

    /// The error for an unexpected response status (distribution spec, error codes).
    init(status: UInt, body: [UInt8], hasCredentials: Bool) {
        let parsed = try? JSONDecoder().decode(Body.self, from: Data(body))
        let item = parsed?.errors?.first
        let said = item?.message ?? item?.code?.lowercased() ?? parsed?.details ?? parsed?.message
        description = (said ?? "the answer was HTTP status \(status)") + (said == nil ? "" : " (HTTP \(status))")
        isTransient = status == 408 || status == 429 || (500...504).contains(status)
        lacksAccount = !hasCredentials && [401, 403].contains(status)
        self.status = status
        switch status {
        case 401:
            code = .unauthenticated
            advice = "check user name and password"
        case 403:
            code = .permissionDenied
            advice = "these credentials may not do that, or the image does not exist"
        case 404:
            code = .notFound
            advice = "check the name and the tag"
        case 429:
            code = .unavailable
            advice = "the registry limits requests: try later or log in"
        default:
            code = isTransient ? .unavailable : .failedPrecondition
        }
    }

    /// Parses `Retry-After` (RFC 9110 section 10.2.3), which holds seconds or a date.
    mutating func note(retryAfter text: String?, now: Timestamp) {
        guard let text, isTransient else { return }
        if let seconds = Int64(text) {
            retryAfter = .seconds(max(0, min(seconds, 86_400)))
        } else {
            // Sun, 06 Nov 1994 08:49:37 GMT
            let parts = text.split(separator: " ").map(String.init)
            let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
            guard parts.count == 6, let month = months.firstIndex(of: parts[2]) else { return }
            let number = month < 9 ? "0\(month + 1)" : "\(month + 1)"
            guard let time = Timestamp(rfc3339: "\(parts[3])-\(number)-\(parts[1])T\(parts[4])Z") else { return }
            retryAfter = max(.zero, time - now)
        }
        if let wait = retryAfter, wait > ImageStoreLimits.maximumRetryAfter {
            advice = "it wants to be asked again in \(wait.inWords.lowercased())"
        }
    }

    /// The error for a connection that failed or broke.
    init(transport error: any Error) {
        code = .unavailable
        isTransient = true
        switch error {
        case let error as RegistryError:
            self = error
        case is NIOConnectionError, is IOError:
            description = ConnectionFault(error).description
        case is NIOSSLError, is BoringSSLError:
            certificateFault = CertificateFault(error)
            description = certificateFault?.description ?? "TLS failed: \(error)"
            isTransient = false
            if error is NIOSSLError { advice = "a registry without a valid certificate must be listed as insecure" }
        case let error as HTTPClientError where error == .connectTimeout:
            description = "no connection within \(ImageStoreLimits.connectTimeoutSeconds) s"
        case let error as HTTPClientError where error == .readTimeout || error == .deadlineExceeded:
            description = "no answer within \(ImageStoreLimits.idleTimeoutSeconds) s"
        case let error as HTTPClientError where error == .remoteConnectionClosed:
            description = "the registry closed the connection"
        case let error as HTTPClientError:
            description = error.shortDescription
        case let error as ChannelError:
            description = "\(error)"
        default:
            description = "\(error)"
        }
    }
}
