import Primitives

/// The parts of `ssh://[USER@]HOST[:PORT]`, and the arguments of `ssh` for them. Pure.
package struct SSHDestination: Hashable, Sendable {
    package static let scheme = "ssh://"
    /// The account as which the cluster's users log in.
    static let usersAccount = "swarm-git"

    /// The host's place among the managers of a context.
    package enum Role: Hashable, Sendable {
        case only
        /// Others are tried after it.
        case first
        /// The user has not named it, so ssh must know its key already, whatever its configuration accepts.
        case substitute
    }

    package var user: String?
    package var host: String
    package var port: UInt16?
    /// The address of a daemon on the node other than swarmd. The node's shell reads it, so it is never a user's text.
    var daemon: String?
    package var role = Role.only
    /// Looks for swarmctl wherever an installation puts it. Restricted keys and the users' account refuse that command.
    var setsPath = false

    /// - Throws: ``CommandFailure`` for anything that `ssh` could take for an option, or pass to a shell through `%h`
    ///   or `%r` in its configuration.
    package init(_ address: String) throws {
        func fault(_ reason: String) -> CommandFailure {
            CommandFailure("host \"\(address)\" is not ssh://[USER@]HOST[:PORT]: \(reason)")
        }
        var rest = address.dropFirst(SSHDestination.scheme.count)
        if rest.last == "/" { rest.removeLast() }
        guard !rest.contains("/") else { throw fault("it has a path") }
        if let at = rest.lastIndex(of: "@") {
            let name = String(rest[..<at]).replacing("%40", with: "@")
            guard !name.contains(":") else { throw fault("ssh takes no password there: use a key") }
            guard SSHDestination.isPlain(name, besides: "._-+@") else { throw fault("the user's name is invalid") }
            user = name
            rest = rest[at...].dropFirst()
        }
        if rest.first == "[", let end = rest.firstIndex(of: "]") {
            host = String(rest[..<end].dropFirst())
            guard AddressText.isValid(host) else { throw fault("the IPv6 address is invalid") }
            rest = rest[end...].dropFirst()
        } else {
            host = String(rest.prefix { $0 != ":" })
            guard SSHDestination.isPlain(host, besides: "._-+") else { throw fault("the host's name is invalid") }
            rest = rest.dropFirst(host.count)
        }
        guard !rest.isEmpty else { return }
        guard rest.first == ":", let number = UInt16(rest.dropFirst()), number > 0 else {
            throw fault("the port is not a number from 1 to 65535")
        }
        port = number
    }

    private static func isPlain(_ name: String, besides signs: String) -> Bool {
        !name.isEmpty && name.first != "-"
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) || signs.contains($0) }
    }

    package var arguments: [String] {
        let program = (setsPath ? ["env", "PATH=" + ProgramFolders.path] : []) + ["swarmctl"]
        return arguments(running: program + ["system", "dial-stdio"] + (daemon.map { ["--host", $0] } ?? []))
    }

    /// The options turn off what a configuration may set for interactive logins, as those of `scp` do.
    package func arguments(running command: [String]) -> [String] {
        let seconds = role == .only ? SSHLimits.connectSeconds : FailoverLimits.connectSeconds
        var options = [
            "ConnectTimeout=\(seconds)", "ClearAllForwardings=yes", "RemoteCommand=none",
            "PermitLocalCommand=no",
        ]
        if role == .substitute { options.append("StrictHostKeyChecking=yes") }
        var words = ["-T", "-x", "-a"] + options.flatMap { ["-o", $0] }
        if let user { words += ["-l", user] }
        if let port { words += ["-p", String(port)] }
        return words + ["--", host] + command
    }

    /// Whether a login has ended because the daemon is stopped or restarting. The other end's only channel is ssh's.
    static func isDaemonSilent(status: Int32, errors: String) -> Bool {
        status == CommandFailure.Status.unreachable.rawValue && !errors.contains("Permission denied")
    }

    /// Explains why `ssh` ended before the daemon answered.
    ///
    /// - Parameter errors: the end of its standard error, which the user has already seen.
    package func fault(status: Int32, errors: String) -> String {
        let login = "`ssh " + (port.map { "-p \($0) " } ?? "") + (user.map { $0 + "@" } ?? "") + host + "`"
        switch status {
        case 255 where user == SSHDestination.usersAccount && errors.contains("Permission denied ("):
            return
                "the SSH login was refused. The host must be a running manager, and the key that of a user who has not "
                + "expired (`swarmctl user add NAME --ssh-key FILE`)"
        case 255 where errors.contains("Permission denied (") || errors.contains("Too many authentication failures"):
            return "the SSH login was refused. Check the user's name, and load a key that the node accepts (`ssh-add`) "
                + "or install yours there (`ssh-copy-id`)"
        case 255 where errors.contains("Host key verification failed"):
            return "ssh does not trust the host's key. Run \(login) to see and check it"
        case 255: return "ssh could not connect. Check that \(login) works"
        case CommandFailure.Status.programMissing.rawValue:
            return "swarmctl is not installed on \(host), or not in the PATH of commands that ssh runs there"
        case CommandFailure.Status.unreachable.rawValue where !Self.isDaemonSilent(status: status, errors: errors):
            return "the user may not use the daemon's socket on \(host). Log in as root, or add the user to the group "
                + "swarm there (`usermod -aG swarm \(user ?? "USER")`). If ssh shares an earlier login, end that: "
                + "`ssh -O exit`"
        case CommandFailure.Status.unreachable.rawValue:
            let unit = daemon == nil ? "swarmd" : "docker"
            return "\(unit) does not answer on \(host) (`systemctl status \(unit)` there shows why)"
        default:
            return "`swarmctl system dial-stdio` on \(host) ended with status \(status) and no answer. Check that the "
                + "user may run commands after \(login)"
        }
    }
}

extension SSHDestination {
    /// Reads `[USER@]HOST[:PORT]`, with or without `ssh://`.
    package init(machine: String) throws {
        try self.init(machine.hasPrefix(SSHDestination.scheme) ? machine : SSHDestination.scheme + machine)
    }

    package var name: String {
        (user.map { $0 + "@" } ?? "") + (host.contains(":") ? "[\(host)]" : host) + (port.map { ":\($0)" } ?? "")
    }

    /// The destination of a daemon that is reached through SSH.
    package init?(of engine: EngineClient) {
        guard case .ssh = engine.endpoint else { return nil }
        try? self.init(engine.address)
    }
}

package enum SSHLimits {
    /// Timeout of the TCP connection and the key exchange.
    static let connectSeconds = 30
    /// Timeout of the whole login, including prompts. sshd's own default is the same.
    package static let loginSeconds = 120
    /// Output before the node's greeting, such as that of a shell's startup files.
    static let greetingBytes = 64 << 10
    /// The end of ssh's standard error that is kept for the diagnosis.
    static let errorBytes = 8 << 10
    /// How long standard error is read after ssh has ended. A `ControlPersist` master may keep it open.
    static let errorSeconds = 1
    /// Payload of one frame.
    static let frameBytes = 64 << 10
    /// Unacknowledged data per connection and direction; the size of ssh's own window.
    package static let windowBytes = 2 << 20
    /// Delivered data that is acknowledged at once.
    static let creditBytes = windowBytes / 8
}
