/// The labels that Docker Compose puts on the containers of a project. Its volumes and networks have `project` too.
package enum ComposeLabels {
    package static let project = "com.docker.compose.project"
    package static let service = "com.docker.compose.service"
    /// The replica's number, from 1.
    package static let number = "com.docker.compose.container-number"
    package static let folder = "com.docker.compose.project.working_dir"
    /// Paths, separated by commas.
    package static let files = "com.docker.compose.project.config_files"
    /// Paths, separated by commas.
    package static let envFiles = "com.docker.compose.project.environment_file"
    /// `True` on a container of `docker compose run`.
    package static let oneOff = "com.docker.compose.oneoff"
}
