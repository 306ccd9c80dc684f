import DockerSchema
import Primitives
import Testing

@testable import EngineCore
@testable import MonitorAPI
@testable import NodeAPI

/// The additions of Docker's API 1.52 and later.
@Suite struct APIVersionTests {
    @Test(arguments: [
        (56, "", "json"), (56, "*/*", "json"), (56, ";,;q=,text/html", "json"),
        (51, "application/json-seq", "json"), (52, "Application/JSON-seq", "json-seq"),
        (52, "application/jsonl, application/x-ndjson", "x-ndjson"),
        (53, "application/jsonl, application/x-ndjson", "jsonl"),
        (56, "application/jsonl; q=0.5, application/json-seq;q=0.8", "json-seq"),
        (56, "application/json-seq;q=0", "json"), (56, "application/json, application/json-seq", "json"),
    ]) func eventsHaveTheAcceptedType(minor: Int, accept: String, subtype: String) throws {
        let framing = EventFraming(accepting: [accept], for: try RequestTarget("/v1.\(minor)/events"))
        #expect(framing.rawValue == "application/" + subtype)
    }

    @Test func onlyAddressesOfTheRangeAreAvailable() {
        let ipv4 = Docker.IPAMConfig(
            Subnet: "10.1.0.0/24", IPRange: "10.1.0.240/28", Gateway: "10.1.0.1",
            AuxiliaryAddresses: ["printer": "10.1.0.241"])
        let given = ["10.1.0.1", "10.1.0.9", "10.1.0.240", "10.1.0.240", "10.2.0.1"].compactMap { IPv4Address($0) }
        let status = Docker.IPAM(Config: [ipv4, Docker.IPAMConfig(Subnet: "fd00::/64")]).status(given: given)
        let subnets: JSONValue = [
            "10.1.0.0/24": ["IPsInUse": 6, "DynamicIPsAvailable": 13],
            "fd00::/64": ["IPsInUse": 5, "DynamicIPsAvailable": 13],
        ]
        let expected: JSONValue = ["IPAM": ["Subnets": subnets]]
        #expect(status == expected)
    }
}
