/// The commands for a service, which the user has named in place of a container.
enum ServiceHint {
    static func replacing(_ name: String) -> String {
        "\(name) is a service: `swarmctl service update --force \(name)` replaces its tasks"
    }

    static func changing(_ name: String) -> String {
        "\(name) is a service: `swarmctl service update \(name)` changes it"
    }

    static func removing(_ name: String) -> String {
        "\(name) is a service: `swarmctl service rm \(name)` removes it"
    }
}
