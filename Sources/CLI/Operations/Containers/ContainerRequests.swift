package import AsyncHTTPClient
import ClusterModel
package import DockerSchema
import FoundationEssentials
import Glibc
import LinuxSystem
import NIOCore
import Primitives
import StackClient
package import SwarmClient

/// A container on the command line: its ID, an ID prefix, or its name.
package struct ContainerName: Hashable, Sendable {
    package let text: String

    package init(_ text: String) { self.text = text }

    /// The API path of an action on the container.
    package func path(_ action: String...) -> [String] { ["containers", text] + action }
}

extension EngineClient {
    package func container(_ name: ContainerName) async throws -> Docker.Container { try await get(name.path("json")) }

    /// Starts waiting for a container to exit (`not-running`, `next-exit`) or be removed (`removed`). Once this
    /// returns, no exit is missed.
    package func waiting(for name: ContainerName, _ condition: String) async throws -> HTTPClientResponse {
        try await answer("POST", name.path("wait"), [("condition", condition)])
    }

    /// Waits for the body of a response from ``waiting(for:_:)``, and returns the container's exit code.
    package func end(_ waiting: HTTPClientResponse) async throws -> Int32 {
        let end = try await decoded(waiting, as: Docker.ContainerWait.self)
        if let message = end.Error?.Message, !message.isEmpty { throw CommandFailure(message) }
        return Int32(truncatingIfNeeded: end.StatusCode)
    }

    /// Runs the action on all containers concurrently, and prints the results in order. A failure does not stop the
    /// others.
    ///
    /// - Throws: ``CommandFailure`` with one line per failure.
    package func forEach(
        _ names: [ContainerName], _ action: @escaping @Sendable (ContainerName) async throws -> String?
    ) async throws {
        var results: [Int: Result<String?, any Error>] = [:]
        var printed = 0
        var failures: [any Error] = []
        await withTaskGroup(of: (Int, Result<String?, any Error>).self) { group in
            for (index, name) in names.enumerated() {
                if index >= CommandLimits.containersAtOnce, let (done, result) = await group.next() {
                    results[done] = result
                }
                group.addTask {
                    // Do not await inside the tuple: an optimized build (Swift 6.3.1) loses the elements before an
                    // `await`, here the index.
                    let result: Result<String?, any Error>
                    do { result = .success(try await action(name)) } catch { result = .failure(error) }
                    return (index, result)
                }
            }
            repeat {
                while let result = results.removeValue(forKey: printed) {
                    printed += 1
                    switch result {
                    case .success(let line): if let line { Console.line(line) }
                    case .failure(let error): failures.append(error)
                    }
                }
                guard let (done, result) = await group.next() else { break }
                results[done] = result
            } while true
        }
        guard let first = failures.first else { return }
        let refusals = failures.compactMap { $0 as? CommandFailure }
        guard refusals.count == failures.count, let refusal = refusals.first else { throw first }
        throw CommandFailure(refusals.map(\.message).joined(separator: "\n"), status: refusal.status)
    }
}

extension EngineClient {
    /// Waits until the exec has exited.
    package func exitCode(ofExec id: String) async throws -> Int32? {
        // A program may close its output before it exits.
        while true {
            let state = try await get(["exec", id, "json"], as: Docker.Exec.self)
            guard state.Running else { return state.ExitCode }
            try await Task.sleep(for: .milliseconds(CommandLimits.pollMilliseconds))
        }
    }
}

extension EngineClient {
    package static func pullQuery(of image: String) -> [(String, String)] {
        guard !image.contains("@") else { return [("fromImage", image)] }
        let (repository, tag) = ImageText.split(image)
        return [("fromImage", repository), ("tag", tag == "<none>" ? "latest" : tag)]
    }
}
