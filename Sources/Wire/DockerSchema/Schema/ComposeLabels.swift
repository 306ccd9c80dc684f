/// The labels that Docker Compose puts on the containers of a project. Its volumes and networks have `project` too.
public enum ComposeLabels {
    public static let prefix: String = "com.docker.compose."
    public static let project = "com.docker.compose.project"
    public static let service = "com.docker.compose.service"
    /// The replica's number, from 1.
    public static let number = "com.docker.compose.container-number"
    public static let folder = "com.docker.compose.project.working_dir"
    /// Paths, separated by commas.
    public static let files = "com.docker.compose.project.config_files"
    /// Paths, separated by commas.
    public static let envFiles = "com.docker.compose.project.environment_file"
    /// `True` on a container of `docker compose run`.
    public static let oneOff = "com.docker.compose.oneoff"
}
