import AccessSchema
import ArgumentParser
import ClusterModel
import CommandSupport
import DockerSchema
import LinuxSystem
import Operations
import Primitives
import SwarmClient

struct UserCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user", abstract: "Manage the people and programs that may use the cluster",
        discussion: """
            A user is an administrator, or may deploy or view the stacks that match some patterns. Root and the group \
            swarm on a manager are administrators without being users.
            """,
        subcommands: [
            UserAdd.self, UserList.self, UserInspect.self, UserUpdate.self, UserInvite.self,
            UserRemove.self,
        ])

    /// Sends a change, and prints the link, the invitation or else the user's name.
    fileprivate static func send(
        _ change: AccessJSON.UserChange, _ verb: String, _ name: String, _ engine: EngineClient, isQuiet: Bool = false
    ) async throws {
        // The address is asked first, so that a failure loses no link.
        let dashboard = change.LinkForSeconds == nil ? nil : try await engine.dashboardURL()
        let answer = try await engine.changeUser(name, change, verb)
        let steps: [String] = await StackAdmission.openSteps(for: name, deploying: change.AddDeploy ?? [], engine)
        for warning in answer.Warnings + steps { Console.error("WARNING: \(warning)") }
        if let link = answer.ProviderLink {
            if isQuiet { return Console.line(link) }
            Console.line("To log in through the provider as \(name), open this link:\n\n    \(link)\n")
            return Console.error("The link works once, until \(answer.User.LinkUntil ?? "it expires").")
        }
        if let secret = answer.LinkSecret {
            if dashboard == nil {
                Console.error(
                    "WARNING: put your dashboard's address in place of DASHBOARD. If you have none, run "
                        + "`swarmctl dashboard enable`")
            }
            let link = AccessJSON.PasswordLink.url(base: dashboard ?? "https://DASHBOARD", secret: secret)
            if isQuiet { return Console.line(link) }
            Console.line("To choose a password as \(name), open this link:\n\n    \(link)\n")
            return Console.error("The link works once, until \(end(answer.User.LinkUntil)).")
        }
        guard let invitation = answer.Invitation else { return Console.line(name) }
        if isQuiet { return Console.line(invitation) }
        Console.line("To use the cluster as \(name), run the following command:\n")
        // Some shells treat the brackets of an IPv6 address as a glob.
        Console.line("    swarmctl context add prod \(invitation.contains("[") ? "'\(invitation)'" : invitation)\n")
        Console.error("The invitation works once, until \(end(answer.User.InvitedUntil)).")
    }

    private static func end(_ time: String?) -> String {
        time.map { LocalTime.text($0, now: LocalTime.now) } ?? "it expires"
    }

    /// Returns the seconds of `90d`, `12h` and the like; 0 for `never`.
    static func seconds(_ text: String, of option: String) throws -> Int64 {
        if text == "never" { return 0 }
        guard let seconds = BackupMoment.duration(text)?.components.seconds, seconds > 0 else {
            throw CommandFailure("\(option): \"\(text)\" is not a duration such as 12h or 90d", status: .wrongUsage)
        }
        return seconds
    }

    /// Returns the keys of files with one on each line. They are checked here, so that no private key is sent.
    static func sshKeys(in files: [String]) throws -> [String] {
        try files.flatMap { file in
            do {
                let bytes = try InputFile.bytes(orInput: file, limit: ClientLimits.keyFileBytes)
                let lines = String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isNewline)
                    .map { String($0.stripped) }.filter { !$0.isEmpty && !$0.hasPrefix("#") }
                guard !lines.isEmpty else { throw CommandFailure("it is empty") }
                for line in lines { _ = try SSHPublicKey(parsing: line) }
                return lines
            } catch { throw CommandFailure("cannot read SSH keys from \(file): \(error)") }
        }
    }

    static func role(isAdministrator: Bool, deploy: [String], view: [String]) -> String {
        if isAdministrator { return "admin" }
        return [("deploy", deploy), ("view", view)].filter { !$1.isEmpty }
            .map { "\($0) \($1.joined(separator: ","))" }.joined(separator: "; ")
    }
}

struct InvitationOptions: ParsableArguments {
    @Flag(help: "Print a link at which the user chooses a password for the dashboard") var browser = false
    @Flag(help: "Print a link at which the user logs in through the OpenID Connect provider") var oidc = false
    @Option(help: ArgumentHelp("Time in which the invitation must be used (default: 24h)", valueName: "duration"))
    var valid: String?
    @Option(
        name: .customLong("address"),
        help: ArgumentHelp(
            "Address at which the user reaches a manager; repeatable (default: the managers' own)",
            valueName: "host[:port]"))
    var addresses: [String] = []
    @Flag(name: .shortAndLong, help: "Print only the invitation") var quiet = false

    fileprivate var isUsed: Bool { valid != nil || !addresses.isEmpty || quiet }

