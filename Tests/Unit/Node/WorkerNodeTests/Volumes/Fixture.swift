import ClusterModel
import Foundation
import LinuxSystem
import Logging
import Primitives
import Synchronization
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// A directory for a node's volumes that outlives the daemons started on it.
final class Fixture: Sendable {
    let folder: String
    let events = Mutex<[String]>([])
    private let plugin = Mutex<Process?>(nil)

    init(in parent: String? = nil) throws {
        // A socket path is limited to 107 bytes.
        folder = (parent ?? NSTemporaryDirectory()) + "/" + UUID().uuidString.prefix(8)
        for name in ["volumes", "plugins", "files", "device"] { try File.createFolders("\(folder)/\(name)") }
    }

    deinit {
        stopPlugin()
        try? File.removeTree(folder)
    }

    /// Opens the volumes as a starting daemon does.
    func start(longestCall: Duration = .seconds(20)) throws -> NodeVolumes {
        var log = Logger(label: "volumes")
        log.logLevel = .critical
        let volumes = NodeVolumes(
            folder: "\(folder)/volumes",
            plugins: PluginFolders(sockets: "\(folder)/plugins", files: ["\(folder)/files"]),
            longestCall: longestCall, log: log
        ) { [weak self] event in
            self?.events.withLock { $0.append("\(event.action) \(event.volume)") }
        }
        try volumes.open()
        return volumes
    }

    func data(_ volume: String) -> String { "\(folder)/volumes/\(volume)/_data" }

    func mounts(_ volume: String) throws -> Int { try MountTree.mounts(at: data(volume)).count }

    func write(_ text: String, to path: String) throws { try Data(text.utf8).write(to: URL(fileURLWithPath: path)) }

    // MARK: The plugin `nas`

    func startPlugin() throws {
        let script = try #require(Bundle.module.url(forResource: "plugin", withExtension: "py"))
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["python3", script.path, "\(folder)/plugins/nas.sock", folder]
        try process.run()
        plugin.withLock { $0 = process }
    }

    /// Uses SIGKILL, because the plugin does not exit on SIGTERM when the test program starts it.
    func stopPlugin() {
        plugin.withLock { process in
            guard let running = process else { return }
            kill(running.processIdentifier, SIGKILL)
            running.waitUntilExit()
            process = nil
        }
    }

    /// Sets the plugin's fault, such as `Mount hang`. An empty string clears it.
    func setFault(_ text: String) throws {
        if text.isEmpty { try File.remove("\(folder)/fault") } else { try write(text, to: "\(folder)/fault") }
    }

    /// The plugin's mount and unmount calls, such as `Mount data 1234abcd`.
    func pairs() throws -> [String] {
        try File.readText("\(folder)/calls").split(separator: "\n").filter { $0.contains("ount ") }
            .map { $0.split(separator: " ").prefix(3).joined(separator: " ") }
    }
}

extension VolumeUser {
    static func task(_ name: String) -> VolumeUser { VolumeUser(.task, id: "id-of-\(name)", name: name) }
    static func container(_ name: String) -> VolumeUser { VolumeUser(.container, id: "id-of-\(name)", name: name) }
}

func refusal(_ work: () async throws -> Void) async -> Failure? {
    do {
        try await work()
        return nil
    } catch { return error as? Failure ?? Failure(.internal, "\(error)") }
}

/// Waits for a condition with a deadline.
func eventually(_ what: Comment, _ condition: () throws -> Bool) async throws {
    let deadline = Clock.now + .seconds(30)
    while try !condition() {
        guard Clock.now < deadline else {
            Issue.record(what)
            return
        }
        try await Task.sleep(for: .milliseconds(10))
    }
}
