package import ArgumentParser
import ContainerCommands
import LocalLab

extension CommandGroup {
    /// The top-level commands, in the order of `--help`. The parameters are those of the modules that import this one.
    package static func all(
        dashboard: any ParsableCommand.Type, migrate: any ParsableCommand.Type, app: any ParsableCommand.Type
    ) -> [CommandGroup] {
        [
            CommandGroup(
                name: "Cluster",
                subcommands: [
                    InitCommand.self, JoinCommand.self, LeaveCommand.self, TokenCommand.self, NodeCommand.self,
                    UpdateCommand.self, dashboard, EventsCommand.self, AuthorityCommand.self,
                    UnlockCommand.self, UnlockKeyCommand.self, BackupCommand.self, RestoreCommand.self, KitCommand.self,
                    RecoverCommand.self, UpgradeCommand.self, migrate, UserCommand.self, WhoAmICommand.self,
                    AuditCommand.self, StatusCommand.self, NotifyCommand.self,
                ]),
            CommandGroup(
                name: "Application",
                subcommands: [
                    StackCommand.self, app, GitCommand.self, ServiceCommand.self, HTTPCommand.self, NetworkCommand.self,
                    SecretCommand.self, ConfigCommand.self,
                ]),
            CommandGroup(
                name: "Container",
                subcommands: TopLevelCommands.ofContainers + [VolumeCommand.self]),
            CommandGroup(
                name: "Image",
                subcommands: TopLevelCommands.ofImages),
            CommandGroup(
                name: "Machine",
                subcommands: [
                    InfoCommand.self, VersionCommand.self, CheckCommand.self, SystemCommand.self, ContextCommand.self,
                    LabCommand.self, DeployCommitCommand.self,
                ]),
        ]
    }
}