    func validate() throws {
        if browser, oidc { throw ValidationError("--browser and --oidc cannot be used together") }
        if browser || oidc, !addresses.isEmpty {
            throw ValidationError("--address is for invitations of swarmctl: a link has the dashboard's address")
        }
    }

    fileprivate func apply(to change: inout AccessJSON.UserChange) throws {
        guard valid != "never" else { throw CommandFailure("--valid: an invitation must expire", status: .wrongUsage) }
        let seconds = try valid.map { try UserCommand.seconds($0, of: "--valid") } ?? AccessJSON.UserChange.usualSeconds
        if browser {
            change.LinkForSeconds = seconds
        } else if oidc {
            change.ProviderLinkForSeconds = seconds
        } else {
            (change.InviteForSeconds, change.Addresses) = (seconds, addresses)
        }
    }
}

struct UserAdd: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a user, and print an invitation that works once",
        discussion: """
            In a pattern, * stands for any text. With --ssh-key there is no invitation: the user connects with \
            -H ssh://swarm-git@MANAGER.

            EXAMPLES
              swarmctl user add ci --deploy 'shop*' --view '*' --expires 90d
              swarmctl user add ada --admin --ssh-key ada.pub
              swarmctl user add bob --deploy blog --browser
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the user") var name: String
    @Flag(help: "The user may do everything, and so is root on every node") var admin = false
    @Option(help: ArgumentHelp("Stacks that the user may deploy; repeatable", valueName: "pattern"))
    var deploy: [String] = []
    @Option(help: ArgumentHelp("Stacks that the user may view; repeatable", valueName: "pattern"))
    var view: [String] = []
    @Option(help: ArgumentHelp("Time until the user expires, such as 90d (default: never)", valueName: "duration"))
    var expires: String?
    @Option(help: ArgumentHelp("Public SSH keys of the user, - for standard input; repeatable", valueName: "file"))
    var sshKey: [String] = []
    @OptionGroup var invitation: InvitationOptions

    func validate() throws {
        guard admin == (deploy.isEmpty && view.isEmpty) else {
            throw ValidationError("give the user a role: either --admin, or --deploy PATTERN and --view PATTERN")
        }
        if !sshKey.isEmpty, invitation.oidc { throw ValidationError("a user with --oidc can have no --ssh-key") }
        if !sshKey.isEmpty, !invitation.browser, invitation.isUsed {
            throw ValidationError(
                "--valid, --address and --quiet are for invitations, and --ssh-key makes none: run `swarmctl user invite` "
                    + "afterwards")
        }
    }

    func run(_ engine: EngineClient) async throws {
        var change = AccessJSON.UserChange()
        (change.Admin, change.AddDeploy, change.AddView) = (admin, deploy, view)
        change.ExpiresInSeconds = try expires.map { try UserCommand.seconds($0, of: "--expires") }
        change.AddSSHKeys = try UserCommand.sshKeys(in: sshKey)
        if sshKey.isEmpty || invitation.browser { try invitation.apply(to: &change) }
        try await UserCommand.send(change, "create", name, engine, isQuiet: invitation.quiet)
    }
}

struct UserInvite: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "invite", abstract: "Print an invitation for another machine of a user, or reset a password",
        discussion: """
            It replaces an unused invitation. The user's keys stay valid. With --browser, the user's password and \
            second factor end at once, and so do their sessions.

            EXAMPLES
              swarmctl user invite ada --address swarm.example.com
              swarmctl user invite ada --browser
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the user") var name: String
    @OptionGroup var invitation: InvitationOptions

    func run(_ engine: EngineClient) async throws {
        var change = AccessJSON.UserChange()
        try invitation.apply(to: &change)
        if invitation.browser { change.RemoveLogin = true }
        try await UserCommand.send(change, "update", name, engine, isQuiet: invitation.quiet)
    }
}

