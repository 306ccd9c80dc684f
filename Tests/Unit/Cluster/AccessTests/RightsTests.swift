import Access
import Testing

struct RightsTests {
    @Test(arguments: [
        ("shop", "shop", true), ("shop", "shop2", false), ("shop*", "shop", true), ("shop*", "myshop", false),
        ("*", "", true), ("*-test", "a-test", true), ("*-test", "a-test2", false), ("a*b*c", "abbc", true),
        ("a*a", "a", false), ("a*bc*c", "abc", false), ("", "a", false), ("a**", "ab", true),
    ])
    func patterns(pattern: String, name: String, matches: Bool) {
        #expect(Rights.pattern(pattern, matches: name) == matches)
    }

    @Test func onlyAdministratorsChangeWhatIsOutsideOfStacks() {
        let everything = Rights.limited(deploy: ["*"], view: [])
        #expect(everything.mayDeploy("shop") && everything.mayView("shop"))
        #expect(!everything.mayDeploy(nil) && !everything.mayDeploy("") && !everything.mayView(nil))
        #expect(Rights.limited(deploy: [], view: ["*"]).mayView(nil))
        #expect(Rights.administrator.mayDeploy(nil))
    }
}
