import ArgumentParser
import CommandSupport
import Compose
import DockerSchema
import StackClient
import SwarmClient

struct StackDiff: ClusterCommand {
    static let configuration = CommandConfiguration(
        commandName: "diff", abstract: "Show what a deployment would change",
        discussion: """
            Shows what would be created (+), changed (~) and removed (-), how many tasks would be replaced, and whether there are \
            nodes for the new ones. Nothing is changed.

            EXAMPLES
              swarmctl stack diff -c compose.yml
              swarmctl stack diff -c compose.yml --prune --json shop

            EXIT STATUS
              0  nothing would change
              1  the files are invalid, something external is missing, or another error
              2  something would change or be lost, even if it would be refused

            `stack deploy --dry-run` exits with 1 if the deployment would be refused or stop.
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var files: ComposeOptions
    @OptionGroup(title: "Registry") var registry: RegistryAuthOptions
    @OptionGroup var target: StackTarget
    @Flag(help: "Print JSON") var json = false

    func run(_ engine: EngineClient) async throws {
        let plan = try await target.plan(files, engine, strictly: "nothing was compared")
        let deployment = StackDeployment(plan, try await target.policy(for: plan, files, registry, engine), engine)
        let preview = try await deployment.preview()
        try preview.print(asJSON: json)
        if preview.hasChanges || !preview.losses.isEmpty { throw ExitCode(2) }
    }
}

/// The name of the stack, and the options for deploying it.
struct StackTarget: ParsableArguments {
    @Flag(
        help: """
            Remove services of the stack that are not in the files, and networks, secrets and configs that nothing uses any more
            """)
    var prune = false
    @Flag(help: "Copy the sources of relative binds, such as ./nginx.conf, to the nodes, and mount them read-only")
    var shipFiles = false
    @OptionGroup var review: ReviewOptions
    @Option(
        help: ArgumentHelp(
            """
            When to check in the registry which image a tag means: always, changed (only images new in the files) or never \
            (default: as always, but a service with data keeps its image if anything else changes)
            """,
            valueName: "when"))
    var resolveImage: ImageResolution?
    @Argument(
        help:
            "Name of the stack (default: the one that this folder has deployed, else name: in the file, else COMPOSE_PROJECT_NAME, else the file's folder)",
        transform: Pasted.name) var name: String?

    func policy(for plan: StackPlan, _ files: ComposeOptions, _ registry: RegistryAuthOptions, _ engine: EngineClient)
        async throws -> DeploymentPolicy
    {
        var policy = DeploymentPolicy(resolution: resolveImage, prunes: prune)
        policy.keepsTakenImages = resolveImage == nil && files.composeFile.isEmpty
        policy.registry = try await registry.limited(to: plan, engine).choice
        (policy.isStrict, policy.overrides, policy.looksForCompose) = (files.strict, review.overrides, true)
        return policy
    }

    /// Loads the plan from the files, and prints their warnings and the source of the stack's name.
    ///
    /// - Parameter refusal: the start of the error under `--strict`, such as `nothing was deployed`.
    func plan(
        _ files: ComposeOptions, _ engine: EngineClient, strictly refusal: String, isQuiet: Bool = false
    ) async throws -> StackPlan {
        let repeated = try await RepeatedDeployment(files, name: name, shipsFiles: shipFiles, engine)
        if !isQuiet, let note = repeated.note { Console.error(note) }
        let files: ComposeOptions = repeated.files
        return try await files.plan(stack: repeated.name, shipsFiles: repeated.shipsFiles, engine) { plan in
            if !isQuiet, let note = plan.noteOnName { Console.error(note) }
            if !isQuiet, let name = plan.foundOverride {
                Console.error("Merging \(name), as Compose does. To leave it out, name the files with -c")
            }
            let stopsHere: Bool = files.strict && plan.warnings.contains { $0.cause != .hint }
            try files.report(stopsHere ? plan.warnings : plan.earlyWarnings, strictly: refusal)
            guard !plan.isBlank else {
                let names = try files.names.joined(separator: ", ")
                throw CommandFailure(
                    "\(names): no services to deploy: add some under services:, or enable their profile with --profile")
            }
        }
    }
}

extension StackPreview {
    func print(asJSON: Bool) throws {
        if asJSON { return Console.line(try DockerJSON.text(self, pretty: true)) }
        for line in lines + lossLines { Console.line(line) }
    }
}
