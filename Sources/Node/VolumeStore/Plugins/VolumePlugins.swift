import AsyncHTTPClient
import ClusterModel
import DockerSchema
import Glibc
import LinuxSystem
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Primitives
import Synchronization

/// The client for this node's volume plugins. Each is an external program that may be absent, hang, or send garbage.
final class VolumePlugins: Sendable {
    private let folders: PluginFolders
    /// The addresses of activated plugins, with their volumes' scope.
    private let active = Mutex<[PluginAddress: Volume.Scope]>([:])

    /// The upper bound for the timeout of any call.
    private let longestCall: Duration

    init(_ folders: PluginFolders, longestCall: Duration) {
        self.folders = folders
        self.longestCall = longestCall
    }

    private static let http: HTTPClient = {
        var configuration = HTTPClient.Configuration()
        configuration.timeout.connect = .nanoseconds(VolumeLimits.pluginConnection.wholeNanoseconds)
        // This class handles retries itself.
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.redirectConfiguration = .disallow
        return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    }()

    var names: [String] { folders.names }

    // MARK: Volumes

    /// - Returns: nil if the plugin has no such volume. Any refusal counts as that, because each plugin words it
    ///   differently.
    func find(_ name: String, in plugin: String, timeLimit: Duration? = nil) async throws(PluginFault) -> PluginAnswer
        .Volume?
    {
        do throws(PluginFault) {
            return try await call(plugin, .get, PluginRequest(Name: name), timeLimit: timeLimit).Volume
        } catch {
            if error.kind == .refused { return nil }
            throw error
        }
    }

    func create(_ name: String, _ options: [String: String], in plugin: String) async throws(PluginFault) {
        _ = try await call(plugin, .create, PluginRequest(Name: name, Opts: options))
    }

    func remove(_ name: String, in plugin: String) async throws(PluginFault) {
        _ = try await call(plugin, .remove, PluginRequest(Name: name))
    }

    /// - Returns: the host directory at which the volume is mounted.
    func mount(_ name: String, id: String, in plugin: String) async throws(PluginFault) -> String {
        let answer = try await call(plugin, .mount, PluginRequest(Name: name, ID: id))
        let path = answer.Mountpoint ?? ""
        // Checked on its own thread: the lookup blocks while the plugin's server is away.
        guard path.hasPrefix("/"), (try? await OwnThread.run("volumes") { File.exists(path) }) == true else {
            throw PluginFault(
                kind: .unknown,
                failure: Failure(
                    .unavailable,
                    "volume plugin \(plugin) says that it has mounted \(name) at \"\(path)\", which is not there"))
        }
        return path
    }

    func unmount(_ name: String, id: String, in plugin: String) async throws(PluginFault) {
        _ = try await call(plugin, .unmount, PluginRequest(Name: name, ID: id))
    }

    func list(_ plugin: String) async throws(PluginFault) -> [PluginAnswer.Volume] {
        try await call(plugin, .list, PluginRequest(), timeLimit: VolumeLimits.pluginQueryTimeout).Volumes ?? []
    }

    func scope(of plugin: String) -> Volume.Scope {
        guard let address = try? folders.address(of: plugin) else { return .local }
        return active.withLock { $0[address] } ?? .local
    }

    // MARK: Calls

    private func call(
        _ plugin: String, _ call: PluginCall, _ request: PluginRequest, timeLimit: Duration? = nil
    ) async throws(PluginFault) -> PluginAnswer {
        let address: PluginAddress
        do throws(Failure) {
            address = try folders.address(of: plugin)
        } catch { throw PluginFault(kind: .unreached, failure: error) }
        let limit = min(timeLimit ?? call.timeLimit, longestCall)
        do throws(PluginFault) {
            try await activate(plugin, address, limit)
        } catch {
            // The call itself was not sent. A refused handshake must not pass for "no such volume", or for an unmount
            // that the plugin has received.
            throw PluginFault(kind: .unreached, failure: error.failure)
        }
        do throws(PluginFault) {
            return try await send(call, request, to: plugin, address, limit)
        } catch {
            // Repeat the handshake next time: another program may listen at the address by then.
            if error.kind == .unreached { active.withLock { $0[address] = nil } }
            throw error
        }
    }

    /// Performs the handshake, once for as long as the plugin stays reachable.
    private func activate(_ plugin: String, _ address: PluginAddress, _ limit: Duration) async throws(PluginFault) {
        guard active.withLock({ $0[address] }) == nil else { return }
        let answer = try await reach(plugin, address, limit)
        guard answer.Implements?.contains("VolumeDriver") == true else {
            let kinds = answer.Implements?.joined(separator: ", ") ?? ""
            throw PluginFault(
                kind: .unreached,
                failure: Failure(
                    .failedPrecondition,
                    "the plugin \(plugin) at \(address.text) is not a volume plugin"
                        + (kinds.isEmpty ? "" : ": it implements \(kinds)")))
        }
        // Plugins need not implement this call.
        let said = try? await send(.capabilities, PluginRequest(), to: plugin, address, limit).Capabilities?.Scope
        active.withLock { $0[address] = said.flatMap { Volume.Scope(rawValue: $0.lowercased()) } ?? .local }
    }

