import DockerSchema
import EngineFakes
import Foundation
import Glibc
import NIOHTTP1
import Testing

/// Fast-path requests, answered on the thread that reads them, mixed with others on one connection.
@Suite struct BriefRequestTests {
    private static func create(_ name: String, headers: String = "") -> String {
        let body = "{\"Name\":\"\(name)\",\"Data\":\"YWJj\"}"
        return "POST /configs/create HTTP/1.1\r\nHost: x\r\n\(headers)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    private static func get(_ path: String, headers: String = "") -> String {
        "GET \(path) HTTP/1.1\r\nHost: x\r\n\(headers)\r\n"
    }

    /// Sends all pieces and reads `count` responses. With nil, it half-closes and reads until the server closes.
    private func statuses(of pieces: [String], _ count: Int? = nil) async throws -> [String] {
        try await FakeEngine.serve { engine in
            let text = try await talk(pieces, engine.socketPath, count)
            return text.components(separatedBy: "HTTP/1.1 ").dropFirst().map { String($0.prefix(3)) }
        }
    }

    @Test func pipelinedResponsesKeepRequestOrderAcrossFastAndGeneralPaths() async throws {
        let requests = [
            Self.get("/_ping"), Self.create("a"), Self.get("/configs"), Self.create("a"), Self.get("/nonsense"),
            Self.get("/_ping"), "this is no request\r\n\r\n",
        ]
        let expected = ["200", "201", "200", "409", "404", "200", "400"]
        #expect(try await statuses(of: [requests.joined()]) == expected)
    }

    /// No further input arrives that would wake the server.
    @Test func requestsPipelinedAfterAFastPathRequestAreAnsweredWithoutMoreInput() async throws {
        let requests = Self.create("a") + Self.get("/configs") + Self.get("/_ping") + Self.get("/configs")
        #expect(try await statuses(of: [requests], 4) == ["201", "200", "200", "200"])
    }

    @Test func aRequestThatIsCutShortIsRefused() async throws {
        #expect(try await statuses(of: [String(Self.create("a").dropLast(3))]) == ["400"])
    }

    @Test func aRequestSentByteByByteIsAnswered() async throws {
        let request = Self.create("a") + Self.get("/_ping")
        let pieces = request.map { String($0) }
        #expect(try await statuses(of: pieces) == ["201", "200"])
    }

    /// Requests that close their connection or have no known length take the general path.
    @Test func chunkedClosingAndLargeRequestsAreAnswered() async throws {
        let body = "8\r\n{\"Name\":\r\n14\r\n\"c\", \"Data\":\"YWJj\"} \r\n0\r\n\r\n"
        let chunked = "POST /configs/create HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n\(body)"
        #expect(try await statuses(of: [chunked, Self.get("/_ping")]) == ["201", "200"])
        let closing = Self.create("d", headers: "Connection: close\r\n")
        #expect(try await statuses(of: [closing, Self.get("/_ping")]) == ["201"])
        let long = String(repeating: "a", count: 100 << 10)
        #expect(try await statuses(of: [Self.create(long), Self.get("/_ping")]) == ["400", "200"])
    }

    @Test func fastPathResponsesHaveTheSameHeadersAsOthers() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let (brief, general) = (try await client.get("/_ping"), try await client.get("/configs"))
            let spec = Docker.PayloadSpec(Name: "a", Data: "YWJj")
            let made = try await client.send("POST", "/configs/create", spec)
            for name in ["Api-Version", "Docker-Experimental", "Ostype", "Server"] {
                #expect(brief.headers[name] == general.headers[name] && brief.headers[name].count == 1)
            }
            #expect(brief.headers["Date"].count == 1 && general.headers["Date"].count == 1)
            #expect(made.headers.first(name: "Content-Type") == "application/json")
            #expect(try made.decoded(Docker.Created.self).ID.count == 25)
        }
    }
}

private func talk(_ pieces: [String], _ path: String, _ count: Int?) async throws -> String {
    try await withCheckedThrowingContinuation { continuation in
        // Reading blocks, so it gets a thread of its own.
        Thread.detachNewThread { continuation.resume(with: Result { try blockingTalk(pieces, path, count) }) }
    }
}

private func blockingTalk(_ pieces: [String], _ path: String, _ expected: Int?) throws -> String {
    func checked(_ result: Int) throws -> Int {
        guard result >= 0 else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO) }
        return result
    }
    let descriptor = Int32(try checked(Int(socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0))))
    defer { close(descriptor) }
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: Array(path.utf8)) }
    _ = try withUnsafePointer(to: &address) {
        try $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            try checked(Int(connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))))
        }
    }
    for piece in pieces {
        // Sending fails once the server has closed the connection.
        if send(descriptor, piece, piece.utf8.count, Int32(MSG_NOSIGNAL)) < 0 { break }
    }
    if expected == nil { shutdown(descriptor, Int32(SHUT_WR)) }
    var patience = timeval(tv_sec: 60, tv_usec: 0)
    setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
    var answer: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 4096)
    while case let count = recv(descriptor, &buffer, buffer.count, 0), count > 0 {
        answer += buffer[..<count]
        if let expected, String(decoding: answer, as: UTF8.self).components(separatedBy: "HTTP/1.1 ").count > expected {
            break
        }
    }
    return String(decoding: answer, as: UTF8.self)
}
