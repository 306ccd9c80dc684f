import Foundation

/// The current `docker` CLI with its plugins, as `make test-deps` installs it.
enum DockerPlugins {
    static let docker = ".build/docker-clients/usr/bin/docker"
    static let isHere = FileManager.default.isExecutableFile(atPath: docker)
    static let environment = ["DOCKER_CONFIG": ".build/docker-clients/config"]
}
