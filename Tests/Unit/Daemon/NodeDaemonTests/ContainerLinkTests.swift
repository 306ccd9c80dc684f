import ClusterModel
import ContainerRuntime
import DockerSchema
import Primitives
import Testing

@testable import LocalContainers
@testable import NodeDaemon

/// The variables and hosts entries that `docker run --link` gives a container in `bridge`.
@Suite struct ContainerLinkTests {
    private static let link = ContainerLink(
        alias: "my-sql", id: "aaaa", name: "db", hostname: "aaaaaaaaaaaa", address: IPv4Address(172, 17, 0, 2))

    private static func config(_ ports: [String], _ variables: [String] = []) -> Docker.ContainerConfig {
        var config = Docker.ContainerConfig()
        config.ExposedPorts = Dictionary(uniqueKeysWithValues: ports.map { ($0, Docker.Empty()) })
        config.Env = variables
        return config
    }

    @Test func `Variables are named as Docker names them`() {
        let config = Self.config(["53/udp", "53/tcp"], ["PATH=/bin", "HOME=/", "USER=shop=1", "EMPTY"])
        #expect(
            Self.link.variables(for: "app", config) == [
                "MY_SQL_PORT=tcp://172.17.0.2:53", "MY_SQL_PORT_53_TCP=tcp://172.17.0.2:53",
                "MY_SQL_PORT_53_TCP_ADDR=172.17.0.2", "MY_SQL_PORT_53_TCP_PORT=53", "MY_SQL_PORT_53_TCP_PROTO=tcp",
                "MY_SQL_PORT_53_UDP=udp://172.17.0.2:53", "MY_SQL_PORT_53_UDP_ADDR=172.17.0.2",
                "MY_SQL_PORT_53_UDP_PORT=53", "MY_SQL_PORT_53_UDP_PROTO=udp", "MY_SQL_NAME=/app/my-sql",
                "MY_SQL_ENV_USER=shop=1",
            ])
        #expect(Self.link.variables(for: "app", Self.config([])) == ["MY_SQL_NAME=/app/my-sql"])
        let range = Self.link.variables(for: "app", Self.config(["82/tcp", "80/tcp", "81/tcp", "90/tcp"]))
        for text in [
            "80_TCP_START=tcp://172.17.0.2:80", "80_TCP_PORT_START=80", "80_TCP_END=tcp://172.17.0.2:82",
            "80_TCP_PORT_END=82", "90_TCP_PORT=90",
        ] { #expect(range.contains("MY_SQL_PORT_" + text), "\(text)") }
        #expect(!range.contains { $0.contains("PORT_90_TCP_START") })
    }

    @Test func `Links keep a container's own variables and hosts entries`() {
        var configuration = ContainerConfiguration(id: "x", layers: [], arguments: [])
        configuration.environment = ["DB_PORT=1"]
        configuration.tell(["DB_PORT=2", "DB_NAME=/app/db"], hosts: [Self.link.hostsLine])
        #expect(configuration.environment == ["DB_NAME=/app/db", "DB_PORT=1"] && configuration.hostsFile == nil)
        configuration.hostsFile = "127.0.0.1\tlocalhost\n"
        configuration.tell([], hosts: [Self.link.hostsLine])
        let text = "127.0.0.1\tlocalhost\n172.17.0.2\tmy-sql aaaaaaaaaaaa db\n"
        #expect(configuration.hostsFile == text)
        let moved = ContainerLink.moved(text, ["my-sql", "db"], "aaaaaaaaaaaa", to: IPv4Address(172, 17, 0, 9))
        #expect(moved == "127.0.0.1\tlocalhost\n172.17.0.9\tmy-sql aaaaaaaaaaaa db\n")
        let given = "10.0.0.1\tmy-sql\n"
        #expect(ContainerLink.moved(given, ["my-sql"], "aaaaaaaaaaaa", to: IPv4Address(172, 17, 0, 9)) == given)
        #expect(ContainerLink.moved(text, ["db"], "aaaaaaaaaaaa", to: IPv4Address(172, 17, 0, 9)) == text)
    }
}
