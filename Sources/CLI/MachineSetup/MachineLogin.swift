import FoundationEssentials
import LinuxSystem
package import SwarmClient

/// Logs in to machines, one after another, because ssh and sudo may prompt on the terminal.
package enum MachineLogin {
    /// - Parameter advice: follows the reason of a failed login.
    package static func open(_ destinations: [SSHDestination], advice: String = "") async throws -> [Machine] {
        var password: String?
        return try await open(destinations, advice: advice, password: &password)
    }

    /// - Parameter known: the password for sudo, which is kept for later logins.
    static func open(_ destinations: [SSHDestination], advice: String = "", password known: inout String?) async throws
        -> [Machine]
    {
        let (machines, last): ([Machine], String?) = try await BlockingIO.run { [known] in
            var password = known
            let command = UUID().uuidString
            let machines: [Machine] = try destinations.map { destination in
                do { return try open(destination, for: command, password: &password) } catch {
                    var failure = CommandFailure(error, on: destination.name)
                    failure.message += "\nNothing was changed" + (failure.status == .unreachable ? advice : "")
                    throw failure
                }
            }
            return (machines, password)
        }
        known = last
        return machines
    }

    /// - Parameter password: the last one that the user gave for sudo. It is tried first.
    private static func open(_ destination: SSHDestination, for command: String, password: inout String?) throws
        -> Machine
    {
        let shell = try MachineShell(destination)
        let words = try shell.outcome(of: "echo $(id -u) $(id -un) ${SSH_CONNECTION:-}").output
            .split(whereSeparator: \.isWhitespace).map { String($0) }
        guard words.count >= 2 else { throw CommandFailure("`id` does not tell the user's name") }
        if words[0] != "0" {
            try shell.becomeRoot { refusals in
                if refusals == 0, let password { return password }
                guard refusals < MachineLimits.passwordAttempts else {
                    throw CommandFailure("sudo refused the password")
                }
                if refusals > 0 { Console.error("\(destination.name): sudo refused the password") }
                let prompt = "Password for sudo on \(destination.name): "
                var given = try Console.secret(prompt, isTrimmed: false)
                // A script gives `upgrade` the unlock key first, also when it is not asked for. Machines must not get it.
                if given.hasPrefix("SWMKEY-") { given = try Console.secret(prompt, isTrimmed: false) }
                guard !given.isEmpty else {
                    throw CommandFailure("sudo needs a password: type it, or give it as a line of standard input")
                }
                password = given
                return given
            }
        }
        try shell.prepare(MachineScripts.environment + "\n" + MachineScripts.session)
        try lock(shell, for: command)
        try shell.prepare(MachineScripts.cleanUpAtExit)
        Console.line("\(destination.name): connected")
        return Machine(shell: shell, user: words[1], loginAddress: words.count > 4 ? words[4] : "")
    }

    private static func lock(_ shell: MachineShell, for command: String) throws {
        let name = shell.destination.name
        let first = try shell.outcome(of: MachineScripts.lock(for: "\(command) \(name)", seconds: 0))
        if first.status == 0 { return }
        guard first.status == 1 else { throw CommandFailure(first.lastWords) }
        let holder = first.output.split(whereSeparator: \.isWhitespace)
        if holder.count == 2, holder[0] == command { throw CommandFailure("this is the same machine as \(holder[1])") }
        Console.line("\(name): waiting for another swarmctl, or for the last step of an interrupted one")
        let limit = MachineLimits.lockSeconds
        let second = try shell.outcome(
            of: MachineScripts.lock(for: "\(command) \(name)", seconds: limit),
            seconds: limit + MachineLimits.scriptSeconds)
        guard second.status == 0 else {
            throw CommandFailure("another swarmctl still works on this machine after \(limit) s", status: .timedOut)
        }
    }
}
