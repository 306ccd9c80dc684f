package import ArgumentParser

/// The top-level commands of this module, in the order of `--help`.
package enum TopLevelCommands {
    package static let ofContainers: [any ParsableCommand.Type] = [
        RunCommand.self, PSCommand.self, ExecCommand.self, LogsCommand.self, AttachCommand.self,
        CreateCommand.self, StartCommand.self, StopCommand.self, RestartCommand.self, KillCommand.self,
        RemoveCommand.self, InspectCommand.self, StatsCommand.self, TopCommand.self, CopyCommand.self,
        WaitCommand.self, PauseCommand.self, UnpauseCommand.self, RenameCommand.self, PortCommand.self,
        PortForwardCommand.self, DiffCommand.self, CommitCommand.self, ExportCommand.self,
        ContainerCommand.self,
    ]
    package static let ofImages: [any ParsableCommand.Type] = [
        ImageCommand.self, BuildCommand.self, BuilderCommand.self, ManifestCommand.self, LoginCommand.self,
        LogoutCommand.self, RegistryCommand.self, SearchCommand.self,
    ]
}
