import AccessSchema
import ClusterModel
import Testing

@testable import OpenID

struct ProviderSettingsTests {
    private let settings: IdentityProvider

    init() throws { settings = try SampleProvider().settings }

    private func changed(_ edit: (inout AccessJSON.ProviderChange) -> Void) throws -> IdentityProvider {
        var change: AccessJSON.ProviderChange = AccessJSON.ProviderChange()
        edit(&change)
        return try settings.applying(change, key: [9])
    }

    @Test func `Rules for one group add up, and are printed as they are read`() throws {
        let rules: [String] = ["cn=a,dc=b=viewer:*", "/shop=deployer:shop, blog*", "/shop=viewer:x", "/shop=viewer:y"]
        let printed: [String] = try changed { $0.Groups = rules }.groups.flatMap(\.rules)
        #expect(printed == ["/shop=deployer:blog*,shop", "/shop=viewer:x,y", "cn=a,dc=b=viewer:*"])
        #expect(try changed { $0.Groups = printed }.groups.flatMap(\.rules) == printed)
    }

    @Test(arguments: [
        "", "ops", "=admin", "ops=", "ops=root", "ops=admin:shop", "ops=viewer", "ops=viewer:", "a=viewer:b/c",
        "a=viewer:b:c", "a=deployer:b,", "shop=deployer:shop,ops=admin", "ops=admin,dev=admin",
    ])
    func `A wrong rule is refused`(rule: String) {
        expectRefusal("GROUP=admin") { try changed { $0.Groups = [rule] } }
    }

    @Test func `The stored secret goes to no other issuer`() throws {
        expectRefusal("needs its secret") { try changed { $0.Issuer = "https://evil.example" } }
        let pasted: IdentityProvider = try changed { $0.Issuer = settings.issuerKey + Discovery.path }
        #expect(pasted.isSameClient(as: settings) && pasted.attemptKey == settings.attemptKey)
        #expect(try changed { $0.ClientSecret = "new" }.attemptKey == [9])
    }

    @Test func `Unsafe settings are refused`() throws {
        for issuer in ["http://id.example.com", "id.example.com", "https://", "https://a?b", "https://a b"] {
            expectRefusal("https://") { try changed { $0.Issuer = issuer } }
        }
        expectRefusal("without a path") { try changed { $0.DashboardURLs = ["https://swarm.example.com/a"] } }
        expectRefusal("--dashboard-url") { try changed { $0.DashboardURLs = [] } }
        expectRefusal("choose it themselves") { try changed { $0.GroupsClaim = "email" } }
        expectRefusal("without a key") { try changed { $0.CACertificate = "-----BEGIN PRIVATE KEY-----" } }
        expectRefusal("one line") { try changed { $0.ClientSecret = "a\nb" } }
        #expect(try changed { $0.DashboardURLs = ["https://Swarm.example.com:443/"] } == settings)
    }
}
