import AccessSchema
import NIOHTTP1
import Operations
import Primitives
import StackClient
import SwarmClient
import Synchronization

/// Logins and their sessions. The daemon checks each proof, limits the guesses, and stores the sessions.
extension DashboardServer {
    func socketForLogins() throws -> String {
        guard let loginSocket else {
            throw CommandFailure("this dashboard has no logins: they need \(Remedy.enableDashboard)")
        }
        return loginSocket
    }

    /// - Parameter stays: whether the session lasts for 30 days, also when the browser is closed.
    func logIn(with proof: UserSession.Proof, stays: Bool = false, _ caller: DashboardCaller) async throws
        -> DashboardAnswer
    {
        access.withLock { $0.closeEndedSessions(at: now) }
        let cookie = DashboardGuard.secret()
        let wish = UserSession.BrowserSession(secret: cookie + caller.pageKey, stays: stays, client: caller.client)
        let session = try await UserSession.open(
            proof, beginning: wish, from: caller.address, at: try socketForLogins())
        await endSessions(of: caller)
        Console.error("login of \(session.user) from \(caller.address)")
        let seat = DashboardSeat(session.engine, session: session)
        var answer = DashboardAnswer.text("", .ok)
        access.withLock { access in
            access.admit(cookie + caller.pageKey, to: seat, at: now)
            answer.fields.append(("Set-Cookie", access.cookie(ofSession: cookie, stays: stays, for: caller)))
            if let token = session.browser {
                answer.fields.append(("Set-Cookie", access.cookie(ofKnownBrowser: token, for: caller)))
            }
        }
        return answer
    }

    /// Opens a seat for a session that this process does not know, as after a restart.
    ///
    /// - Returns: false if the caller has no session.
    /// - Throws: if the manager cannot tell, which must not log the browser out.
    func resumeSession(of caller: DashboardCaller) async throws -> Bool {
        for secret in access.withLock({ $0.claimed(by: caller) }) {
            do {
                let socket = try socketForLogins()
                let session = try await UserSession.open(.session(secret: secret), from: caller.address, at: socket)
                access.withLock { $0.admit(secret, to: DashboardSeat(session.engine, session: session), at: now) }
                return true
            } catch is LoginRefusal { continue }
        }
        return false
    }

    func logOut(_ caller: DashboardCaller) async -> DashboardAnswer {
        var answer = DashboardAnswer.text("", .ok)
        guard loginSocket != nil else { return answer }
        await endSessions(of: caller)
        answer.fields = [("Set-Cookie", access.withLock { $0.expiredCookie(for: caller) })]
        return answer
    }

    /// A failure is only logged, because the browser must lose its cookie in any case.
    private func endSessions(of caller: DashboardCaller) async {
        for secret in access.withLock({ $0.claimed(by: caller) }) {
            do {
                try await UserSession.logOut(session: secret, from: caller.address, at: try socketForLogins())
            } catch is LoginRefusal {
                continue
            } catch {
                Console.error("the managers keep a session from \(caller.address): \(CommandFailure.text(of: error))")
            }
        }
        access.withLock { $0.logOut(caller) }
    }

    /// Tells the daemon which sessions are in use, until the task is cancelled. It ends the others as idle.
    func reportUse() async {
        guard let loginSocket else { return }
        var since = now
        while (try? await Task.sleep(for: .seconds(DashboardLimits.useReportSeconds))) != nil {
            let used: [String] = access.withLock { access in
                access.closeEndedSessions(at: now)
                defer { since = now }
                return access.sessions.used(since: since)
            }
            // The next report makes up for a failed one.
            for secret in used { try? await UserSession.noteUse(ofSession: secret, at: loginSocket) }
        }
    }

    func changeLogin(_ change: AccessJSON.LoginChange, _ caller: DashboardCaller, at seat: DashboardSeat) async throws
        -> DashboardAnswer
    {
        let changed = try await seat.engine.post(["whoami", "login"], [], change, as: AccessJSON.ChangedLogin.self)
        var answer = try DashboardAnswer.json(["recoveryCodes": changed.RecoveryCodes ?? []])
        if let token = changed.Browser {
            answer.fields = [("Set-Cookie", access.withLock { $0.cookie(ofKnownBrowser: token, for: caller) })]
        }
        return answer
    }
}

extension DashboardAnswer {
    init(_ refusal: LoginRefusal) {
        self = .text(refusal.message, .forbidden)
        switch refusal.kind {
        case .refused: break
        case .ended: status = .unauthorized
        case .needsCode: status = .preconditionRequired
        case .wait(let seconds): (status, fields) = (.tooManyRequests, [("Retry-After", "\(seconds)")])
        }
    }
}

/// Names a browser in the list of sessions.
enum BrowserName {
    /// Each `User-Agent` also names those after its own.
    private static let programs: [(mark: String, name: String)] = [
        ("Edg", "Edge"), ("OPR", "Opera"), ("Firefox", "Firefox"), ("FxiOS", "Firefox"), ("CriOS", "Chrome"),
        ("HeadlessChrome", "Chrome"), ("Chrome", "Chrome"), ("Safari", "Safari"), ("curl", "curl"),
    ]
    private static let systems: [(mark: String, name: String)] = [
        ("Android", "Android"), ("iPhone", "iPhone"), ("iPad", "iPad"), ("Windows", "Windows"), ("Macintosh", "macOS"),
        ("CrOS", "ChromeOS"), ("Linux", "Linux"),
    ]

    /// Such as "Firefox on Linux"; empty if the header names nothing known.
    static func of(userAgent: String) -> String {
        let words = userAgent.split { !$0.isLetter }
        return [programs, systems].compactMap { known in
            known.first { kind in words.contains { $0.hasPrefix(kind.mark) } }?.name
        }.joined(separator: " on ")
    }
}