struct UserUpdate: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "update", abstract: "Change a user's rights, expiry or keys",
        discussion: """
            A change of rights ends the user's open connections; removing a key ends those of that key.

            EXAMPLES
              swarmctl user update ci --deploy-add blog --expires 90d
              swarmctl user update ada --no-admin --view-add '*'
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Name of the user") var name: String
    @Flag(inversion: .prefixedNo, help: "Make the user an administrator, or end that") var admin: Bool?
    @Option(help: ArgumentHelp("Add stacks to deploy; repeatable", valueName: "pattern")) var deployAdd: [String] = []
    @Option(help: ArgumentHelp("Remove stacks to deploy; repeatable", valueName: "pattern")) var deployRm: [String] = []
    @Option(help: ArgumentHelp("Add stacks to view; repeatable", valueName: "pattern")) var viewAdd: [String] = []
    @Option(help: ArgumentHelp("Remove stacks to view; repeatable", valueName: "pattern")) var viewRm: [String] = []
    @Option(help: ArgumentHelp("Time from now until the user expires, or never", valueName: "duration"))
    var expires: String?
    @Option(help: ArgumentHelp("Add public SSH keys, - for standard input; repeatable", valueName: "file"))
    var sshKeyAdd: [String] = []
    @Option(help: ArgumentHelp("Remove a certificate's key or an SSH key; repeatable", valueName: "fingerprint"))
    var keyRm: [String] = []
    @Flag(help: "Withdraw an unused invitation or link") var invitationRm = false
    @Flag(help: "Remove the password and the second factor, and end their sessions") var passwordRm = false

    func run(_ engine: EngineClient) async throws {
        func given(_ values: [String]) -> [String]? { values.isEmpty ? nil : values }
        var change = AccessJSON.UserChange()
        change.Admin = admin
        (change.AddDeploy, change.RemoveDeploy) = (given(deployAdd), given(deployRm))
        (change.AddView, change.RemoveView) = (given(viewAdd), given(viewRm))
        (change.AddSSHKeys, change.RemoveKeys) = (given(try UserCommand.sshKeys(in: sshKeyAdd)), given(keyRm))
        change.ExpiresInSeconds = try expires.map { try UserCommand.seconds($0, of: "--expires") }
        change.InviteForSeconds = invitationRm ? 0 : nil
        change.RemoveLogin = passwordRm ? true : nil
        guard change != AccessJSON.UserChange() else {
            throw CommandFailure(
                "nothing to change: `swarmctl user update --help` lists the options", status: .wrongUsage)
        }
        try await UserCommand.send(change, "update", name, engine)
    }
}

struct UserList: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls", abstract: "List users", discussion: "EXAMPLE: swarmctl user ls")

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var output: OutputOptions

    func run(_ engine: EngineClient) async throws {
        let users: [AccessJSON.User] = try await engine.get(["users"])
        let now = Clock.wallTime
        let columns = [("NAME", "Name"), ("ROLE", "Role"), ("KEYS", "Keys"), ("EXPIRES", "Expires")]
        try Listing(columns: columns, rows: users.map { UserList.row($0, now: now) }, key: "Name").print(output)
    }

    static func row(_ user: AccessJSON.User, now: Timestamp) -> [String: String] {
        let certificates = user.Keys.count { $0.Kind == "certificate" }
        let keys = [(certificates, "TLS"), (user.Keys.count - certificates, "SSH")].filter { $0.0 > 0 }
        var words = keys.map { "\($0) \($1)" }
        if user.HasPassword == true { words.append(user.HasSecondFactor == true ? "password and code" : "password") }
        if user.Provider?.Subject.isEmpty == false { words.append("single sign-on") }
        if user.InvitedUntil != nil || user.LinkUntil != nil { words.append("invited") }
        let end = user.ExpiresAt.flatMap { Timestamp(rfc3339: $0) }
        return [
            "ID": user.ID, "Name": user.Name,
            "Role": UserCommand.role(isAdministrator: user.Admin, deploy: user.Deploy, view: user.View),
            "Keys": words.isEmpty ? "none" : words.joined(separator: ", "),
            "Expires": end.map { $0 <= now ? "expired" : "in " + Humanize.duration($0 - now).lowercased() } ?? "never",
        ]
    }
}

struct UserInspect: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect", abstract: "Display detailed information on users, with the fingerprints of their keys",
        discussion: "EXAMPLE: swarmctl user inspect ada")

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of users") var users: [String]
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?

    func run(_ engine: EngineClient) async throws {
        try await Inspection.show("users", users, format: format, engine)
    }
}

struct UserRemove: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "rm", abstract: "Remove users, and end their open connections",
        discussion: """
            Their stacks keep running. A person of the OpenID Connect provider is also blocked, until \
            `swarmctl dashboard oidc unblock`.

            EXAMPLE: swarmctl user rm ci
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "Names of users") var users: [String]

    func run(_ engine: EngineClient) async throws {
        try await engine.remove("users", users)
    }
}

struct WhoAmICommand: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "whoami", abstract: "Print the name and the rights that the daemon gives you",
        discussion: "EXAMPLE: swarmctl --context prod whoami")

    @OptionGroup var connection: ConnectionOptions
    @Option(name: .shortAndLong, help: "Output format: json or a Go template") var format: String?

    func run(_ engine: EngineClient) async throws {
        let identity: AccessJSON.Identity = try await engine.get(["whoami"])
        if let format { return try Inspection.print([try JSONValue(encoding: identity)], format: format) }
        let role = UserCommand.role(isAdministrator: identity.Admin, deploy: identity.Deploy, view: identity.View)
        Console.row("\(identity.Name): \(role)" + (identity.ExpiresAt.map { " (until \($0))" } ?? ""))
    }
}
