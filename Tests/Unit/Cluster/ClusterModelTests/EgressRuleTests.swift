import ClusterModel
import Primitives
import SettingParsers
import Testing

@Suite struct EgressRuleTests {
    @Test(arguments: [
        ("none", "none"), ("any", "any"), ("no-metadata", "no-metadata"), ("metadata public", "public,metadata"),
        ("10.1.2.3/8, 10.0.0.0/8", "10.0.0.0/8"), ("192.0.2.7/32:53-53/udp", "192.0.2.7:53/udp"),
        ("[2001:DB8:0::/32]:80-90", "[2001:db8::/32]:80-90"), ("2001:db8::1:443", "2001:db8::1:443"),
    ])
    func aRuleHasAStandardForm(text: String, form: String) throws {
        #expect(try EgressRule(parsing: text).description == form)
    }

    @Test(arguments: [
        "", ",", "Public", "none,public", "any,10.0.0.1", "db.test:5432", "10.0.0.0/33", "10.0.0.1:", "10.0.0.1:0",
        "10.0.0.1:9-8", "10.0.0.1:65536", "10.0.0.1:1/icmp", "10.0.0.1/tcp", "[10.0.0.1]:1", "::/0:1",
        "::ffff:10.0.0.1", "[:1", ":", (0...256).map { "10.0.0.1:\($0 + 1)" }.joined(separator: ","),
    ])
    func anInvalidRuleIsRefusedAndOpensNothing(text: String) {
        var container = ContainerSpec(image: "a")
        container.labels[EgressRule.label] = text
        #expect(throws: Failure.self) { try container.checkGuards(ports: [], bypass: nil) }
        #expect(container.egress == EgressRule(.nothing))
    }

    @Test(arguments: [
        ("none", "public"), ("public", "no-metadata"), ("no-metadata", "any"), ("public", "public,metadata"),
        ("public", "public,192.0.2.1"), ("0.0.0.0/0", "no-metadata"), ("10.1.0.0/16", "10.0.0.0/8"),
        ("10.0.0.1:80/tcp", "10.0.0.1:80"), ("10.0.0.1:80", "10.0.0.1:80-81"), ("10.0.0.1:1-65535", "10.0.0.1"),
    ])
    func aNarrowerRuleIsWithinAWiderOne(narrow: String, wide: String) throws {
        let (narrow, wide) = (try EgressRule(parsing: narrow), try EgressRule(parsing: wide))
        #expect(narrow.isWithin(wide) && !wide.isWithin(narrow))
    }

    /// The standard form is written into nft's commands, so it must have none of their syntax.
    @Test(arguments: 0..<4)
    func damagedRulesAreRefusedOrReadBack(seed: Int) throws {
        var random = SeededRandom(seed: UInt64(seed))
        let entries = ["public", "metadata", "10.20.0.0/16", "192.0.2.7:80-443/tcp", "[fd00:1::/64]:53", "2001:db8::1"]
        let noise = Array("019af:./-[], ;\"{}\n+é")
        var refused = 0
        for _ in 0..<500 {
            let count = Int.random(in: 1...3, using: &random)
            var text = Array(entries.shuffled(using: &random).prefix(count).joined(separator: ","))
            let damages = Int.random(in: 0...2, using: &random)
            for _ in 0..<damages {
                let index = Int.random(in: text.indices, using: &random)
                let length = Int.random(in: 0...2, using: &random)
                text.replaceSubrange(index...index, with: noise.shuffled(using: &random).prefix(length))
            }
            guard let rule = try? EgressRule(parsing: String(text)) else {
                #expect(damages > 0, "\(String(text))")
                refused += 1
                continue
            }
            #expect(try EgressRule(parsing: rule.description) == rule && rule.isWithin(rule), "\(String(text))")
            #expect(!rule.description.contains { " ;\"{}\n+é".contains($0) })
        }
        #expect((100...400).contains(refused))
    }
}
