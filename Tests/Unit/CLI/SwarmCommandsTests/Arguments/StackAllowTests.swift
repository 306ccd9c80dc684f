import Testing

@testable import RootCommand

@Suite struct StackAllowTests {
    @Test(arguments: [
        ("stack allow shop --host a.test --host=b.test", "stack allow shop --http-host a.test --http-host=b.test"),
        ("stack allow shop --host tcp://m:2376", "stack allow shop --host tcp://m:2376"),
        ("--host m:2376 stack allow shop --host a.test", "stack allow --host m:2376 shop --http-host a.test"),
    ])
    func hostNamesTheDaemonOnlyWithAnAddress(given: String, expected: String) throws {
        #expect(try Swarmctl.placed(given.split(separator: " ").map(String.init)).joined(separator: " ") == expected)
    }
}
