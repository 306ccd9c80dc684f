import Foundation

/// The `docker` command of this machine.
enum DockerClient {
    /// Debian 12 packages it with its daemon only (docker.io), which `make test-deps` does not install.
    static let isHere = (try? Command.run(["docker", "--version"]))?.status == 0
}
