import Foundation
import Synchronization

/// Clients of registers in a real cluster. A register is a config with a counter in a label.
///
/// Each value has exactly one version, so an update's version check is a compare-and-set against the value that was
/// read. Several clients write the same value concurrently; only the one whose write took effect may be told that it
/// succeeded.
final class RegisterClients: Sendable {
    private struct State {
        var history = RegisterHistory()
        var nextClient = 0
    }

    private let sockets: [String]
    private let keys: [String]
    private let state = Mutex(State())
    private let hasEnded = Mutex(false)
    private let running = DispatchGroup()

    /// - Parameter sockets: the managers' socket paths.
    init(sockets: [String], keys: [String]) {
        self.sockets = sockets
        self.keys = keys
    }

    var history: RegisterHistory { state.withLock { $0.history } }

    /// Starts clients that run until ``end()``, each for at most `operations` steps.
    func start(_ count: Int, operations: Int) {
        for number in 0..<count {
            running.enter()
            Thread { [self] in
                run(startingAt: number, operations: operations)
                running.leave()
            }.start()
        }
    }

    func end() {
        hasEnded.withLock { $0 = true }
        running.wait()
    }

    private static func now() -> Int { Int(nanoseconds(of: CLOCK_MONOTONIC)) }

    private func freshClient() -> Int {
        state.withLock { state in
            state.nextClient += 1
            return state.nextClient
        }
    }

    private func run(startingAt first: Int, operations: Int) {
        var manager = first
        var client = freshClient()
        for _ in 0..<operations where !hasEnded.withLock({ $0 }) {
            // Short timeouts produce writes with an unknown outcome.
            let socket = SocketClient(
                path: sockets[manager % sockets.count], timeoutMilliseconds: Int.random(in: 100...5000))
            let key = keys.randomElement() ?? keys[0]
            switch step(key, socket, client) {
            case .done: break
            case .unanswered: manager += 1
            case .unknown:
                // The write stays pending forever, so later operations need a new client id.
                client = freshClient()
                manager += 1
            }
            // Pace the load, with jitter so that the clients interleave differently.
            usleep(UInt32.random(in: 500...8_000))
        }
    }

    private enum Step { case done, unanswered, unknown }

    /// A read, and in half of the cases a write that is based on it.
    private func step(_ key: String, _ socket: SocketClient, _ client: Int) -> Step {
        let number = state.withLock { $0.history.read(key, client: client, at: Self.now()) }
        guard case .status(200, let body) = socket.request("GET", "/configs/\(key)"),
            let register = Register(body)
        else {
            state.withLock { $0.history.withdraw(number) }
            return .unanswered
        }
        state.withLock { $0.history.sawValue(number, register.value, at: Self.now()) }
        guard Bool.random() else { return .done }
        return write(key, register, socket, client)
    }

    private func write(_ key: String, _ register: Register, _ socket: SocketClient, _ client: Int) -> Step {
        let new = register.value + 1
        let number = state.withLock {
            $0.history.compareAndSet(key, client: client, expected: register.value, new: new, at: Self.now())
        }
        let answer = socket.request(
            "POST", "/configs/\(register.id)/update?version=\(register.version)", body: register.body(with: new))
        return state.withLock { state in
            switch answer {
            case .status(200, _): state.history.wasSet(number, true, at: Self.now())
            case .status(409, _): state.history.wasSet(number, false, at: Self.now())
            case .notSent:
                state.history.withdraw(number)
                return .unanswered
            case .status, .lost: return .unknown
            }
            return .done
        }
    }

    private static func nanoseconds(of clock: clockid_t) -> Int {
        var time = timespec()
        clock_gettime(clock, &time)
        return time.tv_sec * 1_000_000_000 + time.tv_nsec
    }
}

/// A config as the API shows it.
struct Register {
    let id: String
    let version: Int
    let value: UInt64
    private let name: String
    private let data: String

    init?(_ body: Data) {
        guard let object = try? JSONSerialization.jsonObject(with: body) as? [String: Any],
            let id = object["ID"] as? String, let version = (object["Version"] as? [String: Any])?["Index"] as? Int,
            let spec = object["Spec"] as? [String: Any], let name = spec["Name"] as? String,
            let value = (spec["Labels"] as? [String: String])?["value"].flatMap({ UInt64($0) })
        else { return nil }
        (self.id, self.version, self.value, self.name) = (id, version, value, name)
        data = spec["Data"] as? String ?? ""
    }

    func body(with value: UInt64) -> Data {
        Self.body(name, data, value)
    }

    static func body(_ name: String, _ data: String, _ value: UInt64) -> Data {
        Data("{\"Name\":\"\(name)\",\"Data\":\"\(data)\",\"Labels\":{\"value\":\"\(value)\"}}".utf8)
    }
}
