import ClusterModel
import SettingParsers
import Testing

@Suite struct ResolverTextTests {
    @Test func dnsSettingsReplaceTheMatchingLinesOfTheNodesResolvConf() {
        let node = "# made by hand\ndomain home\nnameserver 10.0.0.1\nnameserver 10.0.0.2\noptions edns0\n"
        #expect(DNSConfig().text(over: node) == node)
        #expect(
            DNSConfig(nameservers: ["9.9.9.9", "1.1.1.1"]).text(over: node)
                == "nameserver 9.9.9.9\nnameserver 1.1.1.1\n# made by hand\ndomain home\noptions edns0\n")
        #expect(
            DNSConfig(search: ["a.example", "b.example"], options: ["ndots:3"]).text(over: node)
                == "search a.example b.example\noptions ndots:3\n# made by hand\nnameserver 10.0.0.1\n"
                + "nameserver 10.0.0.2\n")
    }
}
