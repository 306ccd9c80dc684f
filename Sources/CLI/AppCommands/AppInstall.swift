import Applications
package import ArgumentParser
import ClusterModel
package import CommandSupport
import Compose
import FoundationEssentials
import Glibc
import LinuxSystem
import Operations
import StackClient
package import SwarmClient
import Synchronization

package struct AppInstall: ClusterCommand, WaitingCommand {
    package static let configuration = CommandConfiguration(
        commandName: "install", abstract: "Deploy an application as a new stack",
        discussion: """
            Shows the plan, asks, stores the generated passwords as the stack's variables, and deploys. It never \
            changes a running stack. After `stack rm`, it deploys that stack's last files and variables again, over its volumes.

            EXAMPLES
              swarmctl app install wordpress --host blog.example.com
              swarmctl app install wordpress --host shop.example.com --protect
              swarmctl app install wordpress --host blog.example.com --to blog
            """)

    @OptionGroup package var connection: ConnectionOptions
    @OptionGroup var source: CatalogueOptions
    @Argument(help: "Name of the application") var application: String
    @Option(help: ArgumentHelp("Its host name; --host NAME means the same", valueName: "name")) var httpHost: String?
    @Option(help: "Name of the stack (default: the application's)") var name: String?
    @Option(help: ArgumentHelp("Set a variable of `app show`; repeatable", valueName: "name=value"))
    var set: [String] = []
    @Flag(
        inversion: .prefixedNo,
        help:
            "Let the reverse proxy ask for a generated password, so that no stranger opens the site first (default: a terminal asks)"
    )
    var protect: Bool?
    @Flag(help: "Agree to what the plan lists as access to the machine, which --yes does not")
    var allowHostAccess = false
    @Flag(name: .shortAndLong, help: "Do not ask") var yes = false
    @Flag(help: "Only show the plan") var dryRun = false
    @Option(help: ArgumentHelp("Only write a project for `stack deploy` to this folder", valueName: "folder"))
    var to: String?
    @Option(help: "When to ask the registry which image a tag means") var resolveImage = ImageResolution.changed
    @OptionGroup var consent: ReviewOptions
    @OptionGroup var wait: WaitOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions

    package init() {}

    package func validate() throws {
        guard set.allSatisfy({ $0.dropFirst().contains("=") }) else { throw ValidationError("--set takes NAME=VALUE") }
        if to == "" { throw ValidationError("--to needs a folder") }
    }

    private var given: [String: String] {
        let pairs = set.map { $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false) }
        return Dictionary(pairs.map { (String($0[0]), String($0[1])) }) { $1 }
    }

    package func run(_ engine: EngineClient) async throws {
        let catalogue: Catalogue = try await source.open()
        func translated(protects: Bool?) throws -> Application {
            let choices = Application.Choices(stack: name, host: httpHost, values: given, protects: protects)
            return try Application(application, in: catalogue, choices)
        }
        var chosen: Application = try translated(protects: protect)
        if protect == nil, !yes, !dryRun, to == nil, httpHost != nil, !chosen.hosts.isEmpty, LocalTerminal.isInput,
            try await !chosen.hasLeftData(engine), try Console.confirms(Self.loginOffer, byDefault: true)
        {
            chosen = try translated(protects: true)
        }
        try await install(chosen, engine)
    }

    private static let loginOffer: String =
        "Many applications make their first visitor the administrator. Let the reverse proxy ask for a password? [Y/n] "

    private func install(_ app: Application, _ engine: EngineClient) async throws {
        if httpHost != nil, !app.needsHost { Console.warning("--host has no effect: \(application) uses no host name") }
        if let to { return try write(app, to: to) }
        let resumes = try await app.hasLeftData(engine)
        var stack = try await KeptStack(app.name, engine)
        let leftovers = stack.storedValues.keys.filter { app.variables[$0] == nil }
        if !resumes {
            try app.checkChoices()
            try app.checkRequiredVariables()
            if stack.exportNotes != nil, !stack.storedValues.isEmpty {
                Console.warning("the variables that an earlier attempt has stored for stack \(app.name) get new values")
            }
            (stack.project, stack.storedValues) = (app.project, app.variables)
        }
        var policy = DeploymentPolicy(resolution: resolveImage, prunes: false)
        policy.wait = try wait.value()
        policy.registry = try await registry.limited(to: stack, engine).choice
        policy.overrides = consent.overrides
        policy.way = .editor(original: nil)
        var kept = try await KeptDeployment(stack, engine) { $0 = policy }
        let plan = kept.deployment.plan
        let hosts = resumes ? Set(plan.services.flatMap(\.spec.httpClaims).map(\.host.description)) : app.hosts
        let access = HostAccess.of(plan, hosts: hosts, try await kept.deployment.findingsForDeployers())
        try show(resumes ? try lines(resuming: kept, as: app, hosts: hosts) : lines(of: app), access: access)
        HiddenValues.hide(kept.hidden)
        let review = try await kept.review()
        if review.preview.isRefused {
            throw CommandFailure((["nothing was installed:"] + review.preview.obstacles).joined(separator: "\n"))
        }
        guard review.missingImages.isEmpty else {
            throw CommandFailure(
                "nothing was installed, because no registry offers \(review.missingImages.joined(separator: ", ")). The "
                    + "template may be out of date: write it with --to FOLDER, and correct the image there. If another "
                    + "node has its own copy, add --resolve-image never")
        }
        if dryRun {
            guard review.preview.losses.isEmpty else { throw review.preview.losses.failure }
            return
        }
        try review.preview.losses.confirm()
        kept = kept.accepting(review.preview.losses)
        try review.askQuestions()
        guard try yes || Console.confirms("Install it as stack \(app.name)? [y/N] ") else {
            throw CommandFailure("nothing was installed")
        }
        var hasStored = false
        // It runs in the stack's turn, so it never replaces the variables of an installation that is under way.
        func storeVariables() async throws {
            // Somebody may have taken the name while the user was reading.
            guard try await !app.hasLeftData(engine) else {
                throw CommandFailure("stack \(app.name) has changed: try again")
            }
            _ = try await engine.storeVariables(ofStack: app.name, setting: app.variables, removing: leftovers)
            hasStored = true
            app.doorLogin.forEach(Console.row)
        }
        do {
            try await kept.deployment.runInterruptibly {
                resumes ? await kept.run() : await kept.deployment.run(confirm: storeVariables)
            }
        } catch let error as CommandFailure {
            // Passwords that no data depends on would only be in the way of the next attempt.
            let now = error.isLeftToLeader || error.disconnection != nil ? nil : try? await KeptStack(app.name, engine)
            if hasStored, let now, !now.hasServices, now.exportNotes != nil {
                _ = try? await engine.storeVariables(
                    ofStack: app.name, setting: [:], removing: Array(app.variables.keys))
            }
            throw error
        }
        if !resumes { app.guidance.forEach(Console.row) }
        for address in plan.addresses { Console.row("Open \(address)") }
        if !stack.storedValues.isEmpty { Console.row("`swarmctl app logins \(app.name)` shows the generated logins") }
    }

    private func lines(of app: Application) -> [String] {
        let offer =
            "In many apps, the first person to open the site becomes its admin. "
            + "With --protect, the reverse proxy asks for a password"
        let isOpen = app.plan.services.contains { !$0.spec.ports.isEmpty }
        if app.isProtected { return app.lines + (isOpen ? ["--protect does not cover the published ports"] : []) }
        return app.lines + (app.hosts.isEmpty || protect == false ? [] : [offer])
    }

    private func lines(resuming kept: KeptDeployment, as app: Application, hosts: Set<String>) throws -> [String] {
        let texts = Array(kept.stack.storedValues.values) + Array(hosts)
        var other = given.filter { _, value in !texts.contains { $0.contains(value) } }.keys.map { "--set \($0)" }
        if httpHost != nil, !app.hosts.isSubset(of: hosts) { other.append("--host") }
        let routes = kept.deployment.plan.services.flatMap(\.spec.httpRoutes)
        if protect == true, routes.contains(where: { $0.auth == nil }) { other.append("--protect") }
        let fact = "removed stack \(app.name) has left data, so its last files and passwords are deployed again"
        if other.isEmpty { return ["The " + fact] + kept.deployment.plan.lines }
        throw CommandFailure(
            "the \(fact): leave out \(other.sorted().joined(separator: ", ")), or choose another --name")
    }

    private func show(_ lines: [String], access: [String]) throws {
        (lines + Application.section("Access to the machine", access)).forEach(Console.row)
        if access.isEmpty || allowHostAccess { return }
        throw CommandFailure(
            "nothing was installed, because \(application) asks for access to the machine, which may amount to root on "
                + "all nodes: add --allow-host-access only if you trust its template and its images")
    }

    private func write(_ app: Application, to folder: String) throws {
        try app.checkChoices()
        try app.checkRequiredVariables()
        let values = app.values.merging(app.variables) { $1 }.merging(["COMPOSE_PROJECT_NAME": app.name]) { $1 }
        let project = Application.project(app.compose, app.files.merging([".env": Application.envFile(values)]) { $1 })
        // `stack deploy` trusts the project with the user's files and shell, so the plan has to be read as it reads it.
        let shell = ProcessInfo.processInfo.environment
        let foreign = Mutex(Set<String>())
        let loader = ComposeLoader(
            stack: app.name, environment: values.merging(shell) { $1 }, folder: project.folder
        ) { path in
            if let bytes = project.files[path] { return bytes }
            if !HostAccess.isInProject(path) { foreign.withLock { _ = $0.insert(path) } }
            throw UnreadableFile.isMissing
        }
        let plan = try loader.load(project.composeFiles)
        let reads = foreign.withLock { $0.sorted() }.map { "it reads \($0), if that exists" }
        try show(lines(of: app), access: HostAccess.of(plan, hosts: app.hosts) + reads)
        if dryRun { return }
        if let name = [".env", "compose.yml"].first(where: { File.exists(folder + "/" + $0) }) {
            throw CommandFailure("nothing was written, because \(folder)/\(name) exists: choose another folder")
        }
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        let paths = try KeptFolder(root: folder).write(project.files, around: project.folder, overwrites: false)
        // Containers read them as any user.
        for path in paths where path.hasPrefix(folder + "/files/") { chmod(path, 0o644) }
        for name in plan.namedVariables.intersection(shell.keys).sorted() {
            Console.warning("`stack deploy` would give the stack \(name) of your shell: unset it first")
        }
        app.doorLogin.forEach(Console.row)
        Console.row("`swarmctl stack deploy -c \(folder)/compose.yml` deploys it. Its .env has the generated logins")
    }
}
