import ClusterModel
import DockerSchema
import EnginePorts
import Testing

@testable import LocalContainers

@Suite struct ShownPortTests {
    private func shown(_ address: String?, _ kind: PortProtocol = .tcp, hasIPv6: Bool = true) -> [String: [String]] {
        let port = PortConfig(protocol: kind, targetPort: 80, publishedPort: 8080, mode: .host, hostAddress: address)
        return ContainerDetails.ports([port], hasIPv6: hasIPv6).mapValues {
            $0.map { "\($0.HostIp ?? "") \($0.HostPort ?? "")" }
        }
    }

    /// Clients that use only the first binding expect the IPv4 one.
    @Test func aPortOfAllAddressesIsShownOnceForIPv4AndThenForIPv6() {
        #expect(shown(nil) == ["80/tcp": ["0.0.0.0 8080", ":: 8080"]])
        #expect(shown("", .udp) == ["80/udp": ["0.0.0.0 8080", ":: 8080"]])
        #expect(shown(nil, hasIPv6: false) == ["80/tcp": ["0.0.0.0 8080"]])
        #expect(shown(nil, .sctp) == ["80/sctp": ["0.0.0.0 8080"]])
    }

    @Test(arguments: ["0.0.0.0", "::", "::1", "127.0.0.1"])
    func aPortWithAnExplicitAddressIsShownOnce(address: String) {
        #expect(shown(address) == ["80/tcp": [address + " 8080"]])
    }
}
