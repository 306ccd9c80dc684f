import Testing

@testable import Compose

@Suite struct ContainerNameTests {
    @Test func `A container name is the last alias in each network`() throws {
        let plan = try load(
            "services: {db: {image: a, container_name: shop-db, networks: [a, b]}}\nnetworks: {a: {}, b: {}}")
        #expect(plan.services[0].networks.map(\.aliases) == [["db", "shop-db"], ["db", "shop-db"]])
        #expect(plan.services[0].containerName?.name == "shop-db" && plan.warnings.isEmpty)
    }

    @Test(arguments: [
        "container_name: DB", "container_name: m1, hostname: m1", "container_name: ''",
        "container_name: m1, networks: {default: {aliases: [m1]}}", "container_name: x, network_mode: host",
    ])
    func `A name that the service has anyway adds nothing`(keys: String) throws {
        let plan = try load("services: {db: {image: a, \(keys)}}")
        #expect(plan.services[0].containerName == nil && plan.warnings.isEmpty)
        #expect(!plan.services[0].networks[0].hasContainerName)
    }

    @Test(arguments: [
        ("container_name: APP", "", "the service app has that name"),
        ("container_name: x", ", hostname: x", "the service app has that name"),
        ("container_name: x", ", container_name: x", "the service app has that name"),
        ("container_name: a b", "", "DNS cannot resolve such a name"),
        ("container_name: [x]", "", "it is not a name"),
    ])
    func `A name that cannot be an alias is ignored with a warning`(own: String, other: String, reason: String) throws {
        let plan = try load("services: {app: {image: a\(other)}, db: {image: a, \(own)}}")
        #expect(plan.warnings.map(\.message) == ["services.db.container_name is ignored: \(reason)"])
        #expect(plan.services[1].containerName == nil)
    }
}