    /// Retries with backoff while the plugin does not listen yet.
    private func reach(
        _ plugin: String, _ address: PluginAddress, _ limit: Duration
    ) async throws(PluginFault) -> PluginAnswer {
        let end = Clock.now + min(limit, VolumeLimits.pluginStart)
        var backoff = VolumeLimits.pluginRetry
        while true {
            let pause = backoff.next()
            do throws(PluginFault) {
                return try await send(.activate, nil, to: plugin, address, limit)
            } catch {
                guard error.kind == .unreached, Clock.now + pause < end, !Task.isCancelled else { throw error }
            }
            try? await Clock.sleep(for: pause)
        }
    }

    private func send(
        _ call: PluginCall, _ content: PluginRequest?, to plugin: String, _ address: PluginAddress, _ limit: Duration
    ) async throws(PluginFault) -> PluginAnswer {
        func fault(_ kind: PluginFault.Kind, _ text: String) -> PluginFault {
            PluginFault(
                kind: kind,
                failure: Failure(.unavailable, "volume plugin \(plugin) at \(address.text), \(call.rawValue): \(text)"))
        }
        let request: HTTPClientRequest
        do {
            request = try VolumePlugins.request(call, content, address)
        } catch { throw fault(.unreached, "\(error)") }
        let response: (status: Int, bytes: [UInt8])
        do {
            response = try await exchange(request, limit)
        } catch {
            throw fault(VolumePlugins.isUnreached(error) ? .unreached : .unknown, VolumePlugins.reason(error, limit))
        }
        return try PluginAnswer(status: response.status, response.bytes, from: plugin, call)
    }

    private static func request(
        _ call: PluginCall, _ content: PluginRequest?, _ address: PluginAddress
    ) throws -> HTTPClientRequest {
        var request = HTTPClientRequest(url: "\(address.url)/\(call.rawValue)")
        request.method = .POST
        request.headers = [
            "User-Agent": "swarm",
            "Accept": "application/vnd.docker.plugins.v1.2+json", "Content-Type": "application/json",
            // One connection per call: a pooled one may lead to a plugin that has exited.
            "Connection": "close",
        ]
        // The client derives no Host from a socket's path, and Go's HTTP server answers 400 without one.
        if address.isSocket { request.headers.add(name: "Host", value: "localhost") }
        if let content { request.body = .bytes(ByteBuffer(bytes: try DockerJSON.encode(content))) }
        request.tlsConfiguration = try address.certificates?.configuration()
        return request
    }

    /// The timeout covers the whole exchange, because a plugin may stall in the middle of its response.
    private func exchange(_ request: HTTPClientRequest, _ limit: Duration) async throws -> (status: Int, bytes: [UInt8])
    {
        try await withTimeout(limit) { () -> (status: Int, bytes: [UInt8]) in
            let response = try await VolumePlugins.http.execute(request, deadline: .distantFuture)
            let body = try await response.body.collect(upTo: VolumeLimits.pluginAnswerBytes)
            return (Int(response.status.code), Array(body.readableBytesView))
        } otherwise: {
            throw HTTPClientError.deadlineExceeded
        }
    }

    private static func isUnreached(_ error: any Error) -> Bool {
        if let error = error as? HTTPClientError { return error == .connectTimeout }
        if let error = error as? IOError {
            return [ECONNREFUSED, ENOENT, EHOSTUNREACH, ENETUNREACH, EACCES].contains(error.errnoCode)
        }
        return error is NIOConnectionError
    }

    private static func reason(_ error: any Error, _ limit: Duration) -> String {
        switch error {
        case let error as HTTPClientError where error == .deadlineExceeded:
            "no answer within \(limit.components.seconds) s"
        case let error as HTTPClientError where error == .remoteConnectionClosed:
            "it closed the connection without an answer"
        case let error as IOError: "\(Errno(error.errnoCode))"
        case is NIOTooManyBytesError: "its answer is above \(VolumeLimits.pluginAnswerBytes) bytes"
        default: "\(error)"
        }
    }
}

extension PluginCertificates {
    fileprivate func configuration() throws -> TLSConfiguration {
        var result = TLSConfiguration.makeClientConfiguration()
        if insecureSkipVerify == true { result.certificateVerification = .none }
        if let caFile, !caFile.isEmpty {
            result.trustRoots = .file(
                try TrustedAuthorities.file(NIOSSLCertificate.fromPEMFile(caFile)) {
                    (try $0.toDERBytes(), $0.notValidAfter)
                })
        }
        if let certFile, !certFile.isEmpty {
            result.certificateChain = try NIOSSLCertificate.fromPEMFile(certFile).map { .certificate($0) }
        }
        if let keyFile, !keyFile.isEmpty {
            result.privateKey = .privateKey(try NIOSSLPrivateKey(file: keyFile, format: .pem))
        }
        return result
    }
}
