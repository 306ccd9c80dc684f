import CSodium
import Glibc
import LinuxSystem
import Primitives
import Sealing
import Synchronization

/// A manager's hashing of passwords, and its limits.
final class PasswordChecks: Sendable {
    /// Strangers have a queue of their own, so that a flood of them delays nobody who is known.
    let strangers = HashQueue()
    let known = HashQueue()
    private let limits = Mutex(GuessLimits())

    /// Runs an attempt, unless one of the accounts has to wait.
    func attempt<Value>(by accounts: [GuessLimits.Account], _ work: () async throws -> Value) async throws -> Value {
        try limits.withLock { try $0.begin(accounts, at: Clock.now) }
        var isGuess = false
        defer { if !isGuess { limits.withLock { $0.takeBack(accounts, at: Clock.now) } } }
        do { return try await work() } catch let refusal as PasswordRefusal {
            isGuess = refusal.isGuess
            throw refusal
        }
    }
}

/// Computes one Argon2id hash at a time.
actor HashQueue {
    private static let lackOfMemory = Failure(.resourceExhausted, "this manager lacks the memory to check a password")

    private var waiting = 0
    private var last: Task<Void, Never>?

    func hash(_ password: String) async throws -> String {
        let password = password.composed
        return try await run {
            var text = [CChar](repeating: 0, count: Int(crypto_pwhash_argon2id_strbytes()))
            let result = crypto_pwhash_argon2id_str(
                &text, password, UInt64(password.utf8.count), UserLimits.hashPasses, UserLimits.hashBytes)
            guard result == 0 else { throw Self.lackOfMemory }
            return String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        }
    }

    /// Takes as long without a hash, so that the time does not tell who is a user.
    func verify(_ password: String, against hash: String?) async throws -> Bool {
        // A hash from before 0.10.0 may be of a password that was not composed.
        let composed = password.composed
        for form in composed.utf8.elementsEqual(password.utf8) ? [password] : [composed, password] {
            guard let hash else {
                _ = try await self.hash(form)
                continue
            }
            if try await run({ try Self.matches(form, hash) }) { return true }
        }
        return false
    }

    private static func matches(_ password: String, _ hash: String) throws -> Bool {
        errno = 0
        if crypto_pwhash_argon2id_str_verify(hash, password, UInt64(password.utf8.count)) == 0 { return true }
        // libsodium fails in the same way if it gets no memory. After a mismatch, it sets EINVAL.
        guard errno != ENOMEM else { throw lackOfMemory }
        return false
    }

    func run<Value: Sendable>(_ work: @escaping @Sendable () throws -> Value) async throws -> Value {
        guard Seal.isReady else { throw Failure(.internal, "libsodium cannot be initialized") }
        guard waiting < UserLimits.waitingHashes else { throw PasswordRefusal.wait(seconds: 5) }
        waiting += 1
        defer { waiting -= 1 }
        let task = Task { [last] in
            await last?.value
            return try await OwnThread.run("password", work)
        }
        last = Task { _ = await task.result }
        return try await task.value
    }
}
