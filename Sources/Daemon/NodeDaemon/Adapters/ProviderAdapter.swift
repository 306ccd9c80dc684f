import AsyncHTTPClient
import Glibc
import ImageStore
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOSSL
import OpenID
import Primitives
import UserAPI

/// Calls the OpenID Connect provider, through swarmd's HTTP proxy if it has one.
struct ProviderAdapter: ProviderPort {
    func send(_ request: ProviderRequest, trusting authority: String) async throws -> ProviderAnswer {
        var configuration: HTTPClient.Configuration = NotificationSender.configuration(for: request.url)
        if !authority.isEmpty {
            let roots: [NIOSSLCertificate] = try NIOSSLCertificate.fromPEMBytes(Array(authority.utf8))
            var tls: TLSConfiguration = TLSConfiguration.makeClientConfiguration()
            tls.trustRoots = .file(try TrustedAuthorities.file(roots) { (try $0.toDERBytes(), $0.notValidAfter) })
            configuration.tlsConfiguration = tls
        }
        let client: HTTPClient = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        let result: Result<ProviderAnswer, Failure>
        do {
            let answer: ProviderAnswer = try await withTimeout(OpenIDLimits.requestTimeout) {
                try await Self.send(request, by: client)
            } otherwise: {
                throw HTTPClientError.deadlineExceeded
            }
            result = .success(answer)
        } catch {
            result = .failure(Failure(.unavailable, "cannot ask the provider at \(request.url): \(Self.reason(error))"))
        }
        try? await client.shutdown().get()
        return try result.get()
    }

    private static func send(_ request: ProviderRequest, by client: HTTPClient) async throws -> ProviderAnswer {
        var sent: HTTPClientRequest = HTTPClientRequest(url: request.url)
        sent.headers.add(name: "Accept", value: "application/json")
        // Some firewalls in front of providers refuse requests without it.
        sent.headers.add(name: "User-Agent", value: "swarmd")
        if let value: String = request.authorization { sent.headers.add(name: "Authorization", value: value) }
        if let form: String = request.form {
            sent.method = .POST
            sent.headers.add(name: "Content-Type", value: "application/x-www-form-urlencoded")
            sent.body = .bytes(ByteBuffer(string: form))
        }
        let response: HTTPClientResponse = try await client.execute(sent, deadline: .distantFuture)
        let body: ByteBuffer = try await response.body.collect(upTo: OpenIDLimits.answerBytes)
        return ProviderAnswer(status: Int(response.status.code), body: Array(body.readableBytesView))
    }

    private static func reason(_ error: any Error) -> String {
        switch error {
        case NIOSSLError.uncleanShutdown: "the connection broke before the end of its answer"
        case is NIOSSLError, is NIOSSLExtraError, is BoringSSLError:
            "TLS has failed. It needs a certificate for its name that the managers trust: give a private CA with --ca-file"
        case is NIOTooManyBytesError: "its answer is larger than \(OpenIDLimits.answerBytes) bytes"
        case let error as HTTPClientError where error == .deadlineExceeded:
            "no answer within \(OpenIDLimits.requestTimeout.components.seconds) s"
        default: NotificationSender.reason(for: error)
        }
    }
}
