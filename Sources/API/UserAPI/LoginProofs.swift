import ClusterModel
import Crypto
import EngineCore
import Primitives

/// Time-based codes of RFC 6238, with the settings that every authenticator has: SHA-1, 30 s and six digits. Pure.
enum TimeCode {
    private static let stepSeconds: Int64 = 30

    static func step(at time: Timestamp) -> UInt64 { UInt64(clamping: time.nanoseconds / 1_000_000_000 / stepSeconds) }

    /// RFC 4226 §5.3.
    static func code(of key: [UInt8], at step: UInt64) -> String {
        let counter = withUnsafeBytes(of: step.bigEndian) { Array($0) }
        let hash = Array(HMAC<Insecure.SHA1>.authenticationCode(for: counter, using: SymmetricKey(data: key)))
        let number = hash.dropFirst(Int(hash[19] & 15)).prefix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return String(String(1_000_000 + (number & 0x7fff_ffff) % 1_000_000).dropFirst())
    }
}

/// Why a password, or its code, opens nothing.
package enum PasswordRefusal: Error, Hashable, CustomStringConvertible {
    case wrongLogin, wrongPassword, wrongCode, needsCode, sessionEnded
    /// The password is right, but the browser is unknown, and there were too many wrong codes.
    case locked
    case wait(seconds: Int64)

    /// Whether it counts against the ``GuessLimits``.
    package var isGuess: Bool { [.wrongLogin, .wrongPassword, .wrongCode, .locked].contains(self) }

    package var description: String {
        switch self {
        case .wrongLogin: "wrong name or password"
        case .wrongPassword: "wrong password"
        case .wrongCode: "the code is wrong or was used: enter the next one, and check the clock of your device"
        case .needsCode: "enter the code that your authenticator shows"
        case .sessionEnded: "the session has ended: log in again"
        case .locked:
            "this login has had \(PersonalLogin.lockingCodes) wrong codes in a row. Use a browser that has logged in "
                + "before, and change your password; or ask an administrator for a reset"
        case .wait(let seconds): "too many attempts: try again in \(seconds) s"
        }
    }
}

extension PersonalLogin {
    private static let browserBytes = 16

    var hasFactor: Bool { !factorKey.isEmpty }

    /// Accepts a code of this step or of a neighbouring one, unless it or a later one was used (RFC 6238 §5.2), or else
    /// a recovery code.
    mutating func use(code: String?, at now: Timestamp) throws(PasswordRefusal) {
        guard hasFactor else { return }
        // Digests are compared, so that the time of a comparison tells nothing.
        guard let given = Self.digest(ofCode: code ?? "") else { throw .needsCode }
        let present = TimeCode.step(at: now)
        let matching = (max(present, 1) - 1...present + 1).filter { step in
            given == Self.digest(ofCode: TimeCode.code(of: factorKey, at: step))
        }
        if let step = matching.last, step > usedStep {
            usedStep = step
        } else {
            guard let index = recoveryCodes.firstIndex(of: given) else { throw .wrongCode }
            recoveryCodes.remove(at: index)
        }
        // Whoever has caused a lock still knows the password.
        if !isLocked { forgetWrongCodes() }
    }

    mutating func noteWrongCode(from origin: String, at now: Timestamp) {
        if wrongCodes == 0 { wrongSince = now }
        wrongCodes += 1
        wrongOrigin = origin
    }

    mutating func forgetWrongCodes() {
        wrongCodes = 0
        wrongSince = .zero
        wrongOrigin = ""
    }

    /// Replaces the recovery codes. They have only digits, because the field for codes shows a phone's number pad.
    mutating func renewRecoveryCodes() -> [String] {
        let codes: [String] = (0..<UserLimits.recoveryCodes).map { _ in
            let groups = (0..<UserLimits.recoveryGroups).map { _ in String(Int.random(in: 10_000..<20_000)).dropFirst()
            }
            return groups.joined(separator: " ")
        }
        recoveryCodes = codes.compactMap { Self.digest(ofCode: $0) }
        return codes
    }

    /// Nil for an empty code. Spaces do not count.
    private static func digest(ofCode code: String) -> [UInt8]? {
        let digits: [UInt8] = code.utf8.filter { $0 != UInt8(ascii: " ") }
        return digits.isEmpty ? nil : UserSecret.digest(of: digits)
    }

    /// A device cookie in OWASP's sense: it proves an earlier login, and opens nothing.
    func token(of browser: [UInt8] = UserSecret.key(bytes: browserBytes)) -> String {
        let signature = HMAC<SHA256>.authenticationCode(for: browser, using: SymmetricKey(data: browserKey))
        return Hexadecimal.text(of: browser) + "." + Hexadecimal.text(of: signature)
    }

    /// Nil unless the token is one of this login's.
    func browser(of token: String?) -> [UInt8]? {
        let parts = (token ?? "").split(separator: ".").map { Hexadecimal.bytes(of: $0) }
        guard parts.count == 2, let browser = parts[0], let signature = parts[1],
            HMAC<SHA256>.isValidAuthenticationCode(
                signature, authenticating: browser, using: SymmetricKey(data: browserKey))
        else { return nil }
        return browser
    }
}

/// What a new password must be: long, and not among the first guesses. No kind of character is demanded. Pure.
enum PasswordRules {
    /// What most of the long passwords in public leaks consist of.
    private static let wellKnown = """
        abcdefghijklmnopqrstuvwxyz 012345678901 qwertyuiopasdfghjklzxcvbnm qwertzuiop azertyuiop \
        1q2w3e4r5t6y7u8i9o0p 1qaz2wsx3edc4rfv5tgb6yhn qazwsxedcrfvtgbyhn !@#$%^&*() \
        password passw0rd p@ssw0rd administrator changeme letmein welcome iloveyou swarm docker dashboard \
        correct horse battery staple correcthorsebatterystaple
        """

    static func check(_ password: String, of name: String) throws(Failure) {
        let password = password.composed
        let (length, allowed) = (password.unicodeScalars.count, UserLimits.passwordLength)
        guard allowed.contains(length) else {
            throw Failure(
                .invalidArgument,
                "the password has \(length) characters, and needs \(allowed.lowerBound) to \(allowed.upperBound): "
                    + "take a few unrelated words, or let a password manager choose")
        }
        func triples(_ text: some Sequence<Unicode.Scalar>) -> [[Unicode.Scalar]] {
            let all = Array(text)
            return all.indices.dropFirst(2).map { Array(all[$0 - 2...$0]) }
        }
        let known = (wellKnown + " " + name).unicodeScalars
        var seen = Set(triples(known) + triples(known.reversed()))
        // A character is foreseen if it has followed the two before it already.
        let unforeseen = 2 + triples(password.lowercased().unicodeScalars).count { seen.insert($0).inserted }
        guard unforeseen >= UserLimits.unforeseenCharacters else {
            throw Failure(
                .invalidArgument,
                "the password is easy to guess, because most of it is a sequence, a repetition, your name or a "
                    + "well-known password: choose another one")
        }
    }
}

extension String {
    /// Unicode's normalization form C. Keyboards and password managers differ in how they encode a letter such as é.
    var composed: String {
        var bytes: [UInt8] = []
        _withNFCCodeUnits { bytes.append($0) }
        return String(decoding: bytes, as: UTF8.self)
    }
}
