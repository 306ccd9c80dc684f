import ClusterModel
import Compose
import SettingParsers
import Testing

@Suite struct GuardKeyTests {
    private func guards(_ text: String) throws -> [String: String] {
        try load(text).services[0].spec.task.container.labels.filter(ContainerSpec.isGuard)
    }

    @Test func theKeysBecomeContainerLabels() throws {
        let text = webFile(
            "x-egress: ['10.0.0.5/32:5432', public]\nports: [{target: 53, protocol: udp, x-allow: 192.0.2.0/24}, 53]")
        #expect(try guards(text) == ["swarm.egress": "public,10.0.0.5:5432", "swarm.allow.53/udp": "192.0.2.0/24"])
        #expect(try warnings(text).isEmpty)
    }

    @Test(arguments: [
        ("x-egress: db.test", "host names are not supported"), ("x-egress: []", "0 entries"),
        ("x-egress:", "x-egress"), ("ports: [{target: 80, x-allow: ''}]", "x-allow"),
        ("ports: [{target: 80, x-allow: [public]}]", "not an address"),
        ("ports: [{target: 80, x-allow: 192.0.2.1}, '81:80']", "the same x-allow"),
    ])
    func aGuardWithoutAClearMeaningIsRefused(keys: String, message: String) {
        #expect(fault(webFile(keys)).contains(message))
    }

    @Test(arguments: ["x-egres: none", "x-allow: 192.0.2.1", "ports: [{target: 80, x-alow: 192.0.2.1}]"])
    func aMisspeltGuardIsNamed(keys: String) throws { #expect(try warnings(webFile(keys)).count == 1) }

    @Test(arguments: [
        ("networks: [back]", true), ("networks: {back: {}}", true), ("networks: [back, default]", false),
        ("networks: [back]\nx-egress: public", false),
    ])
    func internalNetworksStayClosed(keys: String, isClosed: Bool) throws {
        let text = webFile("x-http: shop.test\n" + keys) + "networks: {back: {internal: true}}\n"
        #expect((try guards("x-swarm-edition: 2027\n" + text)[EgressRule.label] == "none") == isClosed)
        #expect((try guards(text)[EgressRule.label] == "none") == isClosed)
    }
}
