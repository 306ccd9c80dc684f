import ArgumentParser
package import DockerSchema

/// The options of ``ContainerSettings`` that are identical in `run`, `create`, `service create` and `service update`.
/// Options whose help text or position differs are in `ProgramOptions`, `ContainerNetworkOptions` and `SpecOptions`.
package struct SettingOptions: ParsableArguments {
    @Option(help: "Who is killed first when memory runs out: -1000 (last) to 1000 (first)") var oomScoreAdj: Int?

    package init() {}

    /// Applies only the options that were given.
    package func apply(to container: inout Docker.ContainerSpec) {
        container.OomScoreAdj = oomScoreAdj ?? container.OomScoreAdj
    }

    package func apply(to config: inout Docker.ContainerConfig, _ host: inout Docker.HostConfig) {
        var container = Docker.ContainerSpec()
        apply(to: &container)
        for setting in ContainerSettings.all { setting.copy(&container, into: &config, &host) }
    }
}
