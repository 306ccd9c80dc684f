import DockerSchema
import Testing

@testable import ContainerAPI

@Suite struct ContainerAliasTests {
    @Test func newerClientsSeeOnlyTheAliasesThatWereGiven() {
        var container = Docker.Container(
            Id: "0123456789abcdef", Name: "/web", Created: "", State: Docker.ContainerState(Status: "created"))
        for (network, aliases) in ["front": ["www", "0123456789ab"], "back": ["0123456789ab"]] {
            var endpoint = Docker.EndpointSettings()
            endpoint.Aliases = aliases
            container.NetworkSettings.Networks[network] = endpoint
        }
        container.removeIDFromAliases()
        #expect(container.NetworkSettings.Networks.mapValues(\.Aliases) == ["front": ["www"], "back": []])
    }
}
