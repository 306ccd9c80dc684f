import ClusterModel
import Primitives

/// Slows down the guessing of passwords and codes at one manager. Pure.
///
/// An attempt counts from its beginning, so that simultaneous ones gain nothing, and is taken back unless it was a
/// wrong guess. Each of those has taken a hash, whose rate therefore bounds the size of the table.
struct GuessLimits {
    struct Rate {
        var atOnce: Int
        var interval: Duration
    }

    /// Whom an attempt is counted against. Strangers and known browsers share no account.
    enum Account: Hashable {
        case address(String), browser([UInt8]), session(UserID, UInt64?)
        /// The digest of a name, whether a user has it or not.
        case strangers(name: [UInt8])
        case browsers(UserID)

        /// A machine can use every address of its IPv6 /64.
        init(address: String) {
            guard case .v6(let parsed)? = IPAddress(address), parsed.high != 0 else {
                self = .address(address)
                return
            }
            self = .address("\(parsed.high)/64")
        }

        fileprivate var rate: Rate {
            switch self {
            case .address, .browser, .session: UserLimits.guessesOfOne
            case .strangers, .browsers: UserLimits.guessesOfName
            }
        }
    }

    /// When each account has all of its attempts again.
    private(set) var ends: [Account: Instant] = [:]

    mutating func begin(_ accounts: [Account], at now: Instant) throws(PasswordRefusal) {
        let waits = accounts.map { max(ends[$0] ?? now, now) - now - $0.rate.interval * ($0.rate.atOnce - 1) }
        if let wait = waits.max(), wait > .zero { throw .wait(seconds: (wait.wholeMilliseconds + 1000) / 1000) }
        for (account, end) in ends where end <= now { ends[account] = nil }
        for account in accounts { ends[account] = (ends[account] ?? now) + account.rate.interval }
    }

    mutating func takeBack(_ accounts: [Account], at now: Instant) {
        for account in accounts {
            let rest = max(ends[account] ?? now, now) - now - account.rate.interval
            ends[account] = rest > .zero ? now + rest : nil
        }
    }
}
