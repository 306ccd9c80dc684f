import ArgumentParser

struct ContainerCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "container", abstract: "Manage containers of this node",
        discussion: "`swarmctl run` is short for `swarmctl container run`, and so on.",
        subcommands: [
            RunCommand.self, PSCommand.self, ExecCommand.self, LogsCommand.self, AttachCommand.self,
            CreateCommand.self, StartCommand.self, StopCommand.self, RestartCommand.self, KillCommand.self,
            RemoveCommand.self, ContainerInspectCommand.self, StatsCommand.self, TopCommand.self, CopyCommand.self,
            WaitCommand.self, PauseCommand.self, UnpauseCommand.self, RenameCommand.self, PortCommand.self,
            DiffCommand.self, CommitCommand.self, ExportCommand.self, ContainerUpdateCommand.self, PruneCommand.self,
        ])
}
