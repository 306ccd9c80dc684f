import CSodium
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
    private var waiting = 0
    private var last: Task<Void, Never>?

    func hash(_ password: String) async throws -> String {
        try await run {
            var text = [CChar](repeating: 0, count: Int(crypto_pwhash_argon2id_strbytes()))
            let result = crypto_pwhash_argon2id_str(
                &text, password, UInt64(password.utf8.count), UserLimits.hashPasses, UserLimits.hashBytes)
            guard result == 0 else { throw Failure(.resourceExhausted, "this manager lacks the memory for a hash") }
            return String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        }
    }

    /// Takes as long without a hash, so that the time does not tell who is a user.
    func verify(_ password: String, against hash: String?) async throws -> Bool {
        guard let hash else {
            _ = try await self.hash(password)
            return false
        }
        return try await run { crypto_pwhash_argon2id_str_verify(hash, password, UInt64(password.utf8.count)) == 0 }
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
