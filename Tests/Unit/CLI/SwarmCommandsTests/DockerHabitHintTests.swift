import ClusterModel
import Compose
import DockerSchema
import Primitives
import Testing

@testable import StackClient

/// The hints on ranges, which need the cluster's answers.
@Suite struct DockerHabitHintTests {
    private func plan(_ keys: String, rest: String = "") throws -> StackPlan {
        let text = "services:\n  web: {image: i, \(keys)}\n\(rest)"
        let loader = ComposeLoader(stack: "app", environment: [:], folder: "/srv") { _ in throw UnreadableFile.isMissing
        }
        return try loader.load([ComposeFile(name: "compose.yml", bytes: Array(text.utf8))])
    }

    private func network(_ name: String, _ subnet: String) -> Docker.Network {
        var network = Docker.Network(Network(id: NetworkID(value: 1), spec: NetworkSpec(name: name)))
        network.IPAM = Docker.IPAM(Driver: "default", Config: [Docker.IPAMConfig(Subnet: subnet)])
        network.Ingress = name == "ingress"
        return network
    }

    @Test(arguments: [
        ("environment: {P: 172.16.0.0/12}, x-http: {host: a.test, port: 80}", "add 10.0.0.0/20 for the reverse proxy"),
        ("command: '--trust 192.168.0.0/16,172.18.0.1/16'", "add 10.0.16.0/24"),
        ("environment: {P: '172.16.0.0/12 10.0.0.0/8'}", nil), ("environment: {P: '172.16.0.0/12,0.0.0.0/0'}", nil),
        ("environment: {P: 172.32.0.0/16, Q: 172.0.0.0/8}", nil), ("labels: {range: 172.16.0.0/12}", nil),
        ("environment: {P: 172.16.0.0/12}, network_mode: host", nil),
    ])
    func dockersRangeAloneGetsAHint(keys: String, remedy: String?) throws {
        let networks = [network("ingress", "10.0.0.0/20"), network("app_default", "10.0.16.0/24")]
        let hints = try plan(keys).hintsOnRanges(among: networks)
        #expect(hints.map { $0.message.hasSuffix(remedy ?? "") } == (remedy == nil ? [] : [true]))
    }

    @Test func aNewNetworkCountsWithItsSubnetOrThePool() throws {
        let ingress = [network("ingress", "10.0.0.0/20")]
        let (keys, declared) = (
            "command: 172.20.0.0/16", "networks: {default: {ipam: {config: [{subnet: 172.20.0.0/24}]}}}"
        )
        #expect(try plan(keys).hintsOnRanges(among: ingress).count == 1)
        #expect(try plan(keys, rest: declared).hintsOnRanges(among: ingress).isEmpty)
        #expect(try plan(keys).hintsOnRanges(among: [network("ingress", "172.20.0.0/20")]).isEmpty)
    }
}
